package shape

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Schema has the shapes of a service. It is either what a release declares, or the record of what a
// cluster has stored. It is immutable.
type Schema struct {
	Tables     map[string]Table     `json:"tables,omitempty"`
	Indexes    map[string]Index     `json:"indexes,omitempty"`
	Operations map[string]Operation `json:"operations,omitempty"`
	// Partial is true for a release that lists no tables, and so may use more than these.
	Partial bool `json:"-"`
}

// Table is the shape of a table. Key and Row are nil if only its name is known.
type Table struct {
	// Version counts from 1, and each quorate.Migrate adds one.
	Version int   `json:"version,omitempty"`
	Key     *Type `json:"key,omitempty"`
	Row     *Type `json:"row,omitempty"`
	// Older has the rows of the versions before Version, oldest first: those that a release can convert, or those
	// that a state may still hold.
	Older []*Type `json:"older,omitempty"`
	// Retired is true if the rows are to be moved to the table MovedTo, or deleted if that is "". In a record it
	// means that this has begun, and Gone that it has finished.
	Retired bool   `json:"retired,omitempty"`
	MovedTo string `json:"moved_to,omitempty"`
	Gone    bool   `json:"gone,omitempty"`

	// Only a release has the fields below. Formerly lists the tables from which earlier releases have moved the rows.
	Formerly []string `json:"-"`
	// Library is true for a table of Quorate itself. See Recorded.
	Library bool `json:"-"`
	// Renamed is true if the rows keep their keys in MovedTo. Unclear is set if their version there is not known.
	Renamed bool  `json:"-"`
	Unclear error `json:"-"`
	// Doubt is set if the function of a Move may have been written for an earlier version of MovedTo.
	Doubt error `json:"-"`
}

// Oldest returns the first version of which the table has a row shape.
func (t Table) Oldest() int { return t.Version - len(t.Older) }

// Rows returns the row shapes from the oldest version to the newest, in a new slice.
func (t Table) Rows() []*Type { return append(slices.Clone(t.Older), t.Row) }

// Index is the shape of an index.
type Index struct {
	Table string `json:"table"`
	Key   *Type  `json:"key"`
	// Kind is MultiIndex, Totals, or empty for an index with one key for each row.
	Kind string `json:"kind,omitempty"`
}

// The kinds of an Index.
const (
	MultiIndex = "multi"
	Totals     = "totals"
)

// constructor names the function that declares the index.
func (x Index) constructor() string {
	switch x.Kind {
	case MultiIndex:
		return "quorate.NewMultiIndex"
	case Totals:
		return "quorate.NewTotals"
	}
	return "quorate.NewIndex"
}

// Operation is the shape of a command or query.
type Operation struct {
	Arguments *Type `json:"arguments"`
	Result    *Type `json:"result,omitempty"`
}

// transientError is a conflict that a later record of the same cluster may not have.
type transientError struct{ error }

// Transient reports whether a conflict may be due to a state that is behind its cluster.
func Transient(conflict error) bool {
	_, ok := errors.AsType[*transientError](conflict)
	return ok
}

// Conflicts returns an error for each table and index of a record that a release would misread. Each names the
// declaration that makes the change legal. Gaps has the conflicts that depend on the rows.
func (s *Schema) Conflicts(release *Schema) (conflicts []error) {
	for _, name := range slices.Sorted(maps.Keys(s.Tables)) {
		if err := s.tableConflict(release, name); err != nil {
			conflicts = append(conflicts, fmt.Errorf("table %q: %w", name, err))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Indexes)) {
		stored, own := s.Indexes[name], release.Indexes[name]
		if own.Table != stored.Table {
			continue
		}
		if stored.Kind != own.Kind {
			conflicts = append(conflicts, &transientError{fmt.Errorf("index %q of table %q was made by %s, and this release uses %s: give the index a new name",
				name, own.Table, stored.constructor(), own.constructor())})
		} else if err := CompareKeys(stored.Key, own.Key); err != nil {
			conflicts = append(conflicts, &transientError{fmt.Errorf("index %q of table %q: in its key, %w: give the index a new name", name, own.Table, err)})
		} else if err := CompareMeanings(stored.Key, own.Key); err != nil {
			conflicts = append(conflicts, fmt.Errorf("index %q of table %q: in its key, %w; otherwise give the index a new name", name, own.Table, err))
		}
	}
	return conflicts
}

func (s *Schema) tableConflict(release *Schema, name string) error {
	stored := s.Tables[name]
	own, declared := release.Tables[name]
	_, targetDeclared := release.Tables[stored.MovedTo]
	switch {
	case stored.Retired && declared && !own.Retired:
		return fmt.Errorf("it was %s, and its name cannot be used again: run a release that declares this", stored.fate())
	case stored.Gone:
		return nil
	case stored.Retired && (declared || targetDeclared) && !slices.Contains(release.Path(name), stored.MovedTo):
		return &transientError{fmt.Errorf("it is being %s: keep that declaration until the status no longer lists the migration", stored.fate())}
	case stored.Row == nil || own.Row == nil:
		return nil
	}
	return compareTables(stored, own)
}

// TargetExists describes a move to a table that is in use.
func TargetExists(table, target string) error {
	return fmt.Errorf("it cannot be moved to the table %q, which exists already and has rows: copy its rows with a command, and then declare quorate.Drop(%q)", target, table)
}

func (t Table) fate() string {
	if t.MovedTo == "" {
		return "dropped"
	}
	return fmt.Sprintf("moved to the table %q", t.MovedTo)
}

// This advice follows an error about the type of a row or a key.
const (
	useMigrate    = "keep the old type in a table of its own variable and list quorate.Migrate(oldTable, convert) instead"
	useMove       = "give the table a new name and list quorate.Move(oldTable, newTable, convert, oldKey)"
	migrateAdvice = "restore the field, or " + useMigrate
	moveAdvice    = "restore the key, or " + useMove
	keepAdvice    = "the table that is passed to quorate.Migrate must keep the stored type"
)

func compareTables(stored, own Table) error {
	if own.Version < stored.Version {
		return fmt.Errorf("it was migrated to version %d, and this release has version %d: run a release with that quorate.Migrate, or with NewTable(…).AtVersion(%[1]d)",
			stored.Version, own.Version)
	}
	if own.Oldest() > stored.Oldest() {
		return &transientError{fmt.Errorf("it may have rows of version %d, which this release cannot convert: keep the quorate.Migrate from that version until the status no longer lists the migration",
			stored.Oldest())}
	}
	if err := CompareKeys(stored.Key, own.Key); err != nil {
		return fmt.Errorf("in its key, %w: %s", err, moveAdvice)
	}
	ownRows := own.Rows()[stored.Oldest()-own.Oldest():]
	for i, row := range stored.Rows() {
		err := CompareRows(row, ownRows[i])
		if version := stored.Oldest() + i; err != nil && version < own.Version {
			return fmt.Errorf("in its rows of version %d, %w: %s", version, err, keepAdvice)
		} else if err != nil {
			return fmt.Errorf("in its rows, %w: %s", err, migrateAdvice)
		}
	}
	// These conflicts are transient, so they come after those that stop a node at once.
	if err := CompareMeanings(stored.Key, own.Key); err != nil {
		return fmt.Errorf("in its key, %w; otherwise %s", err, useMove)
	}
	for i, row := range stored.Rows() {
		err := CompareMeanings(row, ownRows[i])
		if version := stored.Oldest() + i; err != nil && version < own.Version {
			return fmt.Errorf("in its rows of version %d, %w; %s", version, err, keepAdvice)
		} else if err != nil {
			return fmt.Errorf("in its rows, %w; otherwise %s", err, useMigrate)
		}
	}
	return nil
}

// ChangedOperations returns an error for each operation whose arguments a release reads otherwise.
func (s *Schema) ChangedOperations(release *Schema) (changes []error) {
	for _, name := range slices.Sorted(maps.Keys(s.Operations)) {
		own, declared := release.Operations[name]
		if !declared {
			continue
		}
		if err := CompareArguments(s.Operations[name].Arguments, own.Arguments); err != nil {
			changes = append(changes, fmt.Errorf("operation %s: in its arguments, %w: restore the field, or give the operation a new name", name, err))
		}
	}
	return changes
}
