package replica

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/batch"
	"github.com/quorate/quorate/internal/raftgroup"
	"github.com/quorate/quorate/internal/statemachine"
	"github.com/quorate/quorate/internal/stats"
)

// proposer executes calls on the leader and puts their write sets into the log.
type proposer struct {
	group      *raftgroup.Group
	machine    *statemachine.Machine
	clock      *clock
	space      *space
	transfers  *transfers
	retries    context.Context // see Replica
	batch      *batch.Batcher
	slow       *slowLog
	entryCalls *stats.Sizes
}

func newProposer(group *raftgroup.Group, machine *statemachine.Machine, clock *clock, space *space, transfers *transfers, retries context.Context, slow *slowLog) *proposer {
	p := &proposer{group: group, machine: machine, clock: clock, space: space, transfers: transfers, retries: retries, slow: slow}
	p.batch = batch.New(p.propose)
	return p
}

// execute executes calls on this node, which must lead, and returns their replies once their
// effects are committed.
func (p *proposer) execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	began := time.Now()
	p.group.AwaitTerm(ctx)
	replies := p.resolve(ctx, calls, p.batch.Do(ctx, calls))
	p.slow.commands(ctx, calls, time.Since(began))
	return replies
}

// propose executes the first of some calls, as many as one entry takes, and returns their replies
// once the entry is merged into the state of this node.
func (p *proposer) propose(calls []quorate.Call) ([]quorate.Reply, error) {
	// Before the no-op entry of its term is applied, the state of a leader may lack writes that were
	// acknowledged, and the leader does not know the log time.
	if _, err := p.group.LeaderTerm(); err != nil {
		return refuse(len(calls), err), err
	}
	began := time.Now()
	executed, err := p.machine.Execute(p.clock.Stamp(), calls)
	if err != nil {
		return refuse(len(calls), err), err
	}
	if len(executed.Replies) > 0 {
		p.entryCalls.Observe(len(executed.Replies))
	}
	p.space.noteWritten(executed.Bytes)
	ready := time.Now()
	p.slow.entry(phases{executing: ready.Sub(began), since: ready})
	err = p.group.Propose(executed.Entry)
	p.slow.entry(phases{executing: ready.Sub(began), replicating: time.Since(ready)})
	// Only now: the entry has the reply to a forwarded call that was abandoned. Without it the follower would send
	// that call to the next leader.
	if p.transfers.overloaded() {
		p.transfers.start("")
	}
	if err == nil {
		return executed.Replies, nil
	}
	replies := make([]quorate.Reply, len(executed.Replies))
	for i, r := range executed.Replies {
		switch {
		case quorate.CodeOf(r.Err) == quorate.CodeTooSlow:
			// It is not in the entry, and must not be retried: it would hold up the next leader too.
			replies[i] = r
		case internal.OutcomeUnknown(err):
			replies[i].Err = &unresolved{err, executed, r}
		default:
			replies[i].Err = err
		}
	}
	return replies, err
}

// unresolved is the error of a call whose entry was proposed before this node was deposed.
type unresolved struct {
	error
	executed *statemachine.Execution
	// reply is the reply to the call if the entry is merged after all.
	reply quorate.Reply
}

// Unwrap returns the error of the entry.
func (u *unresolved) Unwrap() error { return u.error }

// resolve waits until the outcome of calls is known whose leader was deposed, or until ctx ends.
// Calls with an id need not wait: the next leader answers them.
func (p *proposer) resolve(ctx context.Context, calls []quorate.Call, replies []quorate.Reply) []quorate.Reply {
	for i := range replies {
		u, ok := replies[i].Err.(*unresolved)
		if !ok {
			continue
		}
		replies[i].Err = u.error
		if calls[i].ID != "" {
			continue
		}
		waiting, cancel := context.WithCancel(ctx)
		stop := context.AfterFunc(p.retries, cancel)
		fate := u.executed.Wait(waiting)
		stop()
		cancel()
		switch fate {
		case statemachine.Merged:
			replies[i] = u.reply
		case statemachine.Skipped:
			replies[i].Err = quorate.Errorf(quorate.CodeUnavailable, "the leader changed before the call was committed")
		}
	}
	return replies
}
