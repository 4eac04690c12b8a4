package statemachine

import (
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/storage"
)

// LevelRecord is where a node records the level of its cluster, so that an older release refuses to
// start on its data. The recorded level is never below the level of the state.
type LevelRecord interface {
	// Level returns a level that the cluster has reached, or with which it was formed.
	Level() int
	// RaiseLevel records a level durably, unless it is recorded already.
	RaiseLevel(level int) error
}

// levelProposal is a level to which the entries of one term raise the cluster, and what they store about its members.
type levelProposal struct {
	term   uint64
	level  int
	voters VoterCount
	// removals is the value for storage.RemovalsKey, or nil.
	removals []byte
}

// ProposeLevel makes the entries that this node executes in a term raise the level of the cluster,
// until withdraw is called.
func (m *Machine) ProposeLevel(term uint64, to int) (withdraw func()) {
	return m.ProposeVoters(term, to, VoterCount{})
}

// Level returns the highest level that the cluster is known to have. The state may not have reached it yet.
func (m *Machine) Level() int {
	if m.levelRecord == nil {
		return m.Meta().Level()
	}
	return m.levelRecord.Level()
}

// applyProposal adds a proposed number of voters or list of removals to the entry of a runner, and returns its Header.Level.
func (r *runner) applyProposal() int {
	p := r.machine.proposedLevel.Load()
	if p == nil || p.term != r.stamp.Term {
		return 0
	}
	if p.voters.Count > 0 && p.level >= level.Voters {
		StoreVoters(storage.DataState{Batch: r.batch}, p.voters)
		r.batch.Accept()
	}
	if p.removals != nil {
		storage.DataState{Batch: r.batch}.Set([]byte(storage.RemovalsKey), p.removals)
		r.batch.Accept()
	}
	if p.level > r.base.Level() {
		return p.level
	}
	return 0
}

// NoOp returns the first entry of a term that this node leads. Once it is merged, no entry that an earlier leader
// proposed can take effect.
//
// The entry raises the state to the level with which the cluster was formed, and at least to level.WrittenMin. A leader
// executes nothing before it has merged this entry, so no execution has to ask whether the level allows its formats.
func (m *Machine) NoOp(term uint64) []byte {
	h := entry.Header{NoOp: true, Term: term}
	if to := max(m.Level(), m.levelMin); to > m.Meta().Level() {
		h.Level = to
	}
	return h.Append(nil)
}

// RecordLevel records the level of a state. It is called before that state is stored as the state of this node.
func (m *Machine) RecordLevel(state storage.Meta) error {
	if m.levelRecord == nil || state.Level() == level.First {
		return nil
	}
	return m.levelRecord.RaiseLevel(state.Level())
}
