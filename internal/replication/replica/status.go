package replica

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/leaderjob"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
)

// Status is how a replica sees itself and its group.
type Status struct {
	// Started is false until the node is in a cluster. Then Status is empty.
	Started bool
	raftgroup.Status
	// State describes the state of this node.
	State storage.Meta
}

// Status returns how the replica sees itself and its group.
func (r *Replica) Status() Status {
	s := Status{State: r.data.Machine.Meta()}
	if run, err := r.running(); err == nil {
		s.Started = true
		s.Status = run.group.Status()
	}
	return s
}

// Term returns the term of Status, at less cost.
func (r *Replica) Term() uint64 {
	if run, err := r.running(); err == nil {
		return run.group.Term.Index()
	}
	return 0
}

// Ready returns nil if this node can serve: a call through it would succeed. Otherwise the error says what is
// missing. It is the one definition that probes, status and the servers follow, and it does not block.
func (r *Replica) Ready() error {
	if err := r.readyForWatches(); err != nil {
		return err
	}
	if run, err := r.running(); err == nil && run.jobs.AwaitsComparison() {
		return errors.New("the node is comparing its indexes with their rows, as each new build does once")
	}
	return nil
}

// readyForWatches is Ready without the wait for a comparison. A watch uses no index.
func (r *Replica) readyForWatches() error {
	if err := r.serves(); err != nil {
		return err
	}
	return r.rehearsalReady()
}

// serves is Ready without the waits for a comparison and a rehearsal.
func (r *Replica) serves() error {
	run, err := r.running()
	switch {
	case r.closing.Err() != nil:
		return errors.New("the node is closing")
	case err != nil:
		return err
	}
	err = run.group.Health()
	switch {
	case errors.Is(err, raftgroup.ErrNoLeader):
		return run.peers.noLeader()
	case err != nil:
		return err
	}
	return r.shapeGuard.Ready(run.group.IsLeader())
}

// LogEnd is the newest entry that this node has, in the log or in a snapshot.
func (r *Replica) LogEnd() raftgroup.LogEnd {
	if run, err := r.running(); err == nil {
		return run.group.CurrentEnd(run.reader.age.confirmedAt())
	}
	return r.data.LogEnd()
}

// ContentHash returns the result of localdata.Data.ContentHash, unless the replica closes.
func (r *Replica) ContentHash(ctx context.Context) (hash, index uint64, err error) {
	if !r.calls.Add() {
		return 0, 0, inflight.Closing()
	}
	defer r.calls.Done()
	return r.data.ContentHash(ctx)
}

// rehearsalReady is the part of Ready that makes a rolling upgrade wait for a follower's first rehearsal, while the older
// release can still write.
func (r *Replica) rehearsalReady() error {
	if run, err := r.running(); err != nil || run.jobs.Rehearsed() || run.group.IsLeader() {
		return err
	}
	if tasks, _ := r.Migrations(); slices.ContainsFunc(tasks, func(task schema.Task) bool { return task.Phase == schema.Waiting }) {
		return errors.New("the node is rehearsing the migrations of its release")
	}
	return nil
}

// UnreadyIndexes returns the indexes of the service or in the state of a replica that are not ready.
func (r *Replica) UnreadyIndexes() []index.Task {
	if !r.calls.Add() {
		return nil
	}
	defer r.calls.Done()
	view := r.data.Machine.View()
	defer view.Release()
	tasks := slices.DeleteFunc(r.indexTasks(view), index.Task.IsBackfill)
	known := bridge.Service(r.service).Info().Indexes
	tasks = index.Unready(view, tasks, known)
	for _, id := range known {
		// This node does not use the index until it has compared it, or until a leader of its release has filled it again.
		trust := r.data.Machine.Trust()
		if !trust.Allows(id, math.MaxUint64) && !slices.ContainsFunc(tasks, func(task index.Task) bool { return task.ID == id }) {
			tasks = append(tasks, index.Task{ID: id, Phase: trust.PhaseOf(id)})
		}
	}
	return tasks
}

// IsTotals reports whether an index is known to be totals.
func (r *Replica) IsTotals(id index.ID) bool {
	if !r.calls.Add() {
		return false
	}
	defer r.calls.Done()
	return leaderjob.KindOf(r.data.Machine, id) == leaderjob.Totals
}

// Backfill is the task of a backfill, with the errors of its first failed rows.
type Backfill struct {
	index.Task
	Errors []string
}

// IncompleteBackfills is UnreadyIndexes for backfills.
func (r *Replica) IncompleteBackfills(errorsMax int) (all []Backfill) {
	if !r.calls.Add() {
		return nil
	}
	defer r.calls.Done()
	view := r.data.Machine.View()
	defer view.Release()
	tasks := slices.DeleteFunc(r.indexTasks(view), func(task index.Task) bool { return !task.IsBackfill() })
	for _, task := range index.Unready(view, tasks, bridge.Service(r.service).Info().Backfills) {
		b := Backfill{Task: task}
		if task.Failed > 0 {
			b.Errors = task.Errors(view, errorsMax)
		}
		all = append(all, b)
	}
	return all
}

// indexTasks returns the tasks in a view. It may omit those that were added during the term.
func (r *Replica) indexTasks(view *storage.View) (tasks []index.Task) {
	// A scan sorts all new keys in the memtable, and a status is asked for every second. Only the first entry of a
	// leader adds tasks that a call can wait for.
	if term := view.Meta().Clock.Term; r.termWithoutTasks.Load() != term {
		tasks = index.Tasks(view)
		if len(tasks) == 0 && view.Err() == nil {
			r.termWithoutTasks.Store(term)
		}
	}
	return tasks
}

// Migrations returns the migrations that are unfinished in the state of this node, and why their rehearsal has failed.
func (r *Replica) Migrations() ([]schema.Task, *schema.Failure) {
	if !r.calls.Add() {
		return nil, nil
	}
	defer r.calls.Done()
	tasks := r.data.Machine.Migrations()
	if len(tasks) == 0 {
		return nil, nil
	}
	return tasks, r.data.Machine.FailedRehearsal()
}

func (r *Replica) runningJobs() (*leaderjob.Set, error) {
	run, err := r.running()
	if err != nil {
		return nil, err
	}
	return run.jobs, nil
}

// Jobs returns the jobs that have work or are failing; none unless this node leads.
func (r *Replica) Jobs() []leaderjob.Status {
	if run, err := r.running(); err == nil {
		return run.jobs.Jobs()
	}
	return nil
}

// ReportOutbox implements nodeinfo.OutboxReporter.
func (r *Replica) ReportOutbox(report nodeinfo.OutboxReport) {
	if run, err := r.running(); err == nil {
		run.jobs.ReportOutbox(report)
	}
}

// Findings returns what the inspections of this node have found in the latest term that it has led.
func (r *Replica) Findings() []schema.Finding {
	if run, err := r.running(); err == nil {
		return run.jobs.Findings()
	}
	return nil
}

// jobFailures returns the number of failed steps for each kind of job.
func (r *Replica) jobFailures() map[string]uint64 {
	run, err := r.running()
	failures := make(map[string]uint64)
	for _, kind := range leaderjob.Kinds() {
		failures[string(kind)] = 0
		if err == nil {
			failures[string(kind)] = run.jobs.Runner.Failures(kind)
		}
	}
	return failures
}
