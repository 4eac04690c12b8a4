package core

import (
	"strings"

	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/core/rowjson"
)

// This file describes the tables, indexes and totals that ListRows takes.

// TableDetails is what a search form needs to know about a table. A list of fields is nil for a type that is not shown as a struct.
type TableDetails struct {
	KeyFields []string       `json:"key_fields,omitempty"`
	RowFields []string       `json:"row_fields,omitempty"`
	Indexes   []IndexDetails `json:"indexes,omitempty"`
	Totals    []IndexDetails `json:"totals,omitempty"`
}

// IndexDetails is TableDetails for an index or totals.
type IndexDetails struct {
	Name      string   `json:"name"`
	KeyFields []string `json:"key_fields,omitempty"`
	Unique    bool     `json:"unique,omitempty"`
	Multi     bool     `json:"multi,omitempty"`
}

// DescribeTables returns the details of each of RowTables.
func DescribeTables(s *Service) map[string]TableDetails {
	all := make(map[string]TableDetails)
	for _, name := range RowTables(s) {
		all[name] = s.table(name).details(s)
	}
	return all
}

func (t *Table) details(s *Service) (details TableDetails) {
	if t.keyType == nil {
		return details
	}
	details.KeyFields, details.RowFields = rowjson.Names(rowjson.KeyFields(t.keyType)), rowjson.Names(rowjson.RowFields(t.rowType))
	for _, x := range t.listedIndexes(s) {
		one := IndexDetails{x.declaredName(), rowjson.Names(rowjson.KeyFields(x.keyType)), x.unique, x.kind == severalKeys}
		if x.kind == totals {
			details.Totals = append(details.Totals, one)
		} else {
			details.Indexes = append(details.Indexes, one)
		}
	}
	return details
}

// listedIndexes returns the indexes and totals that a service keeps of the table, sorted by name.
func (t *Table) listedIndexes(s *Service) (listed []*Index) {
	for _, x := range s.indexes {
		if x.table == t {
			listed = append(listed, x)
		}
	}
	sorting.Stable(listed, func(a, b *Index) int { return strings.Compare(a.Name, b.Name) })
	return listed
}

// declaredName returns the name that the program has given to the index: see totalsName.
func (x *Index) declaredName() string {
	if x.kind == totals {
		return strings.TrimSuffix(x.Name, totalsName(x.table, ""))
	}
	return x.Name
}

// FieldNames returns the names of the fields in the keys and rows of the lines of the listing, as in TableDetails.
func (l *Listing) FieldNames(s *Service) (key, row []string) {
	t, x, err := l.source(s)
	switch {
	case err != nil:
		return nil, nil
	case l.Totals != "":
		return rowjson.Names(rowjson.KeyFields(x.keyType)), nil
	}
	details := t.details(s)
	return details.KeyFields, details.RowFields
}

// source returns the table of the listing, and its index or totals, which may be nil.
func (l *Listing) source(s *Service) (*Table, *Index, error) {
	t := s.table(l.Table)
	// The rows of an indirect table are parts of others, and are not for display.
	if !s.HasTable(l.Table) || t.indirect != nil && l.Show == nil {
		return nil, nil, Errorf(CodeNotFound, "there is no table %.64q in service %s; its tables are %q", l.Table, s.name, RowTables(s))
	}
	switch {
	case l.Index == "" && l.Totals == "":
		return t, nil, nil
	case l.Index != "" && l.Totals != "":
		return nil, nil, Errorf(CodeInvalid, "a list takes an index or totals, not both")
	}
	wanted := l.Index + l.Totals
	var indexNames, totalsNames []string
	for _, x := range t.listedIndexes(s) {
		switch name := x.declaredName(); {
		case name == wanted && (x.kind == totals) == (l.Totals != ""):
			return t, x, nil
		case x.kind == totals:
			totalsNames = append(totalsNames, name)
		default:
			indexNames = append(indexNames, name)
		}
	}
	kind := "index"
	if l.Totals != "" {
		kind = "totals"
	}
	return nil, nil, Errorf(CodeNotFound, "table %q has no %s %.64q; its indexes are %q, and its totals are %q", t.name, kind, wanted, indexNames, totalsNames)
}
