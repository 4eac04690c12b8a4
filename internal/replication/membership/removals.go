package membership

import (
	"context"
	"slices"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// A supervisor may restart a removed node, with its old directory or with an empty one, and the node then joins as a new
// member. Its list may still name it, but the operator is about to switch it off. So the state remembers the names of the
// members that operators have removed, and a member with such a name votes only while no other member can (precedence.go).
//
// The name of a member without Config.Name is its address. A member that the leader has replaced or forgotten by itself is not
// remembered. An operator ends the memory by giving the node another name, or by making it the leader.

// removalsMax bounds the removals that the state remembers: more than three generations of a cluster's nine members. A name
// has at most 1 KiB.
const removalsMax = 32

// wasRemoved reports whether a member has the name of an earlier member that an operator has removed. A removal may be
// stored although it fails, so it does not count against the member that it names by id.
func wasRemoved(removals []statemachine.Removal, id transport.NodeID, name string) bool {
	return slices.ContainsFunc(removals, func(r statemachine.Removal) bool { return r.Name == name && r.Node != string(id) })
}

// isWorthRemembering reports whether the removal of a member means that the operator is done with its machine. Observers get
// no vote anyway. If another member has the same name, the operator only makes way for that successor.
func isWorthRemembering(s memberState, states []memberState) bool {
	return !s.neverVotes && !slices.ContainsFunc(states, func(other memberState) bool { return other.name == s.name && other.id != s.id })
}

// withRemoval returns the removals with one more, and without the oldest if there are too many.
func withRemoval(removals []statemachine.Removal, id transport.NodeID, name string) []statemachine.Removal {
	removals = append(slices.Clone(removals), statemachine.Removal{Node: string(id), Name: name})
	return removals[max(0, len(removals)-removalsMax):]
}

// removals returns the removals of this cluster. known is false if the state cannot be read.
func (m *Manager) removals() (removals []statemachine.Removal, known bool) {
	stored, err := m.config.Machine.Removals()
	// A restore begins with a new list of the operator, perhaps for other machines with the same names.
	if stored.Cluster != m.config.Cluster && !m.config.IsRecoveryOf(stored.Cluster) {
		return nil, err == nil
	}
	return stored.Members, err == nil
}

// rememberRemoval stores that an operator removes a member. The caller holds the lock.
func (m *Manager) rememberRemoval(ctx context.Context, s memberState, states []memberState) {
	removals, known := m.removals()
	if !known || !isWorthRemembering(s, states) || wasRemoved(removals, "", s.name) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, silentTimeouts*m.config.ElectionTimeout)
	defer cancel()
	if err := m.storeRemovals(ctx, withRemoval(removals, s.id, s.name)); err != nil {
		m.config.Log.Warn("the removal of a member may not be remembered, so the node may get its vote back if it returns", "name", s.name, "error", err)
	}
}

// forgetRemoval restores the precedence of a member, if an operator has removed an earlier member with its name.
func (m *Manager) forgetRemoval(ctx context.Context, id transport.NodeID) error {
	name := m.config.Name(id)
	// Mostly there is nothing to forget, and a transfer of leadership should then not wait for a change of the members.
	if removals, _ := m.removals(); !wasRemoved(removals, id, name) {
		return nil
	}
	m.lock()
	defer m.unlock()
	if err := m.checkLeader(); err != nil {
		return err
	}
	removals, known := m.removals()
	if !known {
		return nil
	}
	return m.storeRemovals(ctx, slices.DeleteFunc(removals, func(r statemachine.Removal) bool { return r.Name == name }))
}

// storeRemovals commits the removals. The caller holds the lock.
func (m *Manager) storeRemovals(ctx context.Context, removals []statemachine.Removal) error {
	withdraw := m.config.Machine.ProposeRemovals(m.term, statemachine.Removals{Cluster: m.config.Cluster, Members: removals})
	defer withdraw()
	return m.config.ProposeEntry(ctx)
}
