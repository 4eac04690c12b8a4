package shop

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/bench/internal/loop"
)

// model is a Store in memory whose commands take a millisecond.
type model struct {
	mu    sync.Mutex
	state State
	// Commands after the first loseAfter are acknowledged without effect, unless it is 0.
	commands, loseAfter int
	// spoil changes the result of State; may be nil.
	spoil func(*State)
}

func (m *model) do(effect func()) error {
	time.Sleep(time.Millisecond)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.commands++
	if m.loseAfter == 0 || m.commands <= m.loseAfter {
		effect()
	}
	return nil
}

func (m *model) Add(_ context.Context, a Add) (int64, error) {
	return 0, m.do(func() { m.state.Counters[a.Name]++ })
}

func (m *model) Transfer(_ context.Context, t Transfer) (int64, error) {
	return 0, m.do(func() {
		m.state.Balances[t.From] -= t.Cents
		m.state.Balances[t.To] += t.Cents
	})
}

func (m *model) Place(_ context.Context, p Place) error {
	return m.do(func() { m.state.Orders[p.ID] = p.Order })
}

func (m *model) State(context.Context) (State, error) {
	s := m.state
	s.ByCustomer = m.index(func(o Order) string { return o.Customer })
	s.ByState = m.index(func(o Order) string { return o.State })
	if m.spoil != nil {
		m.spoil(&s)
	}
	return s, nil
}

func (m *model) index(field func(Order) string) (ids []int64) {
	entries := map[string][]int64{}
	for id := range int64(len(m.state.Orders)) {
		value := field(m.state.Orders[id])
		entries[value] = append(entries[value], id)
	}
	for _, value := range slices.Sorted(maps.Keys(entries)) {
		ids = append(ids, entries[value]...)
	}
	return ids
}

func TestRun_Verifies(t *testing.T) {
	const keys = 50
	type testCase struct {
		name    string
		command Command
		store   *model
		sound   bool
	}
	cases := []testCase{
		{"extra row", Counter, &model{spoil: func(s *State) { s.Counters["other"] = 1 }}, false},
		{"stale entry", IndexedRow, &model{spoil: func(s *State) { s.ByState = append(s.ByState, 0) }}, false},
		{"misplaced entries", IndexedRow, &model{spoil: func(s *State) { slices.Reverse(s.ByCustomer) }}, false},
	}
	for _, command := range Commands() {
		cases = append(cases, testCase{"sound", command, new(model), true}, testCase{"lost writes", command, &model{loseAfter: keys}, false})
	}
	for _, c := range cases {
		t.Run(string(c.command)+", "+c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c.store.state = newState()
				_, err := Run(t.Context(), c.store, c.command, keys, loop.Plan{Callers: 8, Duration: 50 * time.Millisecond})
				if (err == nil) != c.sound {
					t.Errorf("got the error %v", err)
				}
			})
		})
	}
}
