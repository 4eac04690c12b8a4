package raftgroup

import (
	"bytes"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// Proposal is an entry that was handed to raft, or the reason why it was not.
type Proposal struct {
	group    *Group
	instance *instance
	future   raft.ApplyFuture
	err      error
}

// Submit hands an entry to raft, and returns without waiting for its commit. The entries of one goroutine enter the
// log in their order, but raft may refuse any of them: see InLog.
func (g *Group) Submit(data []byte) Proposal {
	i := g.current.Load()
	if i == nil {
		return Proposal{err: errNotParticipating()}
	}
	if err := g.Err(); err != nil {
		return Proposal{err: errStopping(err)}
	}
	return g.submit(i, data)
}

func (g *Group) submit(i *instance, data []byte) Proposal {
	if err := storage.CheckEntry(data); err != nil {
		return Proposal{err: quorate.Errorf(quorate.CodeInternal, "no node could merge the log entry of the call, so it was not applied: %v", err)}
	}
	g.placement.proposals.Add(1) // first, so that a handover either sees the proposal or prevents it
	if g.placement.handingOver.Load() {
		g.placement.proposals.Add(-1)
		return Proposal{err: errHandingOver}
	}
	return Proposal{group: g, instance: i, future: i.raft.Apply(data, 0)}
}

// LastLogged returns the index of the last entry in the log of this node.
func (g *Group) LastLogged() uint64 { return g.config.WAL.LastIndex() }

// InLog reports whether the log of this node has an entry after an index, and has synced it. raft itself tells only of
// a commit or a failure. Before the sync, the next entry would block the main goroutine of raft.
func (g *Group) InLog(after uint64, data []byte) bool {
	// The caller polls, and an entry that exceeds the cache is read from the disk. So none is read before its sync.
	for index := g.config.WAL.Durable(g.LastLogged()); index > after; index-- {
		e, err := g.config.WAL.Entry(index)
		if err != nil || bytes.Equal(e.Data, data) {
			return err == nil
		}
	}
	return false
}

// Wait returns the index of the entry once its effects are in the state of this node. The error is an *quorate.Error
// with the outcome. Wait must be called once for each proposal.
func (p Proposal) Wait() (index uint64, err error) {
	if p.err != nil {
		return 0, p.err
	}
	future := p.future
	err = p.instance.await(future)
	p.group.placement.proposals.Add(-1)
	if err != nil {
		return 0, proposalError(err)
	}
	result := future.Response().(applyResult)
	switch {
	case result.err != nil:
		return 0, proposalError(result.err)
	case result.outcome == statemachine.Skipped:
		return 0, quorate.Errorf(quorate.CodeUnavailable, "another leader wrote first, so the call was not applied")
	case result.outcome == statemachine.Unknown:
		// Impossible for an entry that was just proposed.
		return 0, proposalError(errors.New("the state reflected the entry before it was merged"))
	}
	return future.Index(), nil
}
