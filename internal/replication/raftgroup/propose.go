package raftgroup

import (
	"bytes"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// This file is where a write enters raft (hashicorp/raft). The leader has already executed a batch of calls, and the
// entry holds their writes. Submit hands the entry to raft, and Proposal.Wait returns its outcome. These are two steps
// so that a leader can have several entries in flight.
//
// A commit alone is no success. An entry names the version of the state (the revision) and the term in which it was
// executed. Every node "merges" the writes into its state if both still apply, and otherwise "skips" the entry.
//
// Invariants:
//
//   - Wait returns nil only if the entry is durable on a majority and merged on this node.
//   - An error says that the entry was not applied only if it will never take effect. Every other error has the outcome
//     "unknown" (see proposalError). Callers rely on this when they retry a write.
//   - placement.proposals counts each entry from before raft gets it until Wait has raft's answer. A handover, in which
//     this leader lets another voter take over, refuses new entries and waits for that count to reach zero.
//
// The batcher of package replica calls Submit, InLog and Wait, and noOpLoop submits the first entry of each term. This
// file starts no goroutine and holds no lock.

// Proposal is an entry that was handed to raft, or the reason why it was not.
type Proposal struct {
	group    *Group
	instance *instance
	future   raft.ApplyFuture
	// err is set if raft never got the entry. The other fields are then nil.
	err error
}

// Submit hands an entry to raft, and returns without waiting for its commit. The entries of one goroutine enter the
// log in their order, but any of them may be refused: see InLog.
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
	// The followers refuse a malformed entry. In this leader's log it would block all later entries.
	if err := storage.CheckEntry(data); err != nil {
		return Proposal{err: quorate.Errorf(quorate.CodeInternal, "no node could merge the log entry of the call, so it was not applied: %v", err)}
	}
	// The proposal is counted before the flag is read, and a handover sets the flag before it reads the count. So either
	// the handover waits for this entry, or the entry is refused. In the other order both could miss each other. The
	// successor would then campaign with a shorter log than this node's, and could lose the election.
	g.placement.proposals.Add(1)
	if g.placement.handingOver.Load() {
		g.placement.proposals.Add(-1)
		return Proposal{err: errHandingOver}
	}
	future := i.raft.Apply(data, 0) // 0: no timeout
	return Proposal{group: g, instance: i, future: future}
}

// LastLogged returns the index of the last entry in the log of this node.
func (g *Group) LastLogged() uint64 { return g.config.WAL.LastIndex() }

// InLog reports whether this node's log has an entry with the given data after an index, and has synced it. The caller
// gets that index from LastLogged before it submits the entry.
//
// raft reports only a commit or a failure, and the batcher must know more before it submits the next entry. That entry
// is executed on the writes of this one, so this one must not have been refused. And the log accepts a write only after
// the previous sync, so an earlier proposal would block raft's main goroutine.
func (g *Group) InLog(after uint64, data []byte) bool {
	// The search begins at the last synced entry. The caller polls, and each poll would otherwise read an entry from the
	// disk that is too large for the log's cache.
	for index := g.config.WAL.Durable(g.LastLogged()); index > after; index-- {
		e, err := g.config.WAL.Entry(index)
		if err != nil {
			return false
		}
		if bytes.Equal(e.Data, data) {
			return true
		}
	}
	return false
}

// Wait returns the index of the entry once its writes are in the state of this node. The error is a *quorate.Error
// with the outcome. Wait must be called exactly once for each proposal, because it ends the count that Submit began.
func (p Proposal) Wait() (index uint64, err error) {
	if p.err != nil {
		return 0, p.err
	}
	err = p.instance.await(p.future)
	p.group.placement.proposals.Add(-1)
	if err != nil {
		return 0, proposalError(err)
	}
	result := p.future.Response().(applyResult)
	switch {
	case result.err != nil:
		// This node could not merge the entry. Other nodes may merge it, so the outcome is unknown.
		return 0, proposalError(result.err)
	case result.outcome == statemachine.Skipped:
		// The entry is committed, but it was executed on another revision or in another term. Every node skips it, so
		// the replies of that execution are void, and the calls can safely be retried.
		return 0, quorate.Errorf(quorate.CodeUnavailable, "another leader wrote first, so the call was not applied")
	case result.outcome == statemachine.Unknown:
		// The state was already past this index. That is impossible for an entry that was just proposed.
		return 0, proposalError(errors.New("the state reflected the entry before it was merged"))
	}
	return p.future.Index(), nil
}
