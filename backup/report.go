package backup

import (
	"fmt"
	"log/slog"
	"sync"

	"github.com/quorate/quorate/node"
)

// task is a part of the duty that can fail. If several fail, the status names the first.
type task int

const (
	waitingForStore task = iota
	readingLocation
	backingUp
	archiving
	writingRecord
	findingRecord
	deleting
	pruning
	tasks
)

var taskNames = [tasks]string{
	"a request to the location", "reading the location", "a regular backup", "the copy of the log", "writing the record of the history",
	"reading the record of the history back", "deleting old backups", "deleting old heartbeats",
}

// reporter keeps the status of a Scheduler, and logs its changes.
type reporter struct {
	log *slog.Logger

	// mu guards the fields below.
	mu      sync.Mutex
	status  node.BackupStatus // without Error and Refused
	failed  [tasks]error
	refusal *refusal
}

func (r *reporter) update(change func(*node.BackupStatus)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.status)
}

// report notes how a task went, and logs an error.
func (r *reporter) report(t task, err error) {
	if err != nil {
		r.log.Error(taskNames[t]+" failed; retrying", "error", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed[t] = err
	if err != nil {
		r.status.Failures++
	}
}

// reportStanding notes the result of succession.judge, and logs it if it is new.
func (r *reporter) reportStanding(now *refusal) {
	r.mu.Lock()
	before := r.refusal
	r.refusal = now
	r.mu.Unlock()
	switch {
	case now == nil && before != nil:
		r.log.Info("this cluster has taken over the backup location")
	case now == nil, before != nil && before.text == now.text:
	case now.passing:
		r.log.Warn(now.text)
	default:
		r.log.Error("the backup location refuses this cluster", "error", now.text)
	}
}

// reset clears the status of a member that has left the duty.
func (r *reporter) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.Member, r.status.Unchecked = "", true
	r.failed = [tasks]error{}
	r.refusal = nil
}

func (r *reporter) current() node.BackupStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	status := r.status
	if status.Member == "" && r.failed[waitingForStore] != nil {
		status.Stale = true // a hung file system keeps the lookout from saying so
	}
	if r.refusal != nil {
		status.Error = r.refusal.text
		status.Refused = !r.refusal.passing
	}
	for t, err := range r.failed {
		if err == nil {
			continue
		}
		if status.Error != "" {
			status.Error += "; and "
		}
		status.Error += fmt.Sprintf("%s failed: %v", taskNames[t], err)
		break
	}
	return status
}
