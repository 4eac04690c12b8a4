package schema

import (
	"fmt"

	"github.com/quorate/quorate/internal/codec"
	"github.com/quorate/quorate/internal/index"
	"github.com/quorate/quorate/internal/shape"
)

// Conflicts returns why a release must not use a state with a record. Rows from release v0.2.0, and imported
// ones, have no record yet: they conflict only with a release that their keys and versions contradict.
func Conflicts(state index.Reader, recorded, release *shape.Schema) []error {
	conflicts := recorded.Conflicts(release)
	for name, own := range sorted(release.Tables) {
		stored, known := recorded.Tables[name]
		_, targetKnown := recorded.Tables[own.MovedTo]
		if own.MovedTo != "" && !stored.Retired && !(known && targetKnown) && hasRows(state, name) && (targetKnown || hasRows(state, own.MovedTo)) {
			conflicts = append(conflicts, fmt.Errorf("table %q: %w", name, shape.TargetExists(name, own.MovedTo)))
		}
		if stored.Row != nil || stored.Gone || own.Row == nil {
			continue
		}
		for _, row := range state.Scan([]byte(name+"\x00"), prefixEnd(name+"\x00")) {
			if version, _ := codec.SplitVersion(row); version < own.Oldest() || version > own.Version {
				conflicts = append(conflicts, fmt.Errorf("table %q: it has rows of version %d, which this release cannot convert: run a release with that version, or with a quorate.Migrate from it", name, version))
			}
			break
		}
	}
	return conflicts
}

// Uncovered returns the values under TableKey that a state needs before a release may write its tables. They are
// those of the tables that have no record yet, or to which the release adds fields or wider integers.
func Uncovered(recorded, release *shape.Schema) map[string][]byte {
	uncovered := make(map[string][]byte)
	for name, own := range release.Tables {
		stored := recorded.Tables[name]
		switch {
		case own.Row == nil || own.Retired:
		case stored.Row == nil, stored.Version == own.Version && !shape.Covers(stored.Row, own.Row):
			if value := encodeTable(mergeTable(stored, own)); len(value) <= recordBytesMax {
				uncovered[name] = value
			}
		}
	}
	return uncovered
}
