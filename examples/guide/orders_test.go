//go:build long

package main

// The listings of tables.md, operations.md and migrations.md in docs/build.

import (
	"slices"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/examples/guide/queue"
	"github.com/quorate/quorate/examples/internal/doctest"
	"github.com/quorate/quorate/quoratetest"
)

type Order struct {
	Customer string
	Cents    int64
	Paid     bool
	Labels   []string
}

var (
	orders = quorate.NewTable[int64, Order]("orders")

	byCustomer = quorate.NewIndex(orders, "orders.customer", func(_ int64, o Order) (string, bool) {
		return o.Customer, true // false would leave the row out
	})
	byLabel = quorate.NewMultiIndex(orders, "orders.label", func(_ int64, o Order) []string {
		return o.Labels
	})
	spent = quorate.NewTotals(orders, "orders.spent", func(_ int64, o Order) (string, int64, bool) {
		return o.Customer, o.Cents, o.Paid // the group, the amount, and whether the row counts
	})
)

type Save struct {
	Number int64
	Order  Order
}

func (s Save) Apply(tx *quorate.Tx) (struct{}, error) {
	orders.Put(tx, s.Number, s.Order) // also updates the indexes and the totals
	return struct{}{}, nil
}

type Labeled struct {
	Label string
	After string `default:""`
	Limit *int   `default:"20"`
}

func (l Labeled) Read(view *quorate.View) (quorate.Page[int64, Order], error) {
	return quorate.PageOf(view, byLabel.Range, l.After, *l.Limit, quorate.Equal(l.Label))
}

type Spent struct{ Customer string }

func (s Spent) Read(view *quorate.View) (quorate.Total, error) {
	return spent.Get(view, s.Customer), nil // Count and Sum
}

var shop = quorate.Define("shop", orders, byCustomer, byLabel, spent,
	quorate.Write[Save]("SAVE", "Store an order."),
	quorate.Read[Labeled]("LABELED", "List the orders with a label."),
	quorate.Read[Spent]("SPENT", "Count and sum the paid orders of a customer."),
)

// Forward calls the next person of one queue, and gives them a ticket for another.
type Forward struct{ From, To string }

func (f Forward) Apply(tx *quorate.Tx) (int64, error) {
	person, err := quorate.DoIn(tx, queue.Next{Queue: f.From})
	if err != nil {
		return 0, err // an error rolls back all writes of the command
	}
	return quorate.DoIn(tx, queue.Take{Queue: f.To, Name: person.Name})
}

type (
	Euros struct{ Euros int64 }
	Cents struct{ Cents int64 }
)

func toCents(_ string, old Euros) Cents { return Cents{100 * old.Euros} }

var (
	wallets    = quorate.NewTable[string, Euros]("wallets")
	accountsV1 = quorate.NewTable[string, Euros]("accounts")
	accounts   = quorate.Migrate(accountsV1, toCents)
	ledger     = quorate.NewTable[string, Cents]("ledger")
)

var bank = quorate.Define("bank", quorate.Rename(wallets, accountsV1), quorate.Rename(accounts, ledger))

func TestBank_ChainOpens(t *testing.T) { quoratetest.NewLocal(t, bank) }

func TestTablesAndOperations_Listings(t *testing.T) {
	for _, page := range []string{"tables.md", "operations.md"} {
		doctest.CheckListings(t, root, root+"/docs/build/"+page)
	}
}

func TestShop_LabelsAndTotals(t *testing.T) {
	db := quoratetest.NewLocal(t, shop)
	for _, save := range []Save{
		{1, Order{"ann", 100, true, []string{"gift", "rush"}}},
		{2, Order{"ann", 20, false, []string{"gift"}}},
		{3, Order{"ann", 3, true, nil}},
	} {
		if _, err := quorate.Do(t.Context(), db, save); err != nil {
			t.Fatal(err)
		}
	}
	page, err := quorate.Ask(t.Context(), db, Labeled{Label: "gift"})
	if !slices.Equal(page.Keys, []int64{1, 2}) || err != nil {
		t.Errorf("got %v, %v, want orders 1 and 2", page.Keys, err)
	}
	total, err := quorate.Ask(t.Context(), db, Spent{"ann"})
	if total != (quorate.Total{Count: 2, Sum: 103}) || err != nil {
		t.Errorf("got %v, %v, want 2 orders and 103 cents", total, err)
	}
}

func TestForward_MovesThePerson(t *testing.T) {
	tx := quoratetest.NewTx(t, queue.Service)
	if _, err := quorate.DoIn(tx, queue.Take{Queue: "visa", Name: "ann"}); err != nil {
		t.Fatal(err)
	}
	if _, err := (Forward{From: "visa", To: "permit"}).Apply(tx); err != nil {
		t.Fatal(err)
	}
	if person, err := quorate.DoIn(tx, queue.Next{Queue: "permit"}); person.Name != "ann" || err != nil {
		t.Errorf("got %v, %v, want ann", person, err)
	}
}
