package core

import (
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/values"
)

// A call may select one of the tables of package kv by a number: see acl.Databases. A service that has them all has each
// operation once for each number. Such a copy sets ApplyContext.Database. Other tables are the same in all databases.
//
// A call in another database than 0 has the number after its name wherever it is encoded: between processes, in a
// transaction, in a fingerprint and in the path of a URL.
//
//	PUT@3
//
// No operation can have such a name. So a release without databases refuses the call, and never runs it in database 0.

// operationKey names an operation in a database other than 0.
type operationKey struct {
	name     string
	database int
}

// findDatabases sets ServiceInfo.Databases. A program from before databases may use the name of one for its own table.
// It keeps that table, may move or drop it, and has only database 0 meanwhile.
func (s *Service) findDatabases() {
	found := 0
	for name, t := range s.tables {
		switch {
		case t.database == 0:
		case s.retired[name] != nil:
			delete(s.tables, name)
		default:
			found++
		}
	}
	s.info.Databases = found == acl.Databases-1
}

// named returns the operation with a name in a database, or nil.
func (s *Service) named(name string, database int) *Operation {
	if database == 0 {
		return s.byName[name]
	}
	if !s.info.Databases {
		return nil
	}
	return s.inDatabases()[operationKey{name, database}]
}

// Qualified returns the operation with a name from QualifiedName, or nil.
func (s *Service) Qualified(name string) *Operation { return s.named(SplitName(name)) }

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
		if o.info.WatchedTable != acl.KeyTable {
			return nil
		}
		table := o.service.tables[acl.KeyTableOf(database)]
		op.info.WatchedTable = table.name
		op.watch = &watchInfo{table: table, show: o.watch.show, needs: o.watch.needs}
		return &op
	}
	op.info.Container = true // o checks the rights
	op.run = func(h *Handle, list [][]byte) (values.Value, error) {
		defer func(outer int) { h.at.Database = outer }(h.at.Database)
		h.at.Database = database
		return o.Run(h, list)
	}
	return &op
}

// AfterDatabases is a key of the state after the keys of all databases. A watch of database 0 that ends there follows all.
const AfterDatabases = acl.KeyTable + "/"

// otherDatabases returns the keys in other databases that a step of the watch of a table follows, and that the user may read.
func (h *Handle) otherDatabases(watched string, step watchstep.Step) (keys acl.Ranges) {
	if !h.service.Info().Databases || watched != acl.KeyTable || string(step.End) != AfterDatabases {
		return nil
	}
	for database := 1; database < acl.Databases; database++ {
		if table := h.service.tables[acl.KeyTableOf(database)]; h.at.User == nil || h.at.User.MayReadDatabase(database) {
			keys = append(keys, h.readable(table, prefixRange(table.prefix))...)
		}
	}
	slices.SortFunc(keys, func(a, b acl.Range) int { return strings.Compare(a.Start, b.Start) })
	return keys
}

// SetDatabase makes it the table of a database.
func (t *Table) SetDatabase(number int) { t.database = number }

// NameSuffixMax bounds what QualifiedName adds to a name.
const NameSuffixMax = len("@-9223372036854775808")

// QualifiedName returns the name of an operation in a database.
func QualifiedName(name string, database int) string {
	if database == 0 {
		return name
	}
	return name + "@" + strconv.Itoa(database)
}

// SplitName is the inverse of QualifiedName. It returns a name without a valid number unchanged.
func SplitName(qualified string) (name string, database int) {
	name, number, found := strings.Cut(qualified, "@")
	if !found {
		return qualified, 0
	}
	database, err := strconv.Atoi(number)
	if err != nil || database < 1 || database >= acl.Databases || strconv.Itoa(database) != number {
		return qualified, 0
	}
	return name, database
}
