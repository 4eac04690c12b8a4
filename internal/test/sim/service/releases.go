package service

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/kv/redis"
)

// Change is one step in the evolution of the service.
type Change string

const (
	changeAdd     Change = "add" // a new command, on another table
	changeRename  Change = "rename"
	changeMove    Change = "move"
	changeMigrate Change = "migrate"
	changeReindex Change = "reindex"
)

// ReleasePlan describes how a release differs from the previous release.
type ReleasePlan struct {
	Changes []Change
	// Keeps means that it keeps the earlier declarations. Faulty means that its function panics for faultyKey.
	Keeps, Faulty bool
	// OldKey means that a Move can map keys back.
	OldKey bool
}

// Release is one version of the service.
type Release struct {
	ReleasePlan
	Number int
	// Since is the oldest release for whose data this release has all declarations.
	Since int
	// In this release, a row is stored under prefix+key with its amount plus offset, and is indexed by Group+indexShift.
	prefix             string
	offset, indexShift int64
	name               string
	version            int
	// newTable declares the table with its migrations. sources declare the moves that lead to it, oldest first.
	newTable func() ledgerTable
	sources  []relocation
	// Added holds the new commands so far.
	Added []AddedCommand
	// Broken is true until the operator corrects a faulty function.
	Broken *atomic.Bool

	Table ledgerTable
	Index quorate.Index[int64, string, LedgerRow]
	// ByDigit and Sums are derived from Table too, with the functions LedgerDigits and LedgerSum.
	ByDigit quorate.Index[int64, string, LedgerRow]
	Sums    quorate.Totals[int64]
	Crates  Crates
	Alarms  quorate.Table[string, Alarm]
	// RingsLeft has the next two rings of each alarm in group 0, the two after those in group 1, and so on. It needs HasRules.
	RingsLeft quorate.Totals[int64]
	Service   *quorate.Service
}

// relocation declares a Rename or Move to the newest version of a table, whose amounts have an offset. It also returns the old
// table and its offset.
type relocation func(to ledgerTable, offset int64) (quorate.Part, ledgerTable, int64)

// ReleaseOf returns the release that runs an operation.
func ReleaseOf(view *quorate.View) *Release {
	return bridge.Extensions[*Release](bridge.ServiceOf(view))[0]
}

// ReleasesMax is the number of releases after the first.
const ReleasesMax = 5

// DrawReleases draws the changes of each release after the first.
func DrawReleases(r *rand.Rand) (plans []ReleasePlan) {
	for range ReleasesMax {
		one := ReleasePlan{Keeps: r.IntN(4) > 0, Faulty: r.IntN(6) == 0, OldKey: r.IntN(2) == 0}
		for _, c := range []Change{changeAdd, draw.Pick(r, changeRename, changeRename, changeMove), changeMigrate, changeReindex} {
			if r.IntN(5) < 2 {
				one.Changes = append(one.Changes, c)
			}
		}
		plans = append(plans, one)
	}
	return plans
}

// NewChain returns the first release, and one more for each plan. All have the parts of the features.
func NewChain(plans []ReleasePlan, features []quorate.Part) []*Release {
	first := &Release{name: "ledger", version: 1}
	first.dropDeclarations()
	chain := []*Release{first}
	for _, p := range plans {
		chain = append(chain, chain[len(chain)-1].next(p))
	}
	for _, r := range chain {
		r.define(features)
	}
	return chain
}

// next returns the release that follows.
func (r Release) next(p ReleasePlan) *Release {
	if !p.Keeps {
		r.dropDeclarations()
	}
	r.Number++
	r.ReleasePlan, r.Broken = p, new(atomic.Bool)
	for _, c := range p.Changes {
		switch c {
		case changeAdd:
			r.Added = addedCommands[:len(r.Added)+1]
		case changeRename, changeMove:
			r.relocate(c)
		case changeMigrate:
			r.migrate()
		case changeReindex:
			r.indexShift++
		}
	}
	return &r
}

func (r *Release) dropDeclarations() {
	name, version := r.name, r.version
	r.Since, r.sources = r.Number, nil
	r.newTable = func() ledgerTable { return quorate.NewTable[string, LedgerRow](name).AtVersion(version) }
}

// migrationOffset is what each migration adds to LedgerRow.Stored.
const migrationOffset = 1_000_000

// faultyKey is the row for which a faulty function panics.
const faultyKey = "fixed/3"

// convert is the function of a Migrate or Move.
func (r *Release) convert(key string, row LedgerRow, add int64) LedgerRow {
	if r.Broken.Load() && strings.HasSuffix(key, faultyKey) && !row.Repaired {
		panic("a mistake in a migration")
	}
	row.Stored += add
	return row
}

func (r *Release) migrate() {
	old := r.newTable
	r.newTable = func() ledgerTable {
		return quorate.Migrate(old(), func(key string, row LedgerRow) LedgerRow { return r.convert(key, row, migrationOffset) })
	}
	r.version++
	r.offset += migrationOffset
}

// relocate gives the table a new name and, for a move, new keys.
func (r *Release) relocate(c Change) {
	old, oldOffset, name := r.newTable, r.offset, fmt.Sprint("ledger", r.Number)
	r.name, r.version = name, 1
	r.newTable = func() ledgerTable { return quorate.NewTable[string, LedgerRow](name) }
	if c == changeRename {
		r.sources = append(slices.Clip(r.sources), func(to ledgerTable, _ int64) (quorate.Part, ledgerTable, int64) {
			from := old()
			return quorate.Rename(from, to), from, oldOffset
		})
		return
	}
	var oldKey func(string) (string, bool)
	if r.OldKey {
		oldKey = func(key string) (string, bool) { return strings.CutPrefix(key, "+") }
	}
	r.prefix += "+"
	r.sources = append(slices.Clip(r.sources), func(to ledgerTable, offset int64) (quorate.Part, ledgerTable, int64) {
		from := old()
		return quorate.Move(from, to, func(key string, row LedgerRow) (string, LedgerRow) {
			return "+" + key, r.convert(key, row, offset-oldOffset)
		}, oldKey), from, oldOffset
	})
}

// define builds the service of the release, with the parts of all features.
func (r *Release) define(features []quorate.Part) {
	r.Table = r.newTable()
	r.Index = quorate.NewIndex(r.Table, fmt.Sprint(r.name, ".group", r.indexShift), func(_ string, row LedgerRow) (int64, bool) {
		return row.Group + r.indexShift, true
	})
	r.ByDigit = quorate.NewMultiIndex(r.Table, r.name+".digits", func(_ string, row LedgerRow) []int64 { return LedgerDigits(row) })
	r.Sums = quorate.NewTotals(r.Table, r.name+".sums", func(_ string, row LedgerRow) (int64, int64, bool) { return LedgerSum(row) })
	var parts []quorate.Part
	r.Crates, parts = declareCrates(r.Number)
	parts = append(parts, r.Table, r.Index, r.ByDigit, r.Sums, Hosts, HostLabels, Newer, redis.Service)
	if r.HasBackfills() {
		parts = append(parts, FillLabels, PruneLabels)
	}
	table, offset := r.Table, r.offset
	for _, declare := range slices.Backward(r.sources) {
		var part quorate.Part
		part, table, offset = declare(table, offset)
		parts = append(parts, part)
	}
	for _, added := range r.Added {
		parts = append(parts, added.operation)
	}
	parts = slices.Concat(parts, r.scoreParts(), r.ruleParts(), features)
	parts = append(parts, bridge.Extend(core.Extension{Name: "release", Value: r}))
	r.Service = quorate.Define(Newer.Name(), parts...)
}

// AddedCommand is a command that a release adds.
type AddedCommand struct {
	operation quorate.Operation
	Command   quorate.Command[bool]
}

// touch writes a row of a table that no release changes. T only makes it a distinct type for each release.
type touch[T any] struct{}

func (touch[T]) Apply(tx *quorate.Tx) (bool, error) { return WriteProbe{}.Apply(tx) }

func newAddedCommand[T any](name string) AddedCommand {
	return AddedCommand{quorate.Write[touch[T]](name, ""), touch[T]{}}
}

var addedCommands = [ReleasesMax]AddedCommand{
	newAddedCommand[int]("SIM.NEW1"), newAddedCommand[int8]("SIM.NEW2"), newAddedCommand[int16]("SIM.NEW3"),
	newAddedCommand[int32]("SIM.NEW4"), newAddedCommand[int64]("SIM.NEW5"),
}
