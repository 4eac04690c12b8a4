package shape

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Changes returns all that is wrong if a release follows the one that declared s, once the migrations of s have
// finished. It is stricter than Conflicts, which must admit an older release that returns.
func (s *Schema) Changes(release *Schema) []error {
	settled := s.settled()
	changes := append(settled.Conflicts(release), settled.Gaps(release, settled.inUse())...)
	changes = append(changes, settled.NewUnfit(release, settled.inUse())...)
	for _, name := range slices.Sorted(maps.Keys(settled.Tables)) {
		old := settled.Tables[name]
		own, declared := release.Tables[name]
		switch {
		case old.Retired || old.Row == nil:
		case !declared:
			changes = append(changes, LeftOut(name))
		case own.Row != nil && own.Version == old.Version && settled.tableConflict(release, name) == nil:
			if fields, kept := topFields(old.Row), len(topFields(own.Row)); kept < len(fields) {
				changes = append(changes, fmt.Errorf("table %q: in its rows, %s was removed, and the next field to be appended would read its values: %s",
					name, subject(fields[kept].Name), migrateAdvice))
			}
		}
	}
	changes = append(changes, s.ChangedOperations(release)...)
	for _, name := range slices.Sorted(maps.Keys(s.Operations)) {
		old, own := s.Operations[name].Result, release.Operations[name].Result
		if old == nil || own == nil {
			continue
		}
		if err := compareResults(inSchema, "", old, own); err != nil {
			changes = append(changes, fmt.Errorf("operation %s: in its result, %w: restore the field or its name in JSON, or give the operation a new name%s", name, err, removalAdvice(err)))
		}
	}
	return changes
}

// removalAdvice continues the advice for an error of compareResults.
func removalAdvice(err error) string {
	gone, ok := errors.AsType[*goneField](err)
	if !ok || gone.in == nil || gone.in.Name() == "" {
		return ""
	}
	return fmt.Sprintf("; to accept the break, list quorate.RemovedField[%s](%q) in Define", gone.in.Name(), gone.name)
}

// LeftOut describes a table that a release does not mention.
func LeftOut(table string) error {
	return fmt.Errorf("table %q is not part of this release, and its rows stay unused: list it, or declare quorate.Rename(oldTable, newTable) or quorate.Drop(%[1]q)", table)
}

// settled returns the record of a cluster in which the migrations of a release have finished.
func (s *Schema) settled() *Schema {
	settled := &Schema{Tables: make(map[string]Table), Indexes: s.Indexes}
	for name, t := range s.Tables {
		t.Older, t.Gone = nil, t.Retired
		settled.Tables[name] = t
	}
	return settled
}
