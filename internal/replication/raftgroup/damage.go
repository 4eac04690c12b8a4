package raftgroup

import (
	"errors"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/storage"
)

// A member whose state is damaged keeps its log and its vote, which do not depend on the state. So it still counts in a
// majority, and forgets nothing that it has acknowledged. It serves no call from its state if another node can, and hands
// over to a member in a better condition. An unusable state merges no entries: refill.go makes up for them.

// ErrDamaged refuses a call that needs the state of a node.
var ErrDamaged = quorate.Errorf(quorate.CodeUnavailable, "the state of this node is damaged or suspect: its status has the details")

func (g *Group) condition() leaderpolicy.Condition {
	switch store := g.config.Machine.Store(); {
	case store.Unusable() != nil:
		return leaderpolicy.Unusable
	case store.Damage() != nil:
		return leaderpolicy.Distrusted
	}
	return leaderpolicy.Sound
}

// fitness is the condition by which a leader is chosen. A node that is comparing its indexes serves, but leads only if no other can.
func (g *Group) fitness() leaderpolicy.Condition {
	if c := g.condition(); c != leaderpolicy.Sound || !g.config.Machine.Trust().Awaited() {
		return c
	}
	return leaderpolicy.Comparing
}

// CheckState returns ErrDamaged if this node must not answer calls from its state.
func (g *Group) CheckState() error {
	if c := g.condition(); c == leaderpolicy.Unusable || (c == leaderpolicy.Distrusted && !g.IsLeader()) {
		return ErrDamaged
	}
	return nil
}

// isStateDamage reports whether an error of a merge leaves the group running.
func isStateDamage(err error) bool { return errors.Is(err, storage.ErrDamaged) }

// maySnapshot reports whether the log may be truncated. A state that replaces a damaged one needs the entries after it.
func (g *Group) maySnapshot() bool {
	return g.condition() != leaderpolicy.Unusable && g.refill.Load() == nil
}
