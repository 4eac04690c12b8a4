package core

import (
	"bytes"
	"fmt"
	"iter"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/index"
)

// This file declares and reads totals, which are a kind of Index. Package index has the format of their groups, and
// totals_write.go keeps them exact.

// NewTotals is NewIndex for totals. groupOf sets the Key of a slot to the group of a row, and its Row, an int64, to the amount.
// totalType is a struct of two int64, for the count and the sum.
func NewTotals(table *Table, name string, groupType, totalType reflect.Type, groupOf func(row, into *Slot) bool) *Index {
	x := newIndex(totals, table, name, groupType, reflect.TypeFor[int64](), groupOf)
	x.keyPairs = newSlotPool(groupType, totalType)
	return x
}

// NewMultiTotals is NewTotals for rows with several groups. sharesOf sets the Row of a slot to a slice of structs, each with a
// group and an amount. sharesType is the type of that slice.
func NewMultiTotals(table *Table, name string, sharesType, totalType reflect.Type, sharesOf func(row, into *Slot) bool) *Index {
	groupType := sharesType.Elem().Field(0).Type
	x := newIndex(totals, table, name, groupType, sharesType, sharesOf)
	x.severalGroups, x.keyPairs = true, newSlotPool(groupType, totalType)
	return x
}

// totalsName returns the name under which totals are stored. A rehearsal can prove that a Migrate keeps each entry of an index,
// but groups do not tell what each row has added. So each version of a table has totals of its own, which only ever count
// rows as that version has them.
func totalsName(table *Table, name string) string {
	if table.version == 1 {
		return name
	}
	return fmt.Sprintf("%s@v%d", name, table.version)
}

// GroupSlot returns a slot for the key of a group. The totals may be nil.
func (x *Index) GroupSlot() *Slot {
	if x == nil {
		return new(Slot)
	}
	return x.results.Get().(*Slot)
}

// Total returns the count and the sum of the group in a slot from GroupSlot.
func (x *Index) Total(view *Handle, s *Slot) (count, sum int64) {
	defer view.leave()
	if !view.enter() {
		return 0, 0
	}
	x.open(view).checkAllReadable(view)
	s.buf = x.key.Append(append(s.buf[:0], x.prefix...), s.key)
	groupKey := append(view.alloc(len(s.buf)), s.buf...)
	s.Release()

	var group index.Group
	if view.unfinishedChain(x.table) != nil || !x.usable(view) {
		group = x.computeGroups(view, keyRange{groupKey, prefixEnd(groupKey)}).find(groupKey)
	} else if stored, found := view.state.Get(groupKey); found {
		group = x.readGroup(view, groupKey, stored)
	} else {
		view.noteInput(groupKey, nil)
	}
	return int64(group.Count), x.sumOf(view, groupKey, group)
}

// ScanGroups returns the groups within all bounds, in slots from keyPairs.
func (x *Index) ScanGroups(view *Handle, bounds []Bound, backward bool) Scan {
	defer view.leave()
	if !view.enter() {
		return Scan{}
	}
	within, pager := x.open(view).beginScan(view, bounds, backward)
	x.checkAllReadable(view)
	rows := func(yield func(*Slot) bool) {
		if within.empty() {
			return
		}
		groups := x.storedGroups
		if view.unfinishedChain(x.table) != nil || !x.usable(view) {
			groups = x.scannedGroups
		}
		for groupKey, group := range groups(view, within, backward) {
			if !yield(x.decodeGroup(view, groupKey, group)) {
				return
			}
		}
	}
	return Scan{view, pager, func(l *loop) { l.visitSlots(rows) }}
}

// checkAllReadable ends the call unless its user may read the whole table, since any row may be a part of a group.
func (x *Index) checkAllReadable(view *Handle) {
	if !view.restricts(x.table) {
		return
	}
	whole := prefixRange(x.table.prefix)
	parts := view.at.User.Readable.Within(whole.start, whole.end)
	if len(parts) != 1 || parts[0].Start != string(whole.start) || parts[0].End != string(whole.end) {
		view.forbid("read", x.table, nil)
	}
}

// readGroup decodes a group that the code of a call gets to see.
func (x *Index) readGroup(view *Handle, groupKey, stored []byte) index.Group {
	view.noteInput(groupKey, stored)
	group, ok := index.ReadGroup(stored)
	if !ok {
		view.fault("group %.64q of the totals %s is damaged", groupKey[len(x.prefix):], x.Name)
	}
	return group
}

// sumOf ends the call if the sum of a group does not fit an int64.
func (x *Index) sumOf(view *Handle, groupKey []byte, group index.Group) int64 {
	sum, fits := group.Sum()
	if !fits {
		view.fail(Errorf(CodeOverflow, "the sum of group %s of the totals %q does not fit 64 bits: change or delete some of its rows",
			showKey(x.key, x.keyType, groupKey[len(x.prefix):]), x.Name))
	}
	return sum
}

func (x *Index) decodeGroup(view *Handle, groupKey []byte, group index.Group) *Slot {
	s := x.keyPairs.Get().(*Slot)
	if rest, ok := x.key.Read(s.key, groupKey[len(x.prefix):]); !ok || len(rest) > 0 {
		view.fault("group %.64q of the totals %s is not a %s: give the totals a new name", groupKey[len(x.prefix):], x.Name, x.keyType)
	}
	s.row.Field(0).SetInt(int64(group.Count))
	s.row.Field(1).SetInt(x.sumOf(view, groupKey, group))
	s.position = groupKey
	return s
}

// storedGroups yields the groups in a range of totals that are ready.
func (x *Index) storedGroups(view *Handle, within keyRange, backward bool) iter.Seq2[[]byte, index.Group] {
	return func(yield func([]byte, index.Group) bool) {
		scan, written := view.state.Scan, view.writtenBytes
		if backward {
			scan = view.state.ScanBackward
		}
		for groupKey, stored := range scan(within.start, within.end) {
			if view.writtenBytes != written && !x.usable(view) { // a write of the loop has invalidated the totals
				x.failNotReady(view)
			}
			if !yield(groupKey, x.readGroup(view, groupKey, stored)) {
				return
			}
		}
	}
}

// scannedGroups is storedGroups for totals that are not ready. Like a scan of the state, it shows what the loop has done to the
// remaining groups, but not the groups that the loop has added.
func (x *Index) scannedGroups(view *Handle, within keyRange, backward bool) iter.Seq2[[]byte, index.Group] {
	return func(yield func([]byte, index.Group) bool) {
		current, written := x.computeGroups(view, within), view.writtenBytes
		order := slices.All(current)
		if backward {
			order = slices.Backward(current)
		}
		for _, one := range order {
			if view.writtenBytes != written {
				current, written = x.computeGroups(view, within), view.writtenBytes
			}
			if group := current.find(one.key); group.Count > 0 && !yield(one.key, group) {
				return
			}
		}
	}
}

// computedGroup is a group that was computed from the rows.
type computedGroup struct {
	key []byte
	index.Group
}

// computedGroups is sorted by key.
type computedGroups []computedGroup

func (all computedGroups) find(groupKey []byte) index.Group {
	i, found := slices.BinarySearchFunc(all, groupKey, func(g computedGroup, key []byte) int { return bytes.Compare(g.key, key) })
	if !found {
		return index.Group{}
	}
	return all[i].Group
}

// computeGroups scans the table for the groups in a range, within the limits of computeEntries. Rows that expire count until then.
func (x *Index) computeGroups(view *Handle, within keyRange) (groups computedGroups) {
	add := func(entry []byte) {
		groupKey, amount := splitAmount(entry)
		if !within.contains(groupKey) { // the range of a page begins between the previous group and its entries
			return
		}
		if len(groups) == 0 || !bytes.Equal(groups[len(groups)-1].key, groupKey) {
			groups = append(groups, computedGroup{key: groupKey})
		}
		groups[len(groups)-1].Add(amount)
	}
	if c := view.unfinishedChain(x.table); c != nil {
		for _, row := range c.sortedRows(view, x, within, false) {
			add(row.position)
		}
	} else if !x.TableIsEmpty(view.state) { // an empty table needs no budget
		for _, one := range x.computeEntries(view, within) {
			add(one.entry)
		}
	}
	return groups
}
