// Package wallets is releases of a service, with a migration between the first two, and callers
// that check every row. Tests of upgrades run it in memory and as real processes.
package wallets

import (
	"fmt"

	"github.com/quorate/quorate"
)

// Wallet is the row of the second release, and the result of all releases.
type Wallet struct {
	Owner string
	Cents int64
}

// oldWallet is the row of the first release. The second removes, moves and retypes its fields.
type oldWallet struct {
	Branch uint8
	Cents  uint32
	Owner  string
}

func (w oldWallet) current() Wallet { return Wallet{w.Owner, int64(w.Cents)} }

var (
	oldRows      = quorate.NewTable[int64, oldWallet]("wallets")
	migratedRows = quorate.Migrate(oldRows, func(_ int64, w oldWallet) Wallet { return w.current() })
	finalRows    = quorate.NewTable[int64, Wallet]("wallets").AtVersion(2)
)

// The releases have the same operations, with a Go type for each release.
var (
	// Old is the first release.
	Old = define[old](oldRows)
	// Migrating converts the rows of Old.
	Migrating = define[migrating](migratedRows)
	// Final lacks the migration, so it can read only rows that are converted on the disk.
	Final = define[final](finalRows)
	// Careless changes the row of Old without a migration, and has no operations.
	Careless = quorate.Define("wallets", quorate.NewTable[int64, Wallet]("wallets"))
)

func define[R release](table quorate.Part) *quorate.Service {
	return quorate.Define("wallets", table,
		quorate.Write[open[R]]("OPEN", ""), quorate.Write[deposit[R]]("DEPOSIT", ""),
		quorate.Write[remove[R]]("REMOVE", ""), quorate.Read[list[R]]("LIST", ""))
}

// release is how a release reads and writes its table.
type release interface {
	get(from quorate.Reader, id int64) (Wallet, bool)
	put(tx *quorate.Tx, id int64, w Wallet)
	delete(tx *quorate.Tx, id int64)
	scan(from quorate.Reader, first int64, yield func(int64, Wallet) bool)
}

type old struct{}

func (old) get(from quorate.Reader, id int64) (Wallet, bool) {
	w, found := oldRows.Get(from, id)
	return w.current(), found
}

func (old) put(tx *quorate.Tx, id int64, w Wallet) {
	oldRows.Put(tx, id, oldWallet{Branch: 7, Cents: uint32(w.Cents), Owner: w.Owner})
}

func (old) delete(tx *quorate.Tx, id int64) { oldRows.Delete(tx, id) }

func (old) scan(from quorate.Reader, first int64, yield func(int64, Wallet) bool) {
	oldRows.Range(from, quorate.From(first))(func(id int64, w oldWallet) bool { return yield(id, w.current()) })
}

type migrating struct{}

func (migrating) get(from quorate.Reader, id int64) (Wallet, bool) { return migratedRows.Get(from, id) }
func (migrating) put(tx *quorate.Tx, id int64, w Wallet)           { migratedRows.Put(tx, id, w) }
func (migrating) delete(tx *quorate.Tx, id int64)                  { migratedRows.Delete(tx, id) }

func (migrating) scan(from quorate.Reader, first int64, yield func(int64, Wallet) bool) {
	migratedRows.Range(from, quorate.From(first))(yield)
}

type final struct{}

func (final) get(from quorate.Reader, id int64) (Wallet, bool) { return finalRows.Get(from, id) }
func (final) put(tx *quorate.Tx, id int64, w Wallet)           { finalRows.Put(tx, id, w) }
func (final) delete(tx *quorate.Tx, id int64)                  { finalRows.Delete(tx, id) }

func (final) scan(from quorate.Reader, first int64, yield func(int64, Wallet) bool) {
	finalRows.Range(from, quorate.From(first))(yield)
}

func ownerOf(id int64) string { return fmt.Sprint("owner-", id) }

// opening returns the cents that OPEN puts into a wallet.
func opening(id int64) int64 { return 1 + id*7919%100_000 }

// open puts the wallets from First on.
type open[R release] struct{ First, Count int64 }

// Apply implements quorate.Command.
func (o open[R]) Apply(tx *quorate.Tx) (int64, error) {
	var rows R
	for id := o.First; id < o.First+o.Count; id++ {
		rows.put(tx, id, Wallet{ownerOf(id), opening(id)})
	}
	return o.Count, nil
}

// deposit adds to a wallet, which it creates if necessary, and returns its cents.
type deposit[R release] struct{ ID, Cents int64 }

// Apply implements quorate.Command.
func (d deposit[R]) Apply(tx *quorate.Tx) (int64, error) {
	var rows R
	w, found := rows.get(tx, d.ID)
	if !found {
		w.Owner = ownerOf(d.ID)
	}
	w.Cents += d.Cents
	rows.put(tx, d.ID, w)
	return w.Cents, nil
}

// remove deletes a wallet and returns the cents that it had.
type remove[R release] struct{ ID int64 }

// Apply implements quorate.Command.
func (r remove[R]) Apply(tx *quorate.Tx) (int64, error) {
	var rows R
	w, _ := rows.get(tx, r.ID)
	rows.delete(tx, r.ID)
	return w.Cents, nil
}

// list returns the wallets with the Count ids from First on. One that does not exist is zero.
type list[R release] struct{ First, Count int64 }

// Read implements quorate.Query.
func (l list[R]) Read(view *quorate.View) ([]Wallet, error) {
	var rows R
	page := make([]Wallet, l.Count)
	rows.scan(view, l.First, func(id int64, w Wallet) bool {
		if id >= l.First+l.Count {
			return false
		}
		page[id-l.First] = w
		return true
	})
	return page, nil
}
