package leaderjob

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/core"
)

// logInterval is how often the log repeats the progress of a job, or an error that has not changed.
const logInterval = 10 * time.Second

// Status describes a job.
type Status struct {
	ID
	Progress
	// Err is the error of the last step. Failures counts the steps that have failed in a row, from FailingSince on.
	Err          error
	Failures     int
	FailingSince time.Time
	// Backlog and Failed are zero except for a schedule or an outbox. If rows have failed, Failures and FailingSince describe the first.
	Backlog uint64
	Failed  core.FailedRows
}

// record is the status of a job, and when it was last logged or its phase began.
type record struct {
	Status
	logged time.Time
}

// leads reports whether this node leads, and forgets the records of an earlier term. The caller holds mu.
func (r *Runner) leads() bool {
	if term := r.term(); term != r.recordsTerm {
		clear(r.records)
		r.recordsTerm = term
	}
	return r.recordsTerm != 0
}

// Jobs returns the jobs that have work or are failing, ordered by kind and name; none unless this node leads.
func (r *Runner) Jobs() (jobs []Status) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.leads() {
		return nil
	}
	for _, c := range r.records {
		jobs = append(jobs, c.Status)
	}
	sortJobs(jobs)
	return jobs
}

func sortJobs(jobs []Status) {
	sorting.Stable(jobs, func(a, b Status) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Scope, b.Scope))
	})
}

// Failures returns how many steps of a kind have failed, in all terms.
func (r *Runner) Failures(kind Kind) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failures[kind]
}

// Report records the outcome of a step, and returns how many have failed in a row. The runner reports its own steps.
// Triggers are reported from outside, because they run in the log entry that wakes them.
func (r *Runner) Report(id ID, progress Progress, err error) (failures int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	idle := err == nil && progress.Phase == ""
	if !r.leads() || idle && r.records[id] == nil {
		return 0
	}
	c := r.recordOf(id)
	if idle {
		delete(r.records, id)
	}
	if err != nil {
		r.failures[id.Kind]++
		c.fail(r.config.Log, progress, err)
	} else {
		c.succeed(r.config.Log, progress)
	}
	return c.Failures
}

// forget removes a job that has stopped, whether or not it was failing.
func (r *Runner) forget(id ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.records, id)
}

// recordOf returns the record of a job, which it adds if necessary. The caller holds mu.
func (r *Runner) recordOf(id ID) *record {
	if r.records[id] == nil {
		r.records[id] = &record{Status: Status{ID: id}}
	}
	return r.records[id]
}

// ReportRows is Report for a schedule or an outbox, which continues although some rows have failed.
func (r *Runner) ReportRows(id ID, progress Progress, failed core.FailedRows) {
	if failed.Count == 0 {
		r.Report(id, progress, nil)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.leads() {
		return
	}
	r.failures[id.Kind] += failed.Attempts
	c, first := r.recordOf(id), failed.Named[0]
	isLogged := c.Err == nil || failed.Attempts > 0 && time.Since(c.logged) >= logInterval
	c.Status = Status{ID: id, Progress: progress, Err: failed.Err(), Failures: first.Failures, FailingSince: first.Since, Failed: failed}
	if isLogged {
		c.logged = time.Now()
		c.logFailure(r.config.Log.With("job", c.String(), "count", c.Failures, "error", c.Err))
	}
}

func (c *record) fail(log *slog.Logger, progress Progress, err error) {
	if c.Err == nil {
		c.FailingSince = time.Now()
	}
	c.Failures++
	if c.Err == nil || c.Err.Error() != err.Error() || time.Since(c.logged) >= logInterval {
		c.logged = time.Now()
		c.logFailure(log.With("job", c.String(), "count", c.Failures, "error", err))
	}
	c.Err = err
	c.Progress = cmp.Or(progress, c.Progress)
}

// logFailure uses the messages and attributes for which operators of released versions search.
func (c *record) logFailure(log *slog.Logger) {
	switch c.Kind {
	case Index, Totals:
		log.Error("index is stuck; retrying", "index_name", c.Name)
	case Migration:
		log.Error("migration is stuck; retrying", "table", c.Name)
	case Trigger:
		log.Error("trigger failed; retrying", "operation", c.String())
	default:
		log.Error("job failed; retrying")
	}
}

func (c *record) succeed(log *slog.Logger, progress Progress) {
	if c.Err != nil {
		log.Info("job has recovered", "job", c.String(), "count", c.Failures)
	}
	switch {
	case progress.Phase != c.Phase:
		c.logged = time.Now()
	case progress.Done != c.Done && c.Kind != Outbox && time.Since(c.logged) >= logInterval: // an outbox never finishes
		c.logged = time.Now()
		log.Info("job is not finished", "job", c.String(), "phase", progress.Phase, "count", progress.Done)
	}
	c.Status = Status{ID: c.ID, Progress: progress}
}

// String returns the kind and the name, as in "trigger reminders".
func (id ID) String() string {
	if id.Name == "" {
		return string(id.Kind)
	}
	return string(id.Kind) + " " + id.Name
}
