package shop

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// verify returns an error unless a state is the effect of exactly the commands of the load.
func (l *load) verify(s State) error {
	if rows := len(s.Counters) + len(s.Balances) + len(s.Orders); rows != len(l.keys) {
		return fmt.Errorf("the state has %d rows, want %d", rows, len(l.keys))
	}
	for key := range l.keys {
		if err := l.verifyRow(s, key); err != nil {
			return fmt.Errorf("the state is wrong at key %d: %w", key, err)
		}
	}
	return errors.Join(
		verifyIndex("customer", s.ByCustomer, s.Orders, func(o Order) string { return o.Customer }),
		verifyIndex("state", s.ByState, s.Orders, func(o Order) string { return o.State }))
}

func (l *load) verifyRow(s State, key int) error {
	want := &l.keys[key]
	if l.command == IndexedRow {
		got := s.Orders[int64(key)]
		if got.Cents < want.oldest.Load() || got.Cents > want.begun.Load() || got != l.order(key, got.Cents) {
			return fmt.Errorf("the order is %+v, want one of the writes %d to %d", got, want.oldest.Load(), want.begun.Load())
		}
		return nil
	}
	got := s.Counters[l.names[key]]
	if l.command == TwoRows {
		got = s.Balances[int64(key)]
	}
	if got != want.sum.Load() {
		return fmt.Errorf("the sum is %d, want %d", got, want.sum.Load())
	}
	return nil
}

// verifyIndex checks that an index lists each order once, sorted by a field and then by id.
func verifyIndex(name string, got []int64, orders map[int64]Order, field func(Order) string) error {
	want := slices.SortedFunc(maps.Keys(orders), func(a, b int64) int {
		return cmp.Or(cmp.Compare(field(orders[a]), field(orders[b])), cmp.Compare(a, b))
	})
	if !slices.Equal(got, want) {
		return fmt.Errorf("the %d entries of the index by %s do not match the %d orders", len(got), name, len(want))
	}
	return nil
}
