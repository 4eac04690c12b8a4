package sim_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/kv/redis"
)

// change is one step in the evolution of the service.
type change string

const (
	changeAdd     change = "add" // a new command, on another table
	changeRename  change = "rename"
	changeMove    change = "move"
	changeMigrate change = "migrate"
	changeReindex change = "reindex"
)

// releasePlan describes how a release differs from the previous release.
type releasePlan struct {
	Changes []change
	// Keeps means that it keeps the earlier declarations. Faulty means that its function panics for faultyKey.
	Keeps, Faulty bool
	// OldKey means that a Move can map keys back.
	OldKey bool
}

// release is one version of the service.
type release struct {
	releasePlan
	Number int
	// since is the oldest release for whose data this release has all declarations.
	since int
	// In this release, a row is stored under prefix+key with its amount plus offset, and is indexed by Group+indexShift.
	prefix             string
	offset, indexShift int64
	name               string
	version            int
	// newTable declares the table with its migrations. sources declare the moves that lead to it, oldest first.
	newTable func() ledgerTable
	sources  []relocation
	// added holds the new commands so far.
	added []addedCommand
	// broken is true until the operator corrects a faulty function.
	broken *atomic.Bool

	table   ledgerTable
	index   quorate.Index[int64, string, ledgerRow]
	service *quorate.Service
}

// relocation declares a Rename or Move to the newest version of a table, whose amounts have an offset. It also returns the old
// table and its offset.
type relocation func(to ledgerTable, offset int64) (quorate.Part, ledgerTable, int64)

// releaseOf returns the release that runs an operation.
func releaseOf(view *quorate.View) *release {
	return bridge.Extensions[*release](bridge.ServiceOf(view))[0]
}

// releasesMax is the number of releases after the first.
const releasesMax = 5

func drawReleases(r *rand.Rand) (plans []releasePlan) {
	for range releasesMax {
		one := releasePlan{Keeps: r.IntN(4) > 0, Faulty: r.IntN(6) == 0, OldKey: r.IntN(2) == 0}
		for _, c := range []change{changeAdd, pick(r, changeRename, changeRename, changeMove), changeMigrate, changeReindex} {
			if r.IntN(5) < 2 {
				one.Changes = append(one.Changes, c)
			}
		}
		plans = append(plans, one)
	}
	return plans
}

// newChain returns the first release, and one more for each plan. All have the parts of the features.
func newChain(plans []releasePlan, features []quorate.Part) []*release {
	first := &release{name: "ledger", version: 1}
	first.dropDeclarations()
	chain := []*release{first}
	for _, p := range plans {
		chain = append(chain, chain[len(chain)-1].next(p))
	}
	for _, r := range chain {
		r.define(features)
	}
	return chain
}

// next returns the release that follows.
func (r release) next(p releasePlan) *release {
	if !p.Keeps {
		r.dropDeclarations()
	}
	r.Number++
	r.releasePlan, r.broken = p, new(atomic.Bool)
	for _, c := range p.Changes {
		switch c {
		case changeAdd:
			r.added = addedCommands[:len(r.added)+1]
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

func (r *release) dropDeclarations() {
	name, version := r.name, r.version
	r.since, r.sources = r.Number, nil
	r.newTable = func() ledgerTable { return quorate.NewTable[string, ledgerRow](name).AtVersion(version) }
}

// migrationOffset is what each migration adds to ledgerRow.Stored.
const migrationOffset = 1_000_000

// faultyKey is the row for which a faulty function panics.
const faultyKey = "fixed/3"

// convert is the function of a Migrate or Move.
func (r *release) convert(key string, row ledgerRow, add int64) ledgerRow {
	if r.broken.Load() && strings.HasSuffix(key, faultyKey) && !row.Repaired {
		panic("a mistake in a migration")
	}
	row.Stored += add
	return row
}

func (r *release) migrate() {
	old := r.newTable
	r.newTable = func() ledgerTable {
		return quorate.Migrate(old(), func(key string, row ledgerRow) ledgerRow { return r.convert(key, row, migrationOffset) })
	}
	r.version++
	r.offset += migrationOffset
}

// relocate gives the table a new name and, for a move, new keys.
func (r *release) relocate(c change) {
	old, oldOffset, name := r.newTable, r.offset, fmt.Sprint("ledger", r.Number)
	r.name, r.version = name, 1
	r.newTable = func() ledgerTable { return quorate.NewTable[string, ledgerRow](name) }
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
		return quorate.Move(from, to, func(key string, row ledgerRow) (string, ledgerRow) {
			return "+" + key, r.convert(key, row, offset-oldOffset)
		}, oldKey), from, oldOffset
	})
}

// define builds the service of the release, with the parts of all features.
func (r *release) define(features []quorate.Part) {
	r.table = r.newTable()
	r.index = quorate.NewIndex(r.table, fmt.Sprint(r.name, ".group", r.indexShift), func(_ string, row ledgerRow) (int64, bool) {
		return row.Group + r.indexShift, true
	})
	parts := []quorate.Part{r.table, r.index, service, redis.Service}
	table, offset := r.table, r.offset
	for _, declare := range slices.Backward(r.sources) {
		var part quorate.Part
		part, table, offset = declare(table, offset)
		parts = append(parts, part)
	}
	for _, added := range r.added {
		parts = append(parts, added.operation)
	}
	parts = append(parts, features...)
	parts = append(parts, bridge.Extend(engine.Extension{Name: "release", Value: r}))
	r.service = quorate.Define(service.Name(), parts...)
}

// addedCommand is a command that a release adds.
type addedCommand struct {
	operation quorate.Operation
	command   quorate.Command[bool]
}

// touch writes a row of a table that no release changes. T only makes it a distinct type for each release.
type touch[T any] struct{}

func (touch[T]) Apply(tx *quorate.Tx) (bool, error) { return writeProbe{}.Apply(tx) }

func newAddedCommand[T any](name string) addedCommand {
	return addedCommand{quorate.Write[touch[T]](name, ""), touch[T]{}}
}

var addedCommands = [releasesMax]addedCommand{
	newAddedCommand[int]("SIM.NEW1"), newAddedCommand[int8]("SIM.NEW2"), newAddedCommand[int16]("SIM.NEW3"),
	newAddedCommand[int32]("SIM.NEW4"), newAddedCommand[int64]("SIM.NEW5"),
}
