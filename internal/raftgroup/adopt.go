package raftgroup

import (
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/statemachine"
	"github.com/quorate/quorate/internal/transport"
)

// The indexes of snapshots of a state that was built outside a group. Data directories depend on both values.
const (
	// ProvisionalIndex is that of a state which may have writes that were never committed.
	ProvisionalIndex = 1 << 39
	// AdoptedIndex is that of the state with which the group begins. It replaces every provisional state.
	AdoptedIndex = 1 << 40
)

// Adopt makes a state that was built outside a group the first snapshot of a group with some voters. Without
// voters the snapshot is provisional. The log must be empty. After a crash Adopt can be called again.
func (s *SnapshotStore) Adopt(machine *statemachine.Machine, voters []transport.NodeID) error {
	s.disk.lock()
	defer s.disk.unlock()
	state := machine.Meta()
	state.Index = ProvisionalIndex
	m := snapshotMeta{generation: s.newest.generation}
	if len(voters) > 0 {
		state.Index, m.configurationIndex = AdoptedIndex, AdoptedIndex
		state.Revision += restoreGap // above that of every provisional state
	}
	var configuration raft.Configuration
	for _, id := range voters {
		configuration.Servers = append(configuration.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(id), Address: addressOf(id)})
	}
	m.index, m.term, m.flushed, m.configuration = state.Index, state.Term, state.Index, raft.EncodeConfiguration(configuration)
	if err := machine.Renumber(state.Index, state.Revision); err != nil {
		return err
	}
	return s.save(&m)
}
