package raftgroup

import (
	"errors"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// Propose puts an entry into the log and returns once its effects are in the state of this node.
// The error is an *quorate.Error with the outcome.
func (g *Group) Propose(data []byte) error {
	i := g.current.Load()
	if i == nil {
		return errNotParticipating()
	}
	if err := g.Err(); err != nil {
		return errStopping(err)
	}
	_, err := g.propose(i, data)
	return err
}

// propose also returns the index of the entry.
func (g *Group) propose(i *instance, data []byte) (index uint64, err error) {
	if err := storage.CheckEntry(data); err != nil {
		return 0, quorate.Errorf(quorate.CodeInternal, "no node could merge the log entry of the call, so it was not applied: %v", err)
	}
	if g.office.yielding.Load() {
		return 0, errYielding
	}
	future := i.raft.Apply(data, 0)
	err = i.await(future)
	g.transfer.noteRefusal(err)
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
