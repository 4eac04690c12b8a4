package sim_test

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/node"
)

// ledgerGroups is the number of keys in the index of the ledger.
const ledgerGroups = 3

// putAmount stores an amount in the form of the release that runs it, and may attach the row to a session. An amount of
// 0 deletes the row.
type putAmount struct {
	Key     string
	Amount  int64
	Session lease.ID
}

func (c putAmount) Apply(tx *quorate.Tx) (bool, error) {
	r := releaseOf(&tx.View)
	if c.Amount == 0 {
		r.table.Delete(tx, r.prefix+c.Key)
		return true, nil
	}
	r.table.Put(tx, r.prefix+c.Key, ledgerRow{Stored: c.Amount + r.offset, Group: c.Amount % ledgerGroups})
	if c.Session != 0 {
		return true, lease.Attach(tx, c.Session, r.table, r.prefix+c.Key)
	}
	return true, nil
}

// readAmounts returns the amounts under some keys. Path is "key", "range" or "index".
type readAmounts struct {
	Path string
	Keys []string
}

func (q readAmounts) Read(view *quorate.View) (map[string]int64, error) {
	r, rows := releaseOf(view), make(map[string]ledgerRow)
	switch q.Path {
	case "range":
		maps.Insert(rows, r.table.Range(view))
	case "index":
		for group := range int64(ledgerGroups) {
			maps.Insert(rows, r.index.Range(view, quorate.Equal(group+r.indexShift)))
		}
	}
	amounts := make(map[string]int64)
	for _, key := range q.Keys {
		row, found := rows[r.prefix+key]
		if q.Path == "key" {
			row, found = r.table.Get(view, r.prefix+key)
		}
		if found {
			amounts[key] = row.Stored - r.offset
		}
	}
	return amounts, nil
}

// rowMeaning compares the amount in a row with the model. An amount of 0 stands for no row.
type rowMeaning struct {
	Key, Path string
	Got, Want int64
}

var rowCheck = newCheck(check[rowMeaning]{
	name: "rows", promise: 10, rule: "in every release, a row means what was written",
	holds: func(e rowMeaning) bool { return e.Got == e.Want }, sound: rowMeaning{Got: 12, Want: 12}, broken: rowMeaning{Got: 12, Want: 1200},
})

// fixedAmounts returns the rows that the first release writes, and that never change.
func fixedAmounts() map[string]int64 {
	amounts := make(map[string]int64)
	for i := range int64(6) {
		amounts[fmt.Sprint("fixed/", i)] = 100 + i
	}
	return amounts
}

var _ = register(feature{
	name: "rows", class: classChecker,
	parts: []quorate.Part{quorate.Write[putAmount]("SIM.AMOUNT", ""), quorate.Read[readAmounts]("SIM.AMOUNTS", "")},
	prepare: func(a *actor) {
		a.mustUpdate("store the fixed rows", func(tx *quorate.Tx) (err error) {
			for key, amount := range fixedAmounts() {
				if _, err := (putAmount{Key: key, Amount: amount}).Apply(tx); err != nil {
					return err
				}
			}
			return nil
		})
	},
	run: func(a *actor) {
		model, paths := fixedAmounts(), []string{"key", "range", "index"}
		for a.think(500 * time.Millisecond) {
			command := putAmount{Key: fmt.Sprint(a.name, "/", a.random.IntN(8)), Amount: max(0, a.random.Int64N(1000)-200)}
			if _, err := settle(a, command); err == nil {
				model[command.Key] = command.Amount
			}
			_ = a.compareRows(a.program().client, model, pick(a.random, paths...)) // it may fail during faults
		}
		a.awaitRecovery()
		for _, path := range paths {
			a.insist("read rows by "+path, func() error { return a.onNode(func(n *node.Node) error { return a.compareRows(n, model, path) }) })
		}
	},
})

// compareRows reads the rows of a model. It returns the error of the read.
func (a *actor) compareRows(on quorate.Executor, model map[string]int64, path string) error {
	keys := slices.Sorted(maps.Keys(model))
	got, err := quorate.Ask(a.ctx, on, readAmounts{path, keys})
	for _, key := range keys {
		if err != nil || !rowCheck.on(a.simulation, rowMeaning{key, path, got[key], model[key]}) {
			break
		}
	}
	return err
}

// awaitRecovery waits until the faults have ended and the cluster has recovered.
func (w *simulation) awaitRecovery() {
	for w.ctx.Err() == nil && !w.recovered.Load() {
		w.sleep(time.Second)
	}
}
