package quoratetest_test

import (
	"slices"
	"testing"
)

// state is an enum whose names are those of N.
type state[N interface{ names() []string }] uint8

func (s state[N]) MarshalText() ([]byte, error) {
	var n N
	if int(s) >= len(n.names()) {
		return []byte("unknown"), nil
	}
	return []byte(n.names()[s]), nil
}

func (s *state[N]) UnmarshalText(text []byte) error {
	var n N
	*s = state[N](slices.Index(n.names(), string(text)))
	return nil
}

type firstStates struct{}
type appendedStates struct{}
type insertedStates struct{}

func (firstStates) names() []string    { return []string{"pending", "paid"} }
func (appendedStates) names() []string { return []string{"open", "paid", "canceled"} }
func (insertedStates) names() []string { return []string{"pending", "canceled", "paid"} }

func TestCheckSchema_RefusesAnInsertedConstant(t *testing.T) {
	type (
		first    = state[firstStates]
		inserted = state[insertedStates]
	)
	const moved = `the constant "paid" was 1 and is now 2`
	legal(t, asRow[box[first]](), asRow[box[state[appendedStates]]](), "has changed")
	refused(t, asRow[box[first]](), asRow[box[inserted]](), moved, "field V", "quorate.Migrate")
	refused(t, asRow[box[[]first]](), asRow[box[[]inserted]](), moved)
	refused(t, asRow[box[map[first]bool]](), asRow[box[map[inserted]bool]](), moved)
	refused(t, asKey[first](), asKey[inserted](), moved)
	refused(t, asIndexKey[first](), asIndexKey[inserted](), moved)
}
