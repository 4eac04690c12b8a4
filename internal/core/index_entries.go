package core

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"
	"slices"
)

// This file runs the function of an index, and turns its result into the entries of a row.

// IndexKeysMax bounds the distinct keys of one row in an index. With the longest keys, replacing them all is half of TxBytesMax.
const IndexKeysMax = 1000

// errTooManyKeys is the cause of the error for a row over IndexKeysMax.
var errTooManyKeys = errors.New("too many keys")

// entryList is the entries of one row in one index, sorted and distinct.
//
// Totals store no entries, but a row that they count has one in memory: the key of its group in the state, and its amount in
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
	if x.kind == severalKeys {
		return result.row.Len()
	}
	return 1
}

func (x *Index) keyAt(result *Slot, i int) reflect.Value {
	if x.kind == severalKeys {
		return result.row.Index(i)
	}
	return result.key
}

// encodeEntry returns the entry for one of the keys in a result. It is valid until the next use of the slot.
func (x *Index) encodeEntry(result *Slot, i int, rowKey []byte) []byte {
	result.buf = x.key.Append(append(result.buf[:0], x.prefix...), x.keyAt(result, i))
	if x.kind == totals {
		result.buf = binary.BigEndian.AppendUint64(result.buf, uint64(*result.Row.(*int64)))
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
			slices.SortFunc(list, bytes.Compare)
			list = slices.CompactFunc(list, bytes.Equal)
			if len(list) > IndexKeysMax {
				return nil, WithCause(Errorf(CodeTooLarge, "%s has more than %d different keys in index %q: give it fewer, or store them in rows of their own",
					x.table.rowName(rowKey), IndexKeysMax, x.Name), errTooManyKeys)
			}
		}
	}
	return list, nil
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
