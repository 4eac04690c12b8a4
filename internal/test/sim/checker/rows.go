package checker

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/node"
)

// rowMeaning compares the amount in a row with the model. An amount of 0 stands for no row.
type rowMeaning struct {
	Key, Path string
	Got, Want int64
}

var rowCheck = feature.NewCheck(feature.Check[rowMeaning]{
	Name: "rows", Promise: 10, Rule: "in every release, a row means what was written",
	Holds: func(e rowMeaning) bool { return e.Got == e.Want }, Sound: rowMeaning{Got: 12, Want: 12}, Broken: rowMeaning{Got: 12, Want: 1200},
})

// fixedAmounts returns the rows that the first release writes, and that never change.
func fixedAmounts() map[string]int64 {
	amounts := make(map[string]int64)
	for i := range int64(6) {
		amounts[fmt.Sprint("fixed/", i)] = 100 + i
	}
	return amounts
}

var _ = feature.Register(feature.Feature{
	Name: "rows", Class: feature.ClassChecker,
	Parts: []quorate.Part{quorate.Write[service.PutAmount]("SIM.AMOUNT", ""), quorate.Read[service.ReadAmounts]("SIM.AMOUNTS", "")},
	Prepare: func(a *feature.Actor) {
		a.MustUpdate("store the fixed rows", func(tx *quorate.Tx) (err error) {
			for key, amount := range fixedAmounts() {
				if _, err := (service.PutAmount{Key: key, Amount: amount}).Apply(tx); err != nil {
					return err
				}
			}
			return nil
		})
	},
	Run: func(a *feature.Actor) {
		model, paths := fixedAmounts(), []string{"key", "range", "index"}
		for a.Think(500 * time.Millisecond) {
			command := service.PutAmount{Key: fmt.Sprint(a.Name, "/", a.Random.IntN(8)), Amount: max(0, a.Random.Int64N(1000)-200)}
			if _, err := feature.Settle(a, command); err == nil {
				model[command.Key] = command.Amount
			}
			_ = compareRows(a, a.Program().Client, model, draw.Pick(a.Random, paths...)) // it may fail during faults
		}
		a.AwaitRecovery()
		for _, path := range paths {
			a.Insist("read rows by "+path, func() error { return a.OnNode(func(n *node.Node) error { return compareRows(a, n, model, path) }) })
		}
	},
})

// compareRows reads the rows of a model. It returns the error of the read.
func compareRows(a *feature.Actor, on quorate.Executor, model map[string]int64, path string) error {
	keys := slices.Sorted(maps.Keys(model))
	got, err := quorate.Ask(a.Ctx, on, service.ReadAmounts{Path: path, Keys: keys})
	for _, key := range keys {
		if err != nil || !rowCheck.On(a.World, rowMeaning{key, path, got[key], model[key]}) {
			break
		}
	}
	return err
}
