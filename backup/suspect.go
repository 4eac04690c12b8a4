package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
)

// A backup is suspect if some member may have had wrong contents when it was made. Such a backup has valid checksums. Damage
// to a file makes no backup suspect, because a backup fails on it.

// suspects returns whether each backup of the history is suspect.
func (h *history) suspects() []bool {
	suspect := make([]bool, len(h.backups))
	if h.record == nil {
		return suspect
	}
	for i, b := range h.backups {
		suspect[i] = slices.ContainsFunc(h.record.Suspect, func(r [2]uint64) bool { return r[0] <= b.Index && b.Index <= r[1] })
	}
	for _, held := range h.record.Holds {
		if held.Contents.IsZero() && !held.Differed {
			continue
		}
		ended := held.Ended.Truncate(time.Second) // like the name of a backup
		for i := h.baseAt(held.SoundAt) + 1; i < len(h.backups) && (ended.IsZero() || h.backups[i].name.made.Before(ended)); i++ {
			suspect[i] = true
		}
	}
	return suspect
}

// suspectRanges returns record.Suspect for the backups that exist.
func (h *history) suspectRanges() (ranges [][2]uint64) {
	suspect := h.suspects()
	for i, b := range h.backups {
		switch {
		case !suspect[i]:
		case i > 0 && suspect[i-1]:
			ranges[len(ranges)-1][1] = b.Index
		default:
			ranges = append(ranges, [2]uint64{b.Index, b.Index})
		}
	}
	return ranges
}

// suspectNames returns the file names of the suspect backups.
func (h *history) suspectNames() (names []string) {
	for i, suspect := range h.suspects() {
		if suspect {
			names = append(names, h.backups[i].name.String())
		}
	}
	return names
}

// avoidSuspect returns the backup from which to restore instead of base: the last sound one up to base, or else the earliest
// from which the log leads to base. If the result is suspect, it also returns a warning.
func (h *history) avoidSuspect(ctx context.Context, store Store, base storedBackup) (_ storedBackup, warning string, _ error) {
	suspect := h.suspects()
	at := slices.IndexFunc(h.backups, func(b storedBackup) bool { return b.name == base.name })
	// Damage stays until it is repaired, so an earlier backup is the better choice even if it is suspect too. All are suspect
	// if a member has never passed a comparison, such as one that joins while the others differ.
	for ; at > 0 && suspect[at]; at-- {
		reaches, err := h.logReaches(ctx, store, h.backups[at-1], h.backups[at].Index)
		if err != nil {
			return base, "", err
		}
		if !reaches {
			break
		}
	}
	base = h.backups[at]
	if !suspect[at] {
		return base, "", nil
	}
	return base, fmt.Sprintf("the backup %s is suspect: a member may have had damaged rows when it was made, and the log does not lead here from a sound backup; "+
		"check the restored rows, or restore a moment that backup list shows outside the suspect backups", base.name), nil
}

// logReaches reports whether the log after a backup is complete and sound up to an entry.
func (h *history) logReaches(ctx context.Context, store Store, from storedBackup, index uint64) (bool, error) {
	span := h.spanAfter(from)
	if span.last < index {
		return false, nil
	}
	log := replay{store: store, last: from.Index, revision: from.Revision, segments: h.segments}
	for i := 0; log.last < index; i++ {
		_, err := log.read(ctx, span.segments[i], func(e entry.Archived, _ logtime.State) bool { return e.Index < index })
		if isDamage(err) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	return true, nil
}
