package core

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/shape"
)

// This file tells the tools of operators how tables and indexes are stored. Those tools are in package rowtool.

// Layout is how the rows under one name are stored, in one version of their table.
type Layout struct {
	// Prefix begins each key of the table in the state.
	Name, Prefix string
	Version      int
	// KeyType and RowType are nil if only the name is known.
	KeyType, RowType reflect.Type
	Key              codec.Key
	Row              codec.Row
	// Indirect and Record are as in a Row. Raw is true for the raw keys.
	Indirect, Record, BuiltIn, Raw bool
	// Retired is true for a table that is moved, renamed or dropped. MovesTo is then empty, or the table that gets its rows.
	Retired bool
	MovesTo string

	table *Table
}

// LayoutOf returns the layout of the rows under any name. It has no types if the service has no such table.
func LayoutOf(s *Service, name string) Layout {
	t, retired := s.storedTable(name)
	l := t.layout()
	if l.Retired = retired != nil; l.Retired && retired.chain.table != nil {
		l.MovesTo = retired.chain.table.name
	}
	return l
}

// UntypedLayout returns the layout of rows that keep their stored bytes.
func UntypedLayout(name string) Layout { return untypedTable(name).layout() }

func (t *Table) layout() Layout {
	return Layout{
		Name: t.name, Prefix: t.prefix, Version: t.version, KeyType: t.keyType, RowType: t.rowType, Key: t.key, Row: t.row,
		Indirect: t.indirect != nil, Record: t.hasTextRows(), BuiltIn: t.builtIn, Raw: t == rawTable, table: t,
	}
}

// AtVersion returns the layout of a version of the table, and reports whether the release declares it.
func (l *Layout) AtVersion(version int) (_ Layout, declared bool) {
	if t := l.table.atVersion(version); t != nil {
		return t.layout(), true
	}
	return Layout{}, false
}

// Shape returns the shape of a table that has types.
func (l *Layout) Shape() shape.Table { return l.table.shape() }

// KeyText returns a key of the state as JSON for people: see Table.keyText.
func (l *Layout) KeyText(stateKey []byte) string { return l.table.keyText(stateKey) }

// RowName names a row in a message.
func (l *Layout) RowName(stateKey []byte) string { return l.table.rowName(stateKey) }

// HasValidName reports whether a table can have the name.
func (l *Layout) HasValidName() bool { return l.Raw || checkName(l.Name) == nil }

// TableNames returns the sorted names of the tables of a service, and those of the tables that it retires.
func TableNames(s *Service) (current, retired []string) {
	return s.tableNames(), slices.Sorted(maps.Keys(s.retired))
}

// MayHaveTable reports whether the service can have rows under a name.
func (s *Service) MayHaveTable(name string) bool { return s.table(name) != nil }

// IndexLayout is how an index or totals are stored.
type IndexLayout struct {
	// Name is the name that the program has declared.
	Name                  string
	KeyType               reflect.Type
	Key                   codec.Key
	Unique, Multi, Totals bool

	index *Index
}

// Indexes returns the indexes and totals that a service keeps of the table, sorted by name.
func (l *Layout) Indexes(s *Service) (listed []IndexLayout) {
	for _, name := range slices.Sorted(maps.Keys(s.indexes)) {
		if x := s.indexes[name]; x.table == l.table {
			listed = append(listed, IndexLayout{x.declaredName(), x.keyType, x.key, x.unique, x.kind == severalKeys, x.kind == totals, x})
		}
	}
	return listed
}

// declaredName returns the name that the program has given to the index: see totalsName.
func (x *Index) declaredName() string {
	if x.kind == totals {
		return strings.TrimSuffix(x.Name, totalsName(x.table, ""))
	}
	return x.Name
}
