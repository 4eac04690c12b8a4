package backup

import (
	"slices"
	"time"
)

// refusalKept is how long the record of a refused cluster outlasts the window. It keeps a rehearsal refused that is
// started again while production is down.
const refusalKept = 30 * 24 * time.Hour

// expired returns the names of the files that no moment from cutoff on needs and no hold keeps, in the order in which to
// delete them. own must be the only current history, and its newest backup must have been read back.
func (c *catalog) expired(own *history, cutoff time.Time) (names []string) {
	for _, h := range c.histories {
		if h != own && c.endedBefore(h, cutoff) {
			names = append(names, h.filesBefore(len(h.backups), h.archived)...)
			names = append(names, recordName(c.service, h.cluster))
		} else if base := h.baseAt(cutoff); base >= 0 {
			names = append(names, h.filesBefore(base, h.backups[base].Index)...)
		}
	}
	// The owner of an unreadable backup is unknown, but every moment after a later base is restored from that base.
	if base := own.baseAt(cutoff); base >= 0 {
		for _, u := range c.unreadable {
			if u.name.made.Before(own.backups[base].name.made) {
				names = append(names, u.name.String())
			}
		}
	}
	held := own.heldFiles()
	return slices.DeleteFunc(names, func(name string) bool { return held[name] })
}

// baseAt returns the position of the newest backup from before a time, or -1. All later moments are restored from
// this backup or a newer one, so it stays however old it is.
func (h *history) baseAt(t time.Time) int {
	for i, b := range slices.Backward(h.backups) {
		if latest(b.MadeAt, b.LastWrite).Before(t) { // MadeAt is by the clock of one node, which may have been behind
			return i
		}
	}
	return -1
}

// endedBefore reports whether a history has no moment from a time on.
func (c *catalog) endedBefore(h *history, t time.Time) bool {
	if h.record != nil && h.record.State == Refused && len(h.backups) == 0 {
		t = t.Add(-refusalKept)
	}
	if !h.alive().Before(t) {
		return false
	}
	return !h.established || slices.ContainsFunc(c.histories, func(next *history) bool {
		return next.replaces(h) && next.baseAt(t) >= 0
	})
}

// filesBefore returns the names of the first count backups, and then of the segments that end at or before an entry.
func (h *history) filesBefore(count int, index uint64) (names []string) {
	for _, b := range h.backups[:count] {
		names = append(names, b.name.String())
	}
	for _, s := range h.segments {
		if s.last <= index {
			names = append(names, s.String())
		}
	}
	return names
}
