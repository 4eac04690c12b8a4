package orders

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorate/quorate"
)

type payment struct {
	Account, Teller, Branch, Delta int64
	At                             time.Time
}

type customerKey struct {
	Customer int64
	Placed   time.Time
}

var (
	accounts  = quorate.NewCounters[int64]("accounts")
	tellers   = quorate.NewCounters[int64]("tellers")
	branches  = quorate.NewCounters[int64]("branches")
	sequences = quorate.NewCounters[string]("sequences")
	history   = quorate.NewTable[int64, payment]("history")
	jobs      = quorate.NewTable[int64, string]("jobs")
	carts     = quorate.NewTable[int64, []Line]("carts")

	orders     = quorate.NewTable[int64, Order]("orders")
	byStatus   = quorate.NewIndex(orders, "by_status", func(_ int64, o Order) (string, bool) { return o.Status, true })
	byCustomer = quorate.NewIndex(orders, "by_customer", func(_ int64, o Order) (customerKey, bool) {
		return customerKey{o.Customer, o.Placed}, true
	})

	// The totals have a table of their own, so that a write to the orders does the same work in both systems.
	archive       = quorate.NewTable[int64, Order]("archive")
	archiveTotals = quorate.NewTotals(archive, "archive_totals", func(_ int64, o Order) (string, int64, bool) {
		return o.Status, o.Cents, true
	})
)

// Service is the shop on Quorate.
var Service = quorate.Define("orders",
	accounts, tellers, branches, sequences, history, jobs, carts, orders, byStatus, byCustomer, archive, archiveTotals,
	quorate.Write[Load]("LOAD", "Store orders."),
	quorate.Write[Purge]("PURGE", "Delete orders."),
	quorate.Write[Pay]("PAY", "Move money."),
	quorate.Read[Show]("SHOW", "Return an order."),
	quorate.Read[Latest]("LATEST", "List the newest orders of a customer."),
	quorate.Read[Sum]("SUM", "Add up all orders."),
	quorate.Read[Search]("SEARCH", "Count the orders with a text."),
	quorate.Read[Count]("COUNT", "Count the orders with a status."),
	quorate.Write[Push]("PUSH", "Add a job."),
	quorate.Write[Pop]("POP", "Take a job."),
	quorate.Write[SaveCart]("SAVE_CART", "Store a cart."),
	quorate.Read[Cart]("CART", "Return a cart."),
	quorate.Write[Archive]("ARCHIVE", "Store archived orders."),
	quorate.Read[ArchivedSum]("ARCHIVED_SUM", "Add up the archive."),
	quorate.Read[ArchivedCount]("ARCHIVED_COUNT", "Count the archived orders with a status."))

// Load stores orders with consecutive numbers, and an empty account for each. It returns their count.
type Load struct {
	First int64   `json:"first"`
	Rows  []Order `json:"rows"`
	// Hashed stores each order under a hash of its number, so that the keys are in random order.
	Hashed bool `json:"hashed,omitzero"`
}

// Key returns the key of Rows[i].
func (l Load) Key(i int) int64 {
	number := l.First + int64(i)
	if !l.Hashed {
		return number
	}
	// The finalizer of SplitMix64. Each step can be reversed, so no two numbers have the same key.
	x := uint64(number)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return int64(x ^ x>>31)
}

// Apply implements quorate.Command.
func (l Load) Apply(tx *quorate.Tx) (int64, error) {
	for i, order := range l.Rows {
		orders.Put(tx, l.Key(i), order)
		accounts.Put(tx, l.First+int64(i), 0)
	}
	return int64(len(l.Rows)), nil
}

// Purge deletes the orders from First to before End, and returns their count.
type Purge struct {
	First int64 `json:"first"`
	End   int64 `json:"end"`
}

// Apply implements quorate.Command.
func (p Purge) Apply(tx *quorate.Tx) (int64, error) {
	var deleted int64
	for number := range orders.Keys(tx, quorate.From(p.First), quorate.Before(p.End)) {
		orders.Delete(tx, number)
		deleted++
	}
	return deleted, nil
}

// Pay is the transaction of pgbench. It returns the new balance of the account.
type Pay struct {
	Account int64 `json:"account"`
	Teller  int64 `json:"teller"`
	Branch  int64 `json:"branch"`
	Delta   int64 `json:"delta"`
}

// Apply implements quorate.Command.
func (p Pay) Apply(tx *quorate.Tx) (int64, error) {
	balance := accounts.Add(tx, p.Account, p.Delta)
	tellers.Add(tx, p.Teller, p.Delta)
	branches.Add(tx, p.Branch, p.Delta)
	history.Put(tx, sequences.Add(tx, "history", 1), payment{p.Account, p.Teller, p.Branch, p.Delta, tx.Now()})
	return balance, nil
}

// Show returns an order, and fails if there is none.
type Show struct {
	Number int64 `json:"number"`
}

// Read implements quorate.Query.
func (s Show) Read(view *quorate.View) (Order, error) {
	order, found := orders.Get(view, s.Number)
	if !found {
		return Order{}, fmt.Errorf("there is no order %d", s.Number)
	}
	return order, nil
}

// Latest returns the newest orders of a customer, the newest first.
type Latest struct {
	Customer int64 `json:"customer"`
}

// Read implements quorate.Query.
func (l Latest) Read(view *quorate.View) (quorate.Page[int64, Order], error) {
	return quorate.PageOf(view, byCustomer.Backward, "", LatestMax, quorate.PrefixFields(customerKey{Customer: l.Customer}, 1))
}

// Sum adds up the cents of all orders by a scan.
type Sum struct{}

// Read implements quorate.Query.
func (Sum) Read(view *quorate.View) (int64, error) {
	var sum int64
	for _, order := range orders.Range(view) {
		sum += order.Cents
	}
	return sum, nil
}

// Search counts the orders whose note contains a text.
type Search struct {
	Text string `json:"text"`
}

// Read implements quorate.Query.
func (s Search) Read(view *quorate.View) (int64, error) {
	var count int64
	for _, order := range orders.Range(view) {
		if strings.Contains(order.Note, s.Text) {
			count++
		}
	}
	return count, nil
}

// Count counts the orders with a status by an index.
type Count struct {
	Status string `json:"status"`
}

// Read implements quorate.Query.
func (c Count) Read(view *quorate.View) (int64, error) {
	return int64(byStatus.Count(view, quorate.Equal(c.Status))), nil
}

// Push adds a job, and returns its id.
type Push struct {
	Payload string `json:"payload"`
}

// Apply implements quorate.Command.
func (p Push) Apply(tx *quorate.Tx) (int64, error) {
	id := sequences.Add(tx, "jobs", 1)
	jobs.Put(tx, id, p.Payload)
	return id, nil
}

// Pop removes the oldest job and returns its payload, which is empty if there is no job.
type Pop struct{}

// Apply implements quorate.Command.
func (Pop) Apply(tx *quorate.Tx) (string, error) {
	for id, payload := range jobs.Range(tx) {
		jobs.Delete(tx, id)
		return payload, nil
	}
	return "", nil
}

// SaveCart stores the lines of a cart as one row, and returns their count.
type SaveCart struct {
	Number int64  `json:"number"`
	Lines  []Line `json:"lines"`
}

// Apply implements quorate.Command.
func (s SaveCart) Apply(tx *quorate.Tx) (int64, error) {
	carts.Put(tx, s.Number, s.Lines)
	return int64(len(s.Lines)), nil
}

// Cart returns the lines of a cart.
type Cart struct {
	Number int64 `json:"number"`
}

// Read implements quorate.Query.
func (c Cart) Read(view *quorate.View) ([]Line, error) {
	lines, _ := carts.Get(view, c.Number)
	return lines, nil
}

// Archive stores orders with consecutive numbers in the archive, and returns their count.
type Archive struct {
	First int64   `json:"first"`
	Rows  []Order `json:"rows"`
}

// Apply implements quorate.Command.
func (a Archive) Apply(tx *quorate.Tx) (int64, error) {
	for i, order := range a.Rows {
		archive.Put(tx, a.First+int64(i), order)
	}
	return int64(len(a.Rows)), nil
}

// ArchivedSum adds up the cents of all archived orders, from the totals.
type ArchivedSum struct{}

// Read implements quorate.Query.
func (ArchivedSum) Read(view *quorate.View) (int64, error) {
	var sum int64
	for _, total := range archiveTotals.Range(view) {
		sum += total.Sum
	}
	return sum, nil
}

// ArchivedCount counts the archived orders with a status, from the totals.
type ArchivedCount struct {
	Status string `json:"status"`
}

// Read implements quorate.Query.
func (a ArchivedCount) Read(view *quorate.View) (int64, error) {
	return archiveTotals.Get(view, a.Status).Count, nil
}
