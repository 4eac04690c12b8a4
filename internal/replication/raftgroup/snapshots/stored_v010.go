package snapshots

import (
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// Stored(v0.1.0): this file makes a state that was converted from that release the first snapshot of a group.

// The indexes of snapshots of a state that was built outside a group. Data directories depend on both values.
const (
	// ProvisionalIndex is that of a state which may have writes that were never committed.
	ProvisionalIndex = 1 << 39
	// AdoptedIndex is that of the state with which the group begins. It replaces every provisional state.
	AdoptedIndex = 1 << 40
)

// Adopt makes a state that was built outside a group the first snapshot of a group with some voters. Without
// voters the snapshot is provisional. The log must be empty. After a crash Adopt can be called again.
func (s *Store) Adopt(machine *statemachine.Machine, voters []transport.NodeID) error {
	state := machine.Meta()
	if len(voters) == 0 {
		return s.renumber(machine, ProvisionalIndex, state.Term, state.Revision, nil)
	}
	// The revision is above that of every provisional state.
	return s.renumber(machine, AdoptedIndex, state.Term, state.Revision+revisionGap, voters)
}
