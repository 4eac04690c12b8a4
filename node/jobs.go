package node

import (
	"cmp"
	"fmt"
	"time"

	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/replication/replica"
)

// JobStatus describes a background job of the leader that has work or is failing.
type JobStatus struct {
	// Kind is "backfill", "collection", "expiry", "index", "inspection", "migration", "outbox", "schedule", "totals" or "trigger".
	Kind string `json:"kind"`
	// Name is the index, totals, backfill, table, outbox, schedule or trigger; empty for a job that serves its whole kind.
	Name string `json:"name,omitempty"`
	// Phase says what the job does, and Done how many rows, runs or steps that phase has completed.
	Phase string `json:"phase,omitempty"`
	Done  uint64 `json:"done"`
	// Total is the number of rows that the phase of an index, a backfill or a migration has to process; 0 if it is not known.
	Total uint64 `json:"total,omitempty"`
	// Error is the error of the last attempt; empty if that has succeeded. Failures counts the attempts that have
	// failed in a row under this leader, the first of them at FailingSince.
	Error        string    `json:"error,omitempty"`
	Failures     int       `json:"failures,omitempty"`
	FailingSince time.Time `json:"failing_since,omitzero"`

	// Backlog is the number of messages in an outbox, or of the due rows of a schedule, of which a million are counted. It may
	// be a few seconds old. Failed of them wait for a retry, and Error names up to ten.
	Backlog uint64 `json:"backlog,omitempty"`
	Failed  uint64 `json:"failed,omitempty"`
	// FailedTable and FailedKey name the oldest of those failures, which Failures and FailingSince describe. FailedKey is JSON, as
	// package rows takes it. It is empty if it has over 256 bytes, or if the user is no administrator.
	FailedTable string `json:"failed_table,omitempty"`
	FailedKey   string `json:"failed_key,omitempty"`
}

// jobErrorRunesMax bounds JobStatus.Error, which the service chooses and the members exchange every second. All errors
// together get twice as much, because a status must fit a frame of 64 KiB even if JSON escapes each rune with six bytes.
const jobErrorRunesMax = 2000

// failedKeyBytesMax bounds JobStatus.FailedKey, for the same reason.
const failedKeyBytesMax = 256

// ReportOutbox implements nodeinfo.OutboxReporter.
func (n innerNode) ReportOutbox(report nodeinfo.OutboxReport) { n.replica.ReportOutbox(report) }

func ownJobs(r *replica.Replica) (all []JobStatus) {
	jobs, failing := r.Jobs(), 0
	for _, job := range jobs {
		if job.Err != nil {
			failing++
		}
	}
	for _, job := range jobs {
		s := JobStatus{Kind: string(job.Kind), Name: job.Name, Phase: job.Phase, Done: job.Done, Total: totalOf(job.Done, job.Total)}
		if job.Err != nil {
			s.Error = fmt.Sprintf("%.*s", min(jobErrorRunesMax, 2*jobErrorRunesMax/failing+1), cmp.Or(job.Err.Error(), "an error without a message"))
			s.Failures, s.FailingSince = job.Failures, job.FailingSince.UTC()
		}
		s.Backlog, s.Failed = job.Backlog, job.Failed.Count
		if s.Failed > 0 {
			s.FailedTable = job.Failed.Table
			if key := job.Failed.Named[0].Key; len(key) <= failedKeyBytesMax {
				s.FailedKey = key
			}
		}
		all = append(all, s)
	}
	return all
}

// totalOf returns the total of a fill as the status has it. Writers may have added rows in front of the fill since it was counted.
func totalOf(done, counted uint64) uint64 {
	if counted == 0 {
		return 0
	}
	return max(done, counted)
}

// leaderStatus returns the reply of the member that leads the newest term, or a zero status.
func leaderStatus(replies []statusReply) (leader Status) {
	for _, reply := range replies {
		if reply.Role == Leader && reply.Term > leader.Term {
			leader = reply.Status
		}
	}
	return leader
}
