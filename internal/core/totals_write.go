package core

import (
	"bytes"
	"slices"

	"github.com/quorate/quorate/internal/types/index"
)

// The groups of totals count exactly the rows that the totals cover: all rows once they are ready, and before that the rows that
// the fill has passed or will never reach. A write to a covered row moves it from its old groups to its new ones. A write to any other
// row leaves the groups alone, and the fill counts the row as it finds it.
//
// No code runs when a row expires, so a group never counts a row that has an expiry. Such a row is refused, or else
// keeps the totals from being ready: see indexedRow.mayKeep.

// regroup moves a row from the groups of its old entries to those of its new entries. It writes each group that changes once.
func (x *Index) regroup(tx *Handle, rowKey []byte, old, now entryList) {
	if slices.EqualFunc(old, now, bytes.Equal) || !x.covers(tx, rowKey) {
		return
	}
	for len(old)+len(now) > 0 {
		groupKey := firstGroup(old, now)
		before, was := old.take(groupKey)
		after, is := now.take(groupKey)
		if was && is && before == after {
			continue
		}
		group := x.loadGroup(tx, groupKey)
		if was && !group.Remove(before) { // another function has counted the row
			tx.invalidate(x.ID)
			return
		}
		if is {
			group.Add(after)
		}
		x.storeGroup(tx, groupKey, group)
	}
}

// firstGroup returns the lowest key of a group in two lists, of which one may be empty.
func firstGroup(a, b entryList) []byte {
	if len(a) == 0 || len(b) > 0 && bytes.Compare(b[0], a[0]) < 0 {
		a = b
	}
	groupKey, _ := splitAmount(a[0])
	return groupKey
}

// take removes the first entry if it belongs to a group, and returns its amount.
func (l *entryList) take(groupKey []byte) (amount int64, found bool) {
	if len(*l) == 0 || !bytes.HasPrefix((*l)[0], groupKey) {
		return 0, false
	}
	_, amount = splitAmount((*l)[0])
	*l = (*l)[1:]
	return amount, true
}

// loadGroup reads a group for a write. The call has not asked for it, so other writes to the group must not repeat the call.
func (x *Index) loadGroup(tx *Handle, groupKey []byte) index.Group {
	stored, found := tx.unrecordedState().Get(groupKey)
	group, ok := index.ReadGroup(stored)
	if found && !ok {
		tx.fault("group %.64q of the totals %s is damaged: give the totals a new name", groupKey[len(x.prefix):], x.Name)
	}
	return group
}

// storeGroup stores a group, or deletes it if it has no rows.
func (x *Index) storeGroup(tx *Handle, groupKey []byte, group index.Group) {
	if group.Count == 0 {
		tx.checkWrite(groupKey, nil)
		tx.derivedState().Delete(groupKey)
	} else {
		stored := group.Append(tx.alloc(index.GroupBytes))
		tx.checkWrite(groupKey, stored)
		tx.derivedState().Replace(groupKey, stored) // Set would look for an expiry
	}
}

// derivedState returns the state for writes that the leader derives from the rows. A follower makes them only for its own reads.
// It must not record them, or all transactions that write rows of one group would conflict.
func (h *Handle) derivedState() State {
	if h.at.Optimistic {
		if state, ok := h.unrecordedState().(State); ok {
			return state
		}
	}
	return h.writable
}

// countsExpiring reports whether the index is totals that would have to count a row with an expiry.
func (x *Index) countsExpiring(own entryList, expires bool) bool {
	return x.kind == totals && expires && len(own) > 0
}

// newExpiryError refuses a write. Its message omits the key of the row, which may be a secret such as a token.
func (x *Index) newExpiryError() error {
	return Errorf(CodeInvalid, "a row of table %q cannot expire while the totals %q count it, since they would not notice its end: "+
		"delete the row with quorate.Schedule instead, or let the function of the totals return false for such rows", x.Table, x.Name)
}

// storedExpiryError stops a fill.
func (x *Index) storedExpiryError(rowKey []byte) error {
	return Errorf(CodeFailed, "%s has an expiry, so the totals %q cannot count it: remove the expiry, delete the row, or wait until it has expired",
		x.table.rowName(rowKey), x.Name)
}
