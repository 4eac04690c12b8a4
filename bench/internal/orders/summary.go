package orders

import (
	"context"
	"fmt"
	"unicode"

	"github.com/quorate/quorate"
)

// cheapCents is the amount below which Summary counts an order as cheap: about a tenth of them.
const cheapCents = 1100

// Summary has sums over all orders, by which the systems are compared after the work of a Release.
type Summary struct {
	// Rows, Checksum and Shouted are from the rows. Shouted counts the notes that begin in upper case.
	Rows, Checksum, Shouted int64
	// Failed is from the index by status.
	Failed int64
	// Cheap is from the newest index by cents, and zero without one.
	Cheap int64
	// Spent is from the totals, and zero without them. It weighs each group by its customer.
	Spent int64
}

// addRow adds an order to the sums that are from the rows.
func (s *Summary) addRow(key int64, o Order) {
	s.Rows++
	s.Checksum += key%1_000_003 + o.Customer + o.Cents + o.Placed.Unix() + int64(len(o.Status)+len(o.Note))
	if o.Note != "" && unicode.IsUpper(rune(o.Note[0])) {
		s.Shouted++
	}
}

func (s *Summary) addTotal(customer int64, total quorate.Total) {
	s.Spent += (customer + 1) * (total.Count + total.Sum)
}

// Add adds the orders of a load to all sums.
func (s *Summary) Add(load Load) {
	for i, o := range load.Rows {
		s.addRow(load.Key(i), o)
		s.addTotal(o.Customer, quorate.Total{Count: 1, Sum: o.Cents})
		if o.Status == "failed" {
			s.Failed++
		}
		if o.Cents < cheapCents {
			s.Cheap++
		}
	}
}

// After returns what a system must report for the added orders, once the work of a release is done.
func (s Summary) After(r Release) Summary {
	if r.Work == Erase {
		return Summary{}
	}
	if r.shouts() {
		s.Shouted = s.Rows
	}
	if r.Indexes == 0 {
		s.Cheap = 0
	}
	if r.Work != AddTotals {
		s.Spent = 0
	}
	return s
}

// Summarize returns the Summary of the stored orders.
type Summarize struct{}

// Read implements quorate.Query.
func (Summarize) Read(view *quorate.View) (s Summary, err error) {
	for key, order := range orders.Range(view) {
		s.addRow(key, order)
	}
	s.Failed = int64(byStatus.Count(view, quorate.Equal("failed")))
	if added().Indexes > 0 {
		s.Cheap = int64(added().byCents.Count(view, quorate.Before[int64](cheapCents)))
	}
	if added().Work == AddTotals {
		for customer, total := range added().spent.Range(view) {
			s.addTotal(customer, total)
		}
	}
	return s, nil
}

// Summarize returns the Summary of the stored orders after the work of a release. The totals are in the table spent.
func (p Postgres) Summarize(ctx context.Context, r Release) (s Summary, err error) {
	cheap, spent := "0", "0"
	if r.Indexes > 0 {
		cheap = fmt.Sprint("select count(*) from orders where cents < ", cheapCents)
	}
	if r.Work == AddTotals {
		spent = "select sum((customer + 1) * (count + sum))::bigint from spent"
	}
	const query = `select count(*),
		coalesce(sum(id %% 1000003 + customer + cents + date_part('epoch', placed)::bigint + octet_length(status) + octet_length(note)), 0)::bigint,
		count(*) filter (where ascii(note) between ascii('A') and ascii('Z')),
		(select count(*) from orders where status = 'failed'), (%s), (%s) from orders`
	err = p.pool.QueryRow(ctx, fmt.Sprintf(query, cheap, spent)).Scan(&s.Rows, &s.Checksum, &s.Shouted, &s.Failed, &s.Cheap, &s.Spent)
	return s, err
}
