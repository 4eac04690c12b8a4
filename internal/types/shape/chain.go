package shape

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A chain is a table of a release together with the retired tables whose rows are moved to it, directly or through
// one another. Its rows are in one of these tables, or in several while they are being moved.

// Path returns the tables through which a release moves the rows of a table, without that table. The path ends with ""
// if the rows are deleted.
func (s *Schema) Path(table string) (path []string) {
	for s.Tables[table].Retired && len(path) < len(s.Tables) {
		table = s.Tables[table].MovedTo
		path = append(path, table)
	}
	return path
}

// Destination returns the table in which a release keeps the rows of a table, or "" if it deletes them.
func (s *Schema) Destination(table string) string {
	if path := s.Path(table); len(path) > 0 {
		return path[len(path)-1]
	}
	return table
}

// Chain returns the tables of the chain to which a table of a release belongs, from the newest name to the oldest.
func (s *Schema) Chain(table string) []string {
	for _, next := range s.Path(table) {
		if next != "" {
			table = next
		}
	}
	names := []string{table}
	for i := 0; i < len(names) && i < len(s.Tables); i++ {
		for name, t := range s.Tables {
			if t.MovedTo == names[i] {
				names = append(names, name)
			}
		}
	}
	return names
}

// Contents says where the rows of a state are.
type Contents struct {
	// Filled lists the tables that have rows.
	Filled []string `json:"filled,omitempty"`
	// Omitted lists the filled tables without which the cluster has already served.
	Omitted []string `json:"omitted,omitempty"`
}

// Has reports whether a table has rows.
func (c Contents) Has(table string) bool { return slices.Contains(c.Filled, table) }

// Gaps returns an error for each table of a release that would not get the right rows from a state with this record.
func (s *Schema) Gaps(release *Schema, contents Contents) (gaps []error) {
	for _, name := range slices.Sorted(maps.Keys(release.Tables)) {
		if err := s.gap(release, contents, name); err != nil {
			gaps = append(gaps, fmt.Errorf("table %q: %w", name, err))
		}
	}
	return gaps
}

// holds reports whether a table has rows, or is recorded as one that can have rows.
func (s *Schema) holds(contents Contents, table string) bool {
	stored, recorded := s.Tables[table]
	return recorded && !stored.Gone || contents.Has(table)
}

func (s *Schema) gap(release *Schema, contents Contents, name string) error {
	own := release.Tables[name]
	for _, former := range own.Formerly {
		if _, declared := release.Tables[former]; !declared && s.holds(contents, former) {
			return &transientError{fmt.Errorf("its rows have not been moved from its former table %q: %s", former, skippedAdvice)}
		}
	}
	switch {
	case !own.Retired:
		return s.replacement(release, contents, name)
	case !contents.Has(name) || release.Destination(name) == "":
		return nil
	}
	path := release.Path(name)
	if i := slices.IndexFunc(path, contents.Has); i >= 0 && !s.Tables[name].Retired {
		return &transientError{TargetExists(name, path[i])}
	}
	for _, hop := range append(path, name) {
		if unclear := release.Tables[hop].Unclear; unclear != nil {
			return &transientError{unclear}
		}
	}
	return nil
}

// skippedAdvice follows an error about a release that lacks a declaration.
const skippedAdvice = "run the release with that quorate.Rename or quorate.Move first, or add the declaration to this release"

// leasePrefix begins the tables of package lease. An upgrade of Quorate may add one, and no service moves its rows there.
const leasePrefix = "lease."

// replacement returns an error if a table appears in the same release in which a table with rows disappears. That is
// all that a skipped Rename or Move leaves to see.
func (s *Schema) replacement(release *Schema, contents Contents, name string) error {
	if release.Partial || strings.HasPrefix(name, leasePrefix) || slices.ContainsFunc(release.Chain(name), func(table string) bool { return s.holds(contents, table) }) {
		return nil
	}
	for _, old := range contents.Filled {
		stored, recorded := s.Tables[old]
		if _, declared := release.Tables[old]; declared || !recorded || stored.Retired && stored.MovedTo == "" || slices.Contains(contents.Omitted, old) {
			continue
		}
		return &transientError{fmt.Errorf("it is new and empty, while this release omits the table %q, which has rows: if they belong in the new table, %s; "+
			"otherwise list %[1]q for one more release, or declare quorate.Drop(%[1]q)", old, skippedAdvice)}
	}
	return nil
}

// inUse returns the contents that Changes assumes: each table has rows. Changes itself reports the omitted tables.
func (s *Schema) inUse() Contents {
	live := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Tables)), func(name string) bool { return s.Tables[name].Retired })
	return Contents{Filled: live, Omitted: live}
}
