package shop

import (
	"context"
	"maps"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
)

var (
	counters   = quorate.NewCounters[string]("counters")
	accounts   = quorate.NewTable[int64, Account]("accounts")
	orders     = quorate.NewTable[int64, Order]("orders")
	byCustomer = quorate.NewIndex(orders, "orders.customer", func(_ int64, o Order) (string, bool) { return o.Customer, true })
	byState    = quorate.NewIndex(orders, "orders.state", func(_ int64, o Order) (string, bool) { return o.State, true })
)

// Service is the service on Quorate.
var Service = quorate.Define("shop", counters, accounts, orders, byCustomer, byState,
	quorate.Write[Add]("ADD", "Add one to a counter."),
	quorate.Write[Transfer]("TRANSFER", "Move money between two accounts."),
	quorate.Write[Place]("PLACE", "Store an order."))

// Apply implements quorate.Command.
func (a Add) Apply(tx *quorate.Tx) (int64, error) { return counters.Add(tx, a.Name, 1), nil }

// Apply implements quorate.Command.
func (t Transfer) Apply(tx *quorate.Tx) (int64, error) {
	from, _ := accounts.Get(tx, t.From)
	accounts.Put(tx, t.From, Account{owner, from.Balance - t.Cents, tx.Now()})
	to, _ := accounts.Get(tx, t.To)
	accounts.Put(tx, t.To, Account{owner, to.Balance + t.Cents, tx.Now()})
	return to.Balance + t.Cents, nil
}

// Apply implements quorate.Command.
func (p Place) Apply(tx *quorate.Tx) (bool, error) {
	orders.Put(tx, p.ID, p.Order)
	return true, nil
}

// Quorate is the Store of a node that runs Service.
type Quorate struct{ Node *node.Node }

// Add implements Store.
func (q Quorate) Add(ctx context.Context, a Add) (int64, error) { return quorate.Do(ctx, q.Node, a) }

// Transfer implements Store.
func (q Quorate) Transfer(ctx context.Context, t Transfer) (int64, error) {
	return quorate.Do(ctx, q.Node, t)
}

// Place implements Store.
func (q Quorate) Place(ctx context.Context, p Place) error {
	_, err := quorate.Do(ctx, q.Node, p)
	return err
}

// State implements Store.
func (q Quorate) State(ctx context.Context) (State, error) {
	s := newState()
	err := q.Node.View(ctx, func(view *quorate.View) error {
		maps.Insert(s.Counters, counters.Range(view))
		maps.Insert(s.Orders, orders.Range(view))
		for id, account := range accounts.Range(view) {
			s.Balances[id] = account.Balance
		}
		for id := range byCustomer.Range(view) {
			s.ByCustomer = append(s.ByCustomer, id)
		}
		for id := range byState.Range(view) {
			s.ByState = append(s.ByState, id)
		}
		return nil
	})
	return s, err
}
