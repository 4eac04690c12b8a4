package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/shape"
)

// A backfill derives a new form of data from an old form. If a later release writes only the new form and is rolled back, the
// backfill would replace those writes by what it derives from the outdated old form. The record of a backfill has the evidence
// for that, and outlives the releases that declare the backfill:
//
//	00 "sh/b" table 00 name  ->  Backfill as JSON
const backfillPrefix = Prefix + "b"

// Backfill is the record of a backfill. Its lists have the sorted names of tables.
type Backfill struct {
	index.ID `json:"-"`
	// Called is true once the function was called for a row. Used has the tables that it has read or written, and Written those
	// that it has written, apart from the built-in tables, in which any command may write.
	Called  bool     `json:"called,omitempty"`
	Used    []string `json:"used,omitempty"`
	Written []string `json:"written,omitempty"`
	// Ahead has the tables that a transaction of a release without the backfill has written without its source.
	Ahead []string `json:"ahead,omitempty"`
}

func backfillKey(id index.ID) []byte { return []byte(backfillPrefix + id.Name) }

// LoadBackfill returns the record of a backfill, which is empty if the state has none.
func LoadBackfill(state index.Reader, id index.ID) Backfill {
	stored, _ := state.Get(backfillKey(id))
	return decodeBackfill(id, stored)
}

func decodeBackfill(id index.ID, stored []byte) (b Backfill) {
	if json.Unmarshal(stored, &b) != nil {
		b = Backfill{}
	}
	b.ID = id
	return b
}

// Store stores the record, and reports whether that has changed the state.
func (b Backfill) Store(state index.State) bool {
	return store(state, string(backfillKey(b.ID)), encode(b))
}

// name returns the name of the backfill.
func (b Backfill) name() string {
	name, _ := b.ID.Backfill()
	return name
}

// Uses reports whether the result of the backfill may depend on a table.
func (b Backfill) Uses(table string) bool {
	return !b.Called || table == b.VisitedTable() || slices.Contains(b.Used, table)
}

// derivesFrom reports whether the backfill visits a table, or reads it without writing it.
func (b Backfill) derivesFrom(table string) bool {
	return table == b.VisitedTable() || slices.Contains(b.Used, table) && !slices.Contains(b.Written, table)
}

// Add returns a sorted list with some further names. It does not modify the list.
func Add(list []string, names ...string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(list, names))))
}

// Backfills is the records of several backfills.
type Backfills []Backfill

// LoadBackfills returns the records of all backfills whose table still exists.
func LoadBackfills(state index.Reader) (all Backfills) {
	for key, stored := range state.Scan([]byte(backfillPrefix), prefixEnd(backfillPrefix)) {
		b := decodeBackfill(index.ID{Name: string(bytes.TrimPrefix(key, []byte(backfillPrefix)))}, stored)
		if stage, _ := StageOf(state, TableKey(b.VisitedTable())); stage < Retiring {
			all = append(all, b)
		}
	}
	return all
}

// BackfillsOf returns the records of some backfills.
func BackfillsOf(state index.Reader, ids []index.ID) (all Backfills) {
	for _, id := range ids {
		all = append(all, LoadBackfill(state, id))
	}
	return all
}

// MayGetAhead reports whether any transaction could add a table to Ahead.
func (b Backfill) MayGetAhead() bool {
	return !b.Called || slices.ContainsFunc(b.Used, b.mayAdd)
}

// aheadMax bounds Backfill.Ahead for a service that makes tables inside its operations.
const aheadMax = 256

func (b Backfill) mayAdd(table string) bool {
	return table != b.VisitedTable() && b.Uses(table) && !slices.Contains(b.Ahead, table) && len(b.Ahead) < aheadMax
}

// NewlyAhead returns the tables that a transaction adds to b.Ahead by writing some tables, if its release lacks the backfill.
func (all Backfills) NewlyAhead(b Backfill, written []string) (ahead []string) {
	// A backfill that prunes a new table derives from the old table, which another backfill visits. Any other table that a function
	// reads is only looked up, and a write to it does not update the old form.
	isSource := func(table string) bool {
		return b.derivesFrom(table) && slices.ContainsFunc(all, func(other Backfill) bool { return other.VisitedTable() == table })
	}
	if slices.ContainsFunc(written, isSource) {
		return nil
	}
	for _, table := range written {
		if b.mayAdd(table) {
			ahead = append(ahead, table)
		}
	}
	return ahead
}

// Predated returns the sorted tables of which a release lacks a recorded field. A backfill may fill that field, but the writes of
// such a release are no newer form of it, and never put the table ahead.
func Predated(recorded, release *shape.Schema) (tables []string) {
	for name, own := range sorted(release.Tables) {
		stored := recorded.Tables[name]
		isSameVersion := own.Row != nil && stored.Row != nil && own.Version == stored.Version
		if isSameVersion && shape.Covers(stored.Row, own.Row) && !shape.Covers(own.Row, stored.Row) {
			tables = append(tables, name)
		}
	}
	return tables
}

// Overwrite returns an error if one of the backfills of a release would overwrite rows that are newer than their source.
func (all Backfills) Overwrite() error {
	for _, writer := range all {
		for _, b := range all {
			at := slices.IndexFunc(writer.Written, func(table string) bool { return slices.Contains(b.Ahead, table) })
			if at >= 0 && (writer.ID == b.ID || writer.VisitedTable() != b.VisitedTable() && writer.derivesFrom(b.VisitedTable())) {
				return fmt.Errorf("backfill %q would overwrite newer rows of table %q, which a release without it has written without table %q: "+
					"run a release without that backfill, or give backfill %q a new name if it may overwrite them",
					writer.name(), writer.Written[at], b.VisitedTable(), b.name())
			}
		}
	}
	return nil
}
