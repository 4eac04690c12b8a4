package orders

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"

	"github.com/quorate/quorate"
)

// Work is a kind of background work on all orders, which begins when a release with it leads.
type Work string

// The kinds of work.
const (
	// AddTotals sums up the cents of each customer.
	AddTotals Work = "totals"
	// AddIndex fills the last of Release.Indexes.
	AddIndex Work = "index"
	// Rewrite is a backfill that changes the case of every note.
	Rewrite Work = "backfill"
	// Erase is a trigger that deletes all orders.
	Erase Work = "trigger"
)

// eraseRows is the number of orders that one run of the trigger deletes.
const eraseRows = 100

// releaseVariable names the variable of the environment that has the Release of a process, as JSON.
const releaseVariable = "BENCH_ORDERS_RELEASE"

// Release is what a release adds to Service. The zero value adds only the queries Done and Summarize.
type Release struct {
	// Version is the quorate.ProgramVersion. To a node, the same executable with another version is another program.
	Version string
	// Work is empty if the release has none.
	Work Work
	// Totals, Indexes and Rewrites count the releases with each kind of work so far, and so give each its own name. Indexes
	// stay, so that no later work pays for deleting their entries. Totals and backfills are only in their own release.
	Totals, Indexes, Rewrites int
}

// Next returns the release after r. The work may be empty.
func (r Release) Next(work Work) Release {
	r.Work = work
	switch work {
	case AddTotals:
		r.Totals++
	case AddIndex:
		r.Indexes++
	case Rewrite:
		r.Rewrites++
	}
	return r
}

// Env returns the environment of a process that runs the release.
func (r Release) Env() []string {
	text, err := json.Marshal(r)
	if err != nil {
		panic(err) // cannot happen: strings and numbers only
	}
	return append(os.Environ(), releaseVariable+"="+string(text))
}

// shouts reports whether the notes are in upper case once the work is done. Backfills alternate, so that each changes every row.
func (r Release) shouts() bool { return r.Rewrites%2 == 1 }

// additions are the declarations of a Release.
type additions struct {
	Release
	parts []quorate.Part
	// byCents is the newest index, if there is one. spent is set for AddTotals, and rewrite for Rewrite.
	byCents quorate.Index[int64, int64, Order]
	spent   quorate.Totals[int64]
	rewrite quorate.Backfill
}

// added returns the additions of the release that this process runs.
var added = sync.OnceValue(func() *additions {
	a := new(additions)
	if text := os.Getenv(releaseVariable); text != "" {
		if err := json.Unmarshal([]byte(text), &a.Release); err != nil {
			panic(fmt.Errorf("read %s: %w", releaseVariable, err))
		}
	}
	for i := range a.Indexes {
		a.byCents = quorate.NewIndex(orders, fmt.Sprint("by_cents_", i+1), func(_ int64, o Order) (int64, bool) { return o.Cents, true })
		a.parts = append(a.parts, a.byCents)
	}
	switch a.Work {
	case AddTotals:
		a.spent = quorate.NewTotals(orders, fmt.Sprint("spent_", a.Totals), func(_ int64, o Order) (int64, int64, bool) {
			return o.Customer, o.Cents, true
		})
		a.parts = append(a.parts, a.spent)
	case Rewrite:
		a.rewrite = quorate.NewBackfill(orders, fmt.Sprint("rewrite_", a.Rewrites), a.rewriteOrder)
		a.parts = append(a.parts, a.rewrite)
	case Erase:
		a.parts = append(a.parts, quorate.Trigger("erase", eraseOrders))
	}
	return a
})

// ReleaseService returns Service with the Release that the environment of this process names.
var ReleaseService = sync.OnceValue(func() *quorate.Service {
	parts := []quorate.Part{
		Service,
		quorate.ProgramVersion(added().Version),
		quorate.Read[Done]("DONE", "Report whether the work of this release is done."),
		quorate.Read[Summarize]("SUMMARIZE", "Add up the orders, their indexes and their totals."),
	}
	return quorate.Define("orders", append(parts, added().parts...)...)
})

func (r Release) rewriteOrder(tx *quorate.Tx, key int64, o Order) error {
	if r.shouts() {
		o.Note = strings.ToUpper(o.Note)
	} else {
		o.Note = strings.ToLower(o.Note)
	}
	orders.Replace(tx, key, o)
	return nil
}

func eraseOrders(tx *quorate.Tx) error {
	deleted := 0
	for key := range orders.Keys(tx) {
		orders.Delete(tx, key)
		deleted++
		if deleted == eraseRows {
			break
		}
	}
	return nil
}

// Done reports whether the work of the release is done.
type Done struct{}

// Read implements quorate.Query.
func (Done) Read(view *quorate.View) (bool, error) {
	switch a := added(); a.Work {
	case AddTotals:
		return a.spent.Ready(view), nil
	case AddIndex:
		return a.byCents.Ready(view), nil
	case Rewrite:
		return a.rewrite.Complete(view), nil
	case Erase:
		for range orders.Keys(view) {
			return false, nil
		}
	}
	return true, nil
}
