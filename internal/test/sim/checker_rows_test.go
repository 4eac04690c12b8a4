package sim_test

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
)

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
			_ = compareRows(a, a.program().client, model, pick(a.random, paths...)) // it may fail during faults
		}
		a.awaitRecovery()
		for _, path := range paths {
			a.insist("read rows by "+path, func() error { return a.onNode(func(n *node.Node) error { return compareRows(a, n, model, path) }) })
		}
	},
})

// compareRows reads the rows of a model. It returns the error of the read.
func compareRows(a *actor, on quorate.Executor, model map[string]int64, path string) error {
	keys := slices.Sorted(maps.Keys(model))
	got, err := quorate.Ask(a.ctx, on, readAmounts{path, keys})
	for _, key := range keys {
		if err != nil || !rowCheck.on(a.simulation, rowMeaning{key, path, got[key], model[key]}) {
			break
		}
	}
	return err
}
