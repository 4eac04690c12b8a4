package core

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"
	"slices"

	"github.com/quorate/quorate/internal/types/index"
)

// This file runs the function of an index, and turns its result into the entries of a row.

// IndexKeysMax bounds the distinct keys of one row in an index. With the longest keys, replacing them all is half of TxBytesMax.
const IndexKeysMax = 1000

// errTooManyKeys is the cause of the error for a row over IndexKeysMax.
var errTooManyKeys = errors.New("too many keys")

// entryList is the entries of one row in one index, sorted and distinct.
//
// Totals store no entries, but a row has one in memory for each of its groups: the key of the group in the state, and its amount in
// amountBytes. So writes, scans and migrations compare and sort the rows of every kind alike.
type entryList [][]byte

const amountBytes = 8

func (l entryList) has(entry []byte) bool {
	_, found := slices.BinarySearchFunc(l, entry, bytes.Compare)
	return found
}

// splitAmount returns the two parts of an entry of totals.
func splitAmount(entry []byte) (groupKey []byte, amount int64) {
	end := len(entry) - amountBytes
	return entry[:end:end], int64(binary.BigEndian.Uint64(entry[end:]))
}

// keyCount returns how many keys the function of the index has left in a slot, and keyAt returns one of them.
func (x *Index) keyCount(result *Slot) int {
	if x.kind == severalKeys || x.severalGroups {
		return result.row.Len()
	}
	return 1
}

func (x *Index) keyAt(result *Slot, i int) reflect.Value {
	switch {
	case x.kind == severalKeys:
		return result.row.Index(i)
	case x.severalGroups:
		return result.row.Index(i).Field(0)
	}
	return result.key
}

// amountAt returns the amount that belongs to keyAt in totals.
func (x *Index) amountAt(result *Slot, i int) int64 {
	if x.severalGroups {
		return result.row.Index(i).Field(1).Int()
	}
	return *result.Row.(*int64)
}

// encodeEntry returns the entry for one of the keys in a result. It is valid until the next use of the slot.
func (x *Index) encodeEntry(result *Slot, i int, rowKey []byte) []byte {
	result.buf = x.key.Append(append(result.buf[:0], x.prefix...), x.keyAt(result, i))
	if x.kind == totals {
		result.buf = binary.BigEndian.AppendUint64(result.buf, uint64(x.amountAt(result, i)))
	} else {
		result.buf = append(result.buf, rowKey[len(x.table.prefix):]...)
	}
	return result.buf
}

// entries returns the entries of a row in the memory of room, which is empty. It returns none if the row cannot have them.
func (x *Index) entries(view *Handle, rowKey []byte, row *Slot, room entryList) (list entryList, err error) {
	defer func() {
		if p := recover(); p != nil {
			message := fmt.Sprintf("the function of index %q panicked for %s", x.Name, x.table.rowName(rowKey))
			list, err = nil, ErrorFields{Code: CodePanicked, Message: message, Cause: fmt.Errorf("%s: %v\n%s", message, p, debug.Stack())}.Err()
		}
	}()
	result := x.results.Get().(*Slot)
	if x.keyOf(row, result) {
		list, err = x.encodeEntries(view, rowKey, result, room)
	}
	result.Release()
	return list, err
}

func (x *Index) encodeEntries(view *Handle, rowKey []byte, result *Slot, list entryList) (entryList, error) {
	count := x.keyCount(result)
	for i := range count {
		entry := x.encodeEntry(result, i, rowKey)
		if len(entry) > KeyBytesMax {
			return nil, x.keyTooLong(rowKey, entry)
		}
		list = append(list, append(view.alloc(len(entry)), entry...))
		// A row with a million keys is refused after the first few thousand.
		if isLast := i == count-1; isLast && i > 0 || len(list) > 2*IndexKeysMax {
			var err error
			if list, err = x.distinct(rowKey, list); err != nil {
				return nil, err
			}
		}
	}
	return list, nil
}

// distinct sorts the entries of a row, and joins those with the same key.
func (x *Index) distinct(rowKey []byte, list entryList) (entryList, error) {
	slices.SortFunc(list, bytes.Compare)
	what, fits := "keys in index", true
	if x.kind == totals {
		what = "groups in the totals"
		list, fits = joinAmounts(list)
	} else {
		list = slices.CompactFunc(list, bytes.Equal)
	}
	switch {
	case !fits:
		return nil, Errorf(CodeOverflow, "the amounts of %s in one group of the totals %q do not fit 64 bits together", x.table.rowName(rowKey), x.Name)
	case len(list) > IndexKeysMax:
		return nil, WithCause(Errorf(CodeTooLarge, "%s has more than %d different %s %q: give it fewer, or store them in rows of their own",
			x.table.rowName(rowKey), IndexKeysMax, what, x.Name), errTooManyKeys)
	}
	return list, nil
}

// joinAmounts replaces the sorted entries of each group by one with their sum, in place. It reports whether all sums fit.
func joinAmounts(list entryList) (joined entryList, fits bool) {
	joined = list[:0]
	for len(list) > 0 {
		first := list[0]
		groupKey, _ := splitAmount(first)
		var group index.Group
		for ; len(list) > 0 && bytes.HasPrefix(list[0], groupKey); list = list[1:] { // no key of a group begins with another
			_, amount := splitAmount(list[0])
			group.Add(amount)
		}
		sum, fits := group.Sum()
		if !fits {
			return nil, false
		}
		binary.BigEndian.PutUint64(first[len(groupKey):], uint64(sum))
		joined = append(joined, first)
	}
	return joined, true
}

func (x *Index) keyTooLong(rowKey, entry []byte) error {
	size, limit := len(entry)-len(x.prefix), KeyBytesMax-len(x.prefix)
	if x.kind == totals {
		return Errorf(CodeTooLarge, "the group of %s in the totals %q has %d bytes, over the limit of %d",
			x.table.rowName(rowKey), x.Name, size-amountBytes, limit-amountBytes)
	}
	return Errorf(CodeTooLarge, "the keys of %s in index %q and in its table have %d bytes together, over the limit of %d",
		x.table.rowName(rowKey), x.Name, size, limit)
}

// storedEntries is entries for a row that has yet to be decoded.
func (x *Index) storedEntries(view *Handle, rowKey, stored []byte) (entryList, error) {
	row := x.table.decodeInPlace(view, rowKey, stored)
	defer row.Release()
	return x.entries(view, rowKey, row, nil)
}
