package node_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
)

// chainRow records each function that has converted it.
type chainRow struct {
	ID    int
	Trail string
}

type chainTable = quorate.Table[string, chainRow]

// chainStep is one declaration in the history of a table.
type chainStep struct {
	Kind string // "rename", "move" or "migrate"
	// Drops is the id of the row that the function drops, or -1.
	Drops int
	// OldKey gives a Move its second function. ToNewest passes a Rename the newest version of its target.
	OldKey, ToNewest bool
}

// chainRelease declares the steps from Since up to End. The function of the step Faulty, if any, fails for row 0.
type chainRelease struct {
	Since, End, Faulty int
	Formerly           bool

	table   chainTable
	index   quorate.Index[int, string, chainRow]
	service *quorate.Service
}

// chainIDs is the number of row ids. Row 0 always exists.
const chainIDs = 12

func drawChain(r *rand.Rand) (steps []chainStep, releases []chainRelease) {
	releases = []chainRelease{{Faulty: -1}}
	for range 2 + r.IntN(4) {
		since := releases[len(releases)-1].Since
		if r.IntN(3) == 0 {
			since += r.IntN(len(steps) - since + 1)
		}
		for range 1 + r.IntN(2) {
			step := chainStep{Kind: []string{"rename", "move", "migrate"}[r.IntN(3)], Drops: -1, OldKey: r.IntN(3) > 0, ToNewest: r.IntN(2) == 0}
			if step.Kind != "rename" && r.IntN(3) == 0 {
				step.Drops = 1 + r.IntN(chainIDs-1)
			}
			steps = append(steps, step)
		}
		releases = append(releases, chainRelease{Since: since, End: len(steps), Faulty: -1, Formerly: r.IntN(2) == 0})
	}
	return steps, releases
}

// define returns the release with its service.
func (r chainRelease) define(steps []chainStep) chainRelease {
	tables := map[int]chainTable{r.Since: r.firstTable(steps)} // before each step
	for i := r.Since; i < r.End; i++ {
		if steps[i].Kind == "migrate" {
			tables[i+1] = quorate.TryMigrate(tables[i], func(_ string, row chainRow) (chainRow, error) { return r.convert(steps, i, row) })
		} else {
			tables[i+1] = quorate.NewTable[string, chainRow](fmt.Sprint("t", i+1))
		}
	}
	index := "group"
	for i, step := range steps[:r.End] {
		if step.Drops >= 0 {
			index = fmt.Sprint("group", i)
		}
	}
	r.table = tables[r.End]
	r.index = quorate.NewIndex(r.table, index, func(_ string, row chainRow) (int, bool) { return row.ID % 3, true })
	parts := []quorate.Part{lease.Service, r.index}
	for i := r.Since; i < r.End; i++ {
		if steps[i].Kind != "migrate" {
			parts = append(parts, r.relocation(steps, i, tables))
		}
	}
	r.service = quorate.Define("chain", parts...)
	return r
}

// firstTable declares the table that the steps before Since have left.
func (r chainRelease) firstTable(steps []chainStep) chainTable {
	name, version := "t0", 1
	var former []string
	for i, step := range steps[:r.Since] {
		version++
		if step.Kind != "migrate" {
			former = append(former, name)
			name, version = fmt.Sprint("t", i+1), 1
		}
	}
	if !r.Formerly {
		former = nil
	}
	return quorate.NewTable[string, chainRow](name).AtVersion(version).Formerly(former...)
}

func (r chainRelease) relocation(steps []chainStep, i int, tables map[int]chainTable) quorate.Part {
	if to := i + 1; steps[i].Kind == "rename" {
		for steps[i].ToNewest && to < r.End && steps[to].Kind == "migrate" {
			to++
		}
		return quorate.Rename(tables[i], tables[to])
	}
	var oldKey func(string) (string, bool)
	if steps[i].OldKey {
		oldKey = func(key string) (string, bool) { return strings.CutPrefix(key, "+") }
	}
	return quorate.TryMove(tables[i], tables[i+1], func(key string, row chainRow) (string, chainRow, error) {
		row, err := r.convert(steps, i, row)
		return "+" + key, row, err
	}, oldKey)
}

func (r chainRelease) convert(steps []chainStep, i int, row chainRow) (chainRow, error) {
	time.Sleep(2 * time.Millisecond) // so that a migration has several steps
	switch {
	case i == r.Faulty && row.ID == 0 && i%2 == 0:
		panic("a mistake")
	case i == r.Faulty && row.ID == 0:
		return row, errors.New("a mistake")
	case row.ID == steps[i].Drops:
		return row, quorate.ErrDropRow
	}
	return chainRow{row.ID, fmt.Sprint(row.Trail, ">", i)}, nil
}
