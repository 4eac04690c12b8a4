package rowtool

import (
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool/rowjson"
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
func DescribeTables(s *core.Service) map[string]TableDetails {
	all := make(map[string]TableDetails)
	for _, name := range core.RowTables(s) {
		all[name] = tableOf(s, name).details(s)
	}
	return all
}

func (t *table) details(s *core.Service) (details TableDetails) {
	if t.KeyType == nil {
		return details
	}
	details.KeyFields, details.RowFields = rowjson.Names(rowjson.KeyFields(t.KeyType)), rowjson.Names(rowjson.RowFields(t.RowType))
	for _, x := range t.Indexes(s) {
		one := IndexDetails{x.Name, rowjson.Names(rowjson.KeyFields(x.KeyType)), x.Unique, x.Multi}
		if x.Totals {
			details.Totals = append(details.Totals, one)
		} else {
			details.Indexes = append(details.Indexes, one)
		}
	}
	return details
}

// FieldNames returns the names of the fields in the keys and rows of the lines of the listing, as in TableDetails.
func (l *Listing) FieldNames(s *core.Service) (key, row []string) {
	t, x, err := l.source(s)
	switch {
	case err != nil:
		return nil, nil
	case l.Totals != "":
		return rowjson.Names(rowjson.KeyFields(x.KeyType)), nil
	}
	details := t.details(s)
	return details.KeyFields, details.RowFields
}

// source returns the table of the listing, and its index or totals, which may be nil.
func (l *Listing) source(s *core.Service) (*table, *core.IndexLayout, error) {
	t := tableOf(s, l.Table)
	// The rows of an indirect table are parts of others, and are not for display.
	if !s.HasTable(l.Table) || t.Indirect && (l.Show == nil || l.Visible) {
		return nil, nil, core.Errorf(core.CodeNotFound, "there is no table %.64q in service %s; its tables are %q", l.Table, s.Name(), core.RowTables(s))
	}
	switch {
	case l.Index == "" && l.Totals == "":
		return t, nil, nil
	case l.Index != "" && l.Totals != "":
		return nil, nil, core.Errorf(core.CodeInvalid, "a list takes an index or totals, not both")
	}
	wanted := l.Index + l.Totals
	var indexNames, totalsNames []string
	for _, x := range t.Indexes(s) {
		switch name := x.Name; {
		case name == wanted && x.Totals == (l.Totals != ""):
			return t, &x, nil
		case x.Totals:
			totalsNames = append(totalsNames, name)
		default:
			indexNames = append(indexNames, name)
		}
	}
	kind := "index"
	if l.Totals != "" {
		kind = "totals"
	}
	return nil, nil, core.Errorf(core.CodeNotFound, "table %q has no %s %.64q; its indexes are %q, and its totals are %q", t.Name, kind, wanted, indexNames, totalsNames)
}
