package replica

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/stats"
)

// counters counts the calls of a service.
type counters struct {
	*stats.Counters
	service *quorate.Service
}

func newCounters(service *quorate.Service) counters {
	var names []string
	for _, op := range service.Operations() {
		names = append(names, op.Name())
	}
	return counters{stats.New(names), service}
}

// tally is where the calls of one operation are counted.
type tally struct {
	counts  *stats.Calls
	command bool
}

// tallyOf returns the tally of the first call, if there is one.
func (c counters) tallyOf(calls []quorate.Call) tally {
	if len(calls) == 0 {
		return tally{}
	}
	return tally{c.Of(calls[0].Name), writes(c.service, &calls[0])}
}

// calls counts calls that have their replies. All of them have taken as long as the slowest. t is tallyOf(calls). Finding
// it before the wait saves a cache miss.
func (c counters) calls(api stats.API, t tally, calls []quorate.Call, replies []quorate.Reply, began time.Time) {
	commands := 0
	for i := range calls {
		if i > 0 && calls[i].Name != calls[i-1].Name { // most pipelines repeat one operation
			t = c.tallyOf(calls[i:])
		}
		t.counts[api][outcomeOf(replies[i].Err, t.command)].Add(1)
		if t.command {
			commands++
		}
	}
	took := time.Since(began)
	c.Writes[api].Observe(took, commands)
	c.Reads[api].Observe(took, len(calls)-commands)
}

// waited counts a call that has waited. Its duration says nothing about the cluster, nor does the error of a caller
// who has left.
func (c counters) waited(ctx context.Context, api stats.API, call *quorate.Call, reply quorate.Reply) {
	outcome := outcomeOf(reply.Err, writes(c.service, call))
	if outcome == stats.NotApplied && errors.Is(ctx.Err(), context.Canceled) {
		outcome = stats.Refused
	}
	c.Of(call.Name)[api][outcome].Add(1)
}

// function counts a call of Update or View.
func (c counters) function(api stats.API, name string, began time.Time, err error) {
	durations := &c.Reads[api]
	if name == stats.Update {
		durations = &c.Writes[api]
	}
	durations.Since(began)
	c.Of(name)[api][outcomeOf(err, name == stats.Update)].Add(1)
}

// outcomeOf tells an error that is the answer to a call from a failure of the cluster.
func outcomeOf(err error, command bool) stats.Outcome {
	if err == nil {
		return stats.OK
	}
	switch quorate.CodeOf(err) {
	case quorate.CodeUnavailable, quorate.CodeOverloaded, quorate.CodeTooStale, quorate.CodeTooSlow, quorate.CodePanicked, quorate.CodeInternal:
		if command && retry.OutcomeUnknown(err) {
			return stats.Unknown
		}
		return stats.NotApplied
	}
	return stats.Refused
}

// Counters returns the counts of a replica.
func (r *Replica) Counters() *stats.Counters { return r.counters.Counters }

// Guard returns the guard of the service's code, once the replica is open.
func (r *Replica) Guard() core.Guard { return r.data.Machine.Guard() }

// Measure returns the counts of a replica and what it measures now. The sizes are 0 once it closes.
func (r *Replica) Measure() stats.Snapshot {
	s := stats.Snapshot{
		Counters: r.counters.Counters, Ready: r.Ready() == nil, FreeBytes: -1, JobFailures: r.jobFailures(),
		CachedReplies: r.data.Machine.Meta().CachedReplies, KeysExpired: r.data.Machine.Expired(), Blocked: r.data.Machine.Room().Count(),
		Mistakes: r.data.Machine.Guard().Counts(),
	}
	if !r.calls.Add() {
		return s
	}
	defer r.calls.Done()
	if run, err := r.running(); err == nil {
		s.Waiting, s.Watchers = run.proposer.batch.Waiting(), run.feed.Waiting()
	}
	if disk, err := r.config.Data.Platform.FS.GetDiskUsage(r.config.Data.Dir); err == nil {
		s.FreeBytes = int64(disk.AvailBytes)
	}
	s.LogBytes, s.StateBytes = r.data.WAL.Bytes(), r.data.Machine.DiskBytes()
	return s
}

// Usage is as in package node.
type Usage struct {
	StateBytes, LogBytes, FreeBytes, DiskBytes int64
	FreeInodes, Inodes                         int64
	DiskFull                                   bool
	Blocked, Watchers                          int
	Runaways                                   int64
	RepliesPercent                             int
}

// Usage returns the figures for a status. Unlike Measure, it never waits for the disk.
func (r *Replica) Usage() Usage {
	machine := r.data.Machine
	u := Usage{
		StateBytes: machine.StateBytes(), LogBytes: r.data.WAL.Bytes(), FreeBytes: -1,
		Blocked: machine.Room().Count(), Runaways: machine.Guard().Counts().Runaways, RepliesPercent: int(100 * machine.RepliesShare()),
	}
	if run, err := r.running(); err == nil {
		u.Watchers = run.feed.Waiting()
		u.FreeBytes, u.DiskBytes, u.DiskFull = run.proposer.space.Free()
		inodes := run.proposer.space.Inodes()
		u.FreeInodes, u.Inodes = inodes.Free, inodes.Total
	}
	return u
}
