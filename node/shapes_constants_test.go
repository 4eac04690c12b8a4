package node_test

import (
	"testing"

	"github.com/quorate/quorate"
)

// These enums are one type in four releases. Their marshalers panic for a number without a name.
type (
	firstState    int
	shorterState  int
	appendedState int
	insertedState int
)

func (s firstState) MarshalText() ([]byte, error)   { return []byte([]string{"pending", "paid"}[s]), nil }
func (s shorterState) MarshalText() ([]byte, error) { return []byte([]string{"pending"}[s]), nil }

func (s appendedState) MarshalText() ([]byte, error) {
	return []byte([]string{"open", "paid", "canceled"}[s]), nil
}

func (s insertedState) MarshalJSON() ([]byte, error) {
	return []byte([]string{`"pending"`, `"refunded"`, `"paid"`}[s]), nil
}

func withStates[S any]() (*quorate.Service, func(*quorate.Tx) error) {
	orders := quorate.NewTable[int, struct{ State *S }]("orders")
	return quorate.Define("orders", orders), func(tx *quorate.Tx) error {
		orders.Put(tx, 1, struct{ State *S }{})
		return nil
	}
}

func TestOpen_ConstantAtAnotherNumber_IsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		first, _ := withStates[firstState]()
		c := purseCluster{censusCluster: startCensus(t, first)}
		defer c.close()
		// A release may append and rename constants, and may be rolled back. A removed name stays in the record.
		for _, release := range []func() (*quorate.Service, func(*quorate.Tx) error){
			withStates[firstState], withStates[appendedState], withStates[firstState], withStates[shorterState],
		} {
			service, write := release()
			c.replace(0, service)
			c.must(c.nodes[0].Update(t.Context(), write))
		}
		c.stop(0)
		inserted, _ := withStates[insertedState]()
		c.mustRefuse(c.open(0, inserted), `the constant "paid" was 1 and is now 2`)
		c.must(c.open(0, first))
	})
}
