package core

import (
	"maps"
	"slices"

	"github.com/quorate/quorate/internal/types/index"
)

// indexFill adds the rows of one step to an index, even if that is unique and has their keys already. A fill must visit each row only once.
type indexFill struct {
	*Index
	tx *Handle
	// groups has the groups of totals that the step has changed so far. Many rows share a group, so finish stores each once.
	groups map[string]*index.Group
	room   [1][]byte
}

// add adds a row.
func (f *indexFill) add(rowKey, stored []byte) {
	tx := f.tx
	if tx.hidden(rowKey, stored) {
		return
	}
	row := f.table.decodeInPlace(tx, rowKey, stored)
	own, err := f.entries(tx, rowKey, row, f.room[:0])
	if row.Release(); err != nil {
		tx.fail(err)
	}
	expiry := tx.state.Expiry(rowKey)
	if f.countsExpiring(own, expiry != 0) {
		tx.fail(f.storedExpiryError(rowKey))
	}
	for _, entry := range own {
		if f.kind == totals {
			f.count(entry)
		} else {
			f.put(tx, entry, rowKey, expiry)
		}
	}
}

// count adds an entry of totals to its group.
func (f *indexFill) count(entry []byte) {
	groupKey, amount := splitAmount(entry)
	group := f.groups[string(groupKey)]
	if group == nil {
		group = new(f.loadGroup(f.tx, groupKey))
		f.groups[string(groupKey)] = group
		f.tx.writtenBytes += len(groupKey) + index.GroupBytes // so that the step ends in time
	}
	group.Add(amount)
}

// finish stores the groups, in the order of their keys, which the log compresses best.
func (f *indexFill) finish() {
	for _, groupKey := range slices.Sorted(maps.Keys(f.groups)) {
		f.tx.writtenBytes -= len(groupKey) + index.GroupBytes // storeGroup counts them again
		f.storeGroup(f.tx, []byte(groupKey), *f.groups[groupKey])
	}
}
