package quorate

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/args"
)

// A service that includes package kv has each operation once for each database. Such a copy sets
// engine.ApplyContext.Database, by which package kv selects its table. Other tables are the same in all databases.

// operationKey names an operation in a database other than 0.
type operationKey struct {
	name     string
	database int
}

// findDatabases sets hasDatabases. A program from before databases may use a name such as kv.1 for its own table.
// It keeps that table, may move or drop it, and has only database 0 meanwhile.
func (s *Service) findDatabases() {
	found := 0
	for name, t := range s.tables {
		switch {
		case !t.database:
		case s.retired[name] != nil:
			delete(s.tables, name)
		default:
			found++
		}
	}
	s.hasDatabases = found == acl.Databases-1
}

// named returns the operation with a name in a database, or nil.
func (s *Service) named(name string, database int) *Operation {
	if database == 0 {
		return s.byName[name]
	}
	if !s.hasDatabases {
		return nil
	}
	return s.inDatabases()[operationKey{name, database}]
}

// qualified returns the operation with a name from engine.QualifiedName, or nil.
func (s *Service) qualified(name string) *Operation { return s.named(engine.SplitName(name)) }

// copyForDatabases returns the operations of all databases but 0.
func (s *Service) copyForDatabases() map[operationKey]*Operation {
	all := make(map[operationKey]*Operation)
	for i := range s.operations {
		for database := 1; database < acl.Databases; database++ {
			if op := s.operations[i].in(database); op != nil {
				all[operationKey{op.name, database}] = op
			}
		}
	}
	return all
}

// in returns the operation in a database. It is nil for the watch of a table that is in no database.
func (o *Operation) in(database int) *Operation {
	op := *o
	op.database = database
	if o.watch != nil {
		if o.watchedTable() != acl.KeyTable {
			return nil
		}
		table := o.service.tables[acl.KeyTableOf(database)]
		op.watch = &watchInfo{table: table, typed: table.json.(keyTable).typed(), show: o.watch.show, needs: o.watch.needs}
		return &op
	}
	op.container = true // o checks the rights
	op.apply = func(tx *Tx, list [][]byte) (Value, error) {
		return tx.inDatabase(database, func() (Value, error) { return o.runCommand(tx, list) })
	}
	op.read = func(view *View, list [][]byte) (Value, error) {
		return view.inDatabase(database, func() (Value, error) { return o.runQuery(view, list) })
	}
	return &op
}

// inDatabase runs fn in a database other than 0.
func (v *View) inDatabase(database int, fn func() (Value, error)) (Value, error) {
	if v.at.Level == level.First {
		return Value{}, Errorf(CodeFailed, "%s", engine.DatabasesNeedLevel)
	}
	defer func(outer int) { v.at.Database = outer }(v.at.Database)
	v.at.Database = database
	return fn()
}

// inTxn returns a call as a part of another one.
func inTxn(c Call) args.Call {
	return args.Call{Name: engine.QualifiedName(c.Name, c.raw.Database), Args: c.raw.Args}
}

// keyTable is the table of a database, without its types.
type keyTable interface {
	typed() jsonWatcher
	watchAll(ctx context.Context, on Executor, after uint64) iter.Seq2[engine.Page, error]
}

// markDatabase implements engine.Hooks.MarkDatabase.
func (t Table[K, V]) markDatabase() { t.impl.database = true }

func (t *table[K, V]) typed() jsonWatcher { return Table[K, V]{t} }

// watchDatabases implements engine.Hooks.WatchDatabases.
func watchDatabases(ctx context.Context, table any, on Executor, after uint64) iter.Seq2[engine.Page, error] {
	return table.(*tableInfo).json.(keyTable).watchAll(ctx, on, after)
}

// afterDatabases is a key of the state after those of all databases. A watch of database 0 that ends there follows all.
const afterDatabases = acl.KeyTable + "/"

func (t *table[K, V]) watchAll(ctx context.Context, on Executor, after uint64) iter.Seq2[engine.Page, error] {
	w, err := Table[K, V]{t}.watcher(ctx, on, after, nil)
	if err != nil {
		return func(yield func(engine.Page, error) bool) { yield(engine.Page{}, err) }
	}
	w.step.End = []byte(afterDatabases)
	return w.pages(ctx)
}

// otherDatabases returns the keys of all databases but 0 that the user of the view may read.
func (v *View) otherDatabases() (keys acl.Ranges) {
	for database := 1; database < acl.Databases && v.service.hasDatabases; database++ {
		if user := v.at.User; user == nil || user.MayReadDatabase(database) {
			table := v.service.tables[acl.KeyTableOf(database)]
			keys = append(keys, v.readable(table, prefixRange(table.prefix))...)
		}
	}
	slices.SortFunc(keys, func(a, b acl.Range) int { return strings.Compare(a.Start, b.Start) })
	return keys
}
