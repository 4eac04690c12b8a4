package core

import (
	"maps"
	"slices"
	"sync"
)

// A service that lists no tables may use any. Its operations
// need no list. Exports, imports and rights name tables, and find them in this catalog of all that
// the process has made.
var catalog struct {
	sync.Mutex
	byName map[string][]*Table // one table for each pair of key type and row type
	listed map[*Table]bool     // those in byName that some service lists
}

// catalogMax bounds the names in the catalog: a command can make tables with names from its
// arguments. The rows of the other tables are exported as stored bytes.
const catalogMax = 4096

func addToCatalog(t *Table) {
	catalog.Lock()
	defer catalog.Unlock()
	if catalog.byName == nil {
		catalog.byName, catalog.listed = make(map[string][]*Table), make(map[*Table]bool)
	}
	known := catalog.byName[t.name]
	isAlike := func(other *Table) bool { return other.keyType == t.keyType && other.rowType == t.rowType }
	switch i := slices.IndexFunc(known, isAlike); {
	case i >= 0 && catalog.listed[known[i]]: // the new one may stay unlisted
		delete(catalog.listed, known[i])
		known[i] = t
	case i < 0 && (known != nil || len(catalog.byName) < catalogMax):
		catalog.byName[t.name] = append(known, t)
	}
}

func markListed(t *Table) {
	catalog.Lock()
	defer catalog.Unlock()
	if slices.Contains(catalog.byName[t.name], t) {
		catalog.listed[t] = true
	}
}

// fromCatalog returns the tables with a name that no service lists, and those that one does.
func fromCatalog(name string) (unlisted, listed []*Table) {
	catalog.Lock()
	defer catalog.Unlock()
	for _, t := range catalog.byName[name] {
		if catalog.listed[t] {
			listed = append(listed, t)
		} else {
			unlisted = append(unlisted, t)
		}
	}
	return unlisted, listed
}

// listsTables reports whether the service has only the tables that it lists.
func (s *Service) listsTables() bool { return len(s.tables) > 0 }

// HasTable reports whether a table is known to belong to the service. A service without a list has
// those that no other service lists.
func (s *Service) HasTable(name string) bool {
	if s.listsTables() {
		return s.tables[name] != nil
	}
	unlisted, _ := fromCatalog(name)
	return len(unlisted) > 0
}

// tableNames returns the sorted names for which HasTable is true.
func (s *Service) tableNames() []string {
	if s.listsTables() {
		return slices.Sorted(maps.Keys(s.tables))
	}
	catalog.Lock()
	names := slices.Sorted(maps.Keys(catalog.byName))
	catalog.Unlock()
	return slices.DeleteFunc(names, func(name string) bool { return !s.HasTable(name) })
}

// table returns the table that converts the rows under a name, or nil if the service cannot have
// such rows. If the types are unknown or ambiguous, the rows keep their stored bytes.
func (s *Service) table(name string) *Table {
	switch {
	case name == rawTable.name:
		return rawTable
	case s.listsTables():
		return s.tables[name]
	case checkName(name) != nil:
		return nil
	}
	candidates, listed := fromCatalog(name)
	if len(candidates) == 0 {
		candidates = listed
	}
	if len(candidates) == 1 {
		return candidates[0]
	}
	return untypedTable(name)
}

// storedTable returns the table that converts the rows under a name, and the declaration that retires it, if any.
// The rows of a table that the service does not have keep their stored bytes. The table is never nil, even
// for a name that no table can have, so that any key of the state can be printed.
func (s *Service) storedTable(name string) (*Table, *route) {
	if m := s.retired[name]; m != nil {
		return m.from, m
	}
	if t := s.table(name); t != nil {
		return t, nil
	}
	return untypedTable(name), nil
}

// ListedTable returns the table with a name that the service lists, or nil.
func (s *Service) ListedTable(name string) *Table { return s.tables[name] }

// RowTables returns the names of the tables that have rows of their own: see SetIndirect.
func RowTables(s *Service) []string {
	names := []string{}
	for _, name := range s.tableNames() {
		if s.table(name).indirect == nil {
			names = append(names, name)
		}
	}
	return names
}
