// Package shop is a small service with three typical commands, once on Quorate and once on dragonboat with a state in
// Pebble. Its load remembers what was acknowledged, so that the state can be verified afterwards.
package shop

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"
)

// Account is a row without indexes.
type Account struct {
	Owner   string
	Balance int64
	Changed time.Time
}

// Order is a row with an index on Customer and another on State.
type Order struct {
	Customer string
	State    string
	Cents    int64
}

// Add adds one to a counter, and returns the sum.
type Add struct{ Name string }

// Transfer moves money between two accounts, which it creates if necessary, and returns the balance of the second.
type Transfer struct{ From, To, Cents int64 }

// Place stores or replaces an order.
type Place struct {
	ID    int64
	Order Order
}

// owner is the owner of every account.
const owner = "owner"

// Store is the service on one node. A command takes effect once if it returns no error.
type Store interface {
	Add(context.Context, Add) (int64, error)
	Transfer(context.Context, Transfer) (int64, error)
	Place(context.Context, Place) error
	// State reads the state of this node, linearizably.
	State(context.Context) (State, error)
}

// State is the content of a store.
type State struct {
	Counters map[string]int64
	Balances map[int64]int64
	Orders   map[int64]Order
	// ByCustomer and ByState hold the order id of each entry of an index, in the order of the index.
	ByCustomer, ByState []int64
}

func newState() State {
	return State{Counters: map[string]int64{}, Balances: map[int64]int64{}, Orders: map[int64]Order{}}
}

// Digest returns a hash by which the states of two nodes are compared.
func (s State) Digest() string {
	hash := sha256.New()
	fmt.Fprint(hash, s) // sorts the maps
	return fmt.Sprintf("%x", hash.Sum(nil))
}
