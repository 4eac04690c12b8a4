package statemachine

import (
	"encoding/json"

	"github.com/quorate/quorate/internal/storage"
)

// The members that operators have removed are a part of the state, so that every leader knows them. Package membership acts on
// them. They are under one key, as JSON:
//
//	"\x00removals" -> {"cluster":"5142…a4f3","members":[{"node":"a848e5f5ffe53e1e","name":"n1"}]}
//
// Like the number of voters, they are added to the leader's next entry.
//
// Mixed(v0.7.0): that release keeps the key without reading it, so the key needs no level.

// Removals is the members that operators have removed, the newest last, and the cluster that has stored them.
type Removals struct {
	Cluster string    `json:"cluster"`
	Members []Removal `json:"members"`
}

// Removal is the id and the name of a removed member.
type Removal struct {
	Node string `json:"node"`
	Name string `json:"name"`
}

// Removals returns the removals in the current state.
func (m *Machine) Removals() (removals Removals, err error) {
	view := m.View()
	defer view.Release()
	value, found := view.Get([]byte(storage.RemovalsKey))
	if !found {
		return removals, view.Err()
	}
	err = json.Unmarshal(value, &removals)
	return removals, err
}

// ProposeRemovals makes the entries that this node executes in a term store the removals, until withdraw is called.
func (m *Machine) ProposeRemovals(term uint64, removals Removals) (withdraw func()) {
	value, _ := json.Marshal(removals) // it has only strings
	m.proposedLevel.Store(&levelProposal{term: term, removals: value})
	return func() { m.proposedLevel.Store(nil) }
}
