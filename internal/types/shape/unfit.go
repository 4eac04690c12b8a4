package shape

import (
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/types/gotype"
)

// A type is unfit if equal values of it would be different keys. No new table or index may have one. Only the state tells
// what is new, so this is decided when a node starts, and not by Define.
//
// Stored(v0.6.0): the releases up to that one have accepted such types, and their tables stay in use until they are migrated.

// unfitKey returns why a type of this program is unfit as the key of a table or an index, or nil.
func unfitKey(t *Type) error {
	if t == nil || t.source == nil {
		return nil
	}
	return gotype.CheckKey(t.source)
}

// Unfit returns why the key of a table in a release is unfit, or nil.
func (t Table) Unfit() error {
	if err := unfitKey(t.Key); err != nil {
		return fmt.Errorf("in its key, %w", err)
	}
	return nil
}

// Unfit returns why the key of an index in a release is unfit, or nil.
func (x Index) Unfit() error { return unfitKey(x.Key) }

// NewUnfit returns an error for each table and index of a release that would bring an unfit type into a state with this record.
// The errors are transient: the cluster of a state that is behind may have the table.
func (s *Schema) NewUnfit(release *Schema, contents Contents) (refusals []error) {
	hasUnfit := func(table string) bool { return s.hasUnfit(release, contents, table) }
	for _, name := range slices.Sorted(maps.Keys(release.Tables)) {
		own := release.Tables[name]
		if err := own.Unfit(); err != nil && !own.Retired && !slices.ContainsFunc(release.Chain(name), hasUnfit) {
			refusals = append(refusals, &transientError{fmt.Errorf("table %q: %w", name, err)})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(release.Indexes)) {
		own := release.Indexes[name]
		predatesRecords := s.Tables[own.Table].Row == nil && contents.Has(own.Table)
		if err := own.Unfit(); err != nil && s.Indexes[name].Table != own.Table && !predatesRecords {
			refusals = append(refusals, &transientError{fmt.Errorf("index %q of table %q: in its key, %w", name, own.Table, err)})
		}
	}
	return refusals
}

// hasUnfit reports whether a state with this record stores a table with an unfit type already. A record does not tell which types
// are unfit, but the key of a table never changes, so this looks at the release's key.
func (s *Schema) hasUnfit(release *Schema, contents Contents, table string) bool {
	stored, own := s.Tables[table], release.Tables[table]
	switch {
	case stored.Gone || own.Row == nil:
		return false
	case stored.Row == nil:
		return contents.Has(table)
	}
	return unfitKey(own.Key) != nil
}

// HasUncheckedDates reports whether a table of this program has a date that its record t has had before the values of dates were
// checked. See gotype.IsDate.
func (t Table) HasUncheckedDates(own Table) bool {
	return Merge(t.Key, own.Key).hasUncheckedDate() || Merge(t.Row, own.Row).hasUncheckedDate()
}

func (t *Type) hasUncheckedDate() bool {
	inField := func(f Field) bool { return f.Type.hasUncheckedDate() }
	return t != nil && (t.unchecked || t.Key.hasUncheckedDate() || t.Elem.hasUncheckedDate() || slices.ContainsFunc(t.Fields, inField))
}

// isDate is gotype.IsDate for a type of this program.
func (t *Type) isDate() bool { return t.source != nil && gotype.IsDate(t.source) }
