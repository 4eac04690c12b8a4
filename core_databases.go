package quorate

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/types/args"
)

// A call may select one of several tables by a number: see engine.Databases. A service that has them all has each operation once
// for each number. Such a copy sets engine.ApplyContext.Database. Other tables are the same in all databases.

// operationKey names an operation in a database other than 0.
type operationKey struct {
	name     string
	database int
}

// findDatabases sets ServiceInfo.Databases. A program from before databases may use the name of one for its own table.
// It keeps that table, may move or drop it, and has only database 0 meanwhile.
func (s *Service) findDatabases() {
	var all engine.Databases
	found := 0
	for name, t := range s.tables {
		switch {
		case t.database == 0:
		case s.retired[name] != nil:
			delete(s.tables, name)
		default:
			all = t.databases
			found++
		}
	}
	if all != nil && found == len(all.Tables())-1 {
		s.info.Databases = all
	}
}

// named returns the operation with a name in a database, or nil.
func (s *Service) named(name string, database int) *Operation {
	if database == 0 {
		return s.byName[name]
	}
	if s.info.Databases == nil {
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
		for database := 1; database < len(s.info.Databases.Tables()); database++ {
			if op := s.operations[i].in(database); op != nil {
				all[operationKey{op.name, database}] = op
			}
		}
	}
	return all
}

// in returns the operation in a database. It is nil for the watch of a table that is in no database.
func (o *Operation) in(database int) *Operation {
	op, all := *o, o.service.info.Databases
	op.database = database
	if o.watch != nil {
		if o.info.WatchedTable != all.Tables()[0] {
			return nil
		}
		table := o.service.tables[all.Tables()[database]]
		op.info.WatchedTable = table.name
		op.watch = &watchInfo{table: table, show: o.watch.show, needs: o.watch.needs}
		return &op
	}
	op.info.Container = true // o checks the rights
	op.apply = func(tx *Tx, list [][]byte) (Value, error) {
		return tx.inDatabase(all, database, func() (Value, error) { return o.runCommand(tx, list) })
	}
	op.read = func(view *View, list [][]byte) (Value, error) {
		return view.inDatabase(all, database, func() (Value, error) { return o.runQuery(view, list) })
	}
	return &op
}

// inDatabase runs fn in a database other than 0.
func (v *View) inDatabase(all engine.Databases, database int, fn func() (Value, error)) (Value, error) {
	if err := all.Check(v.at.Level); err != nil {
		return Value{}, err
	}
	defer func(outer int) { v.at.Database = outer }(v.at.Database)
	v.at.Database = database
	return fn()
}

// inTxn returns a call as a part of another one.
func inTxn(c Call) args.Call {
	return args.Call{Name: engine.QualifiedName(c.Name, c.raw.Database), Args: c.raw.Args}
}

// otherDatabases returns the keys in other databases that a step of the watch of a table follows, and that the user may read.
func (v *View) otherDatabases(watched string, step engine.Step) (keys acl.Ranges) {
	all := v.service.describe().Databases
	if all == nil {
		return nil
	}
	for _, name := range all.Followed(watched, step, v.at.User) {
		table := v.service.tables[name]
		keys = append(keys, v.readable(table, prefixRange(table.prefix))...)
	}
	slices.SortFunc(keys, func(a, b acl.Range) int { return strings.Compare(a.Start, b.Start) })
	return keys
}
