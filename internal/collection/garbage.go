package collection

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/values"
)

// cleanedMax is how many rows one Clean deletes: some 2 ms.
const cleanedMax = 500

// Clean deletes rows of the collection that a value refers to, after its key was deleted or got another
// value. If there are very many, it leaves the others to Sweep.
func Clean(tx *quorate.Tx, value quorate.Value) {
	if number := numberOf(value); number != 0 {
		clean(tx, number, cleanedMax)
	}
}

// Clean is the function Clean for the value from which l was opened.
func (l *Large) Clean(tx *quorate.Tx) {
	if l.rows.collection != 0 {
		clean(tx, l.rows.collection, cleanedMax)
	}
}

// clean returns how many rows it has deleted.
func clean(tx *quorate.Tx, number uint64, rowsMax int) (deleted int) {
	for key := range Table.Keys(tx, quorate.PrefixFields(rowKey{Collection: number}, 1)) {
		if deleted == rowsMax {
			break
		}
		Table.Delete(tx, key)
		deleted++
	}
	return deleted
}

// numberOf returns the number of the collection that a value refers to, 0 if there is none.
func numberOf(value quorate.Value) uint64 {
	if TypeOf(value) == "" {
		return 0
	}
	return value.List()[0].List()[1].Uint()
}

// Stored returns the value of a key, of kind None if there is none.
type Stored func(key string) quorate.Value

const (
	// sweptMax is how many collections one Sweep looks at, and sweptRowsMax how many rows it deletes of
	// each: it is called for each node that is added, and must be faster than what adds nodes.
	sweptMax     = 4
	sweptRowsMax = 32
)

// Sweep looks at a few collections from a random one on, and deletes rows of those that are garbage.
func Sweep(tx *quorate.Tx, stored Stored) {
	number := randomNumber()
	for range sweptMax {
		number, _ = sweepNext(tx, number, sweptRowsMax, stored)
		number++
	}
}

// SweepAll looks at all collections and deletes up to rowsMax rows of those that are garbage. It returns
// whether there may be more.
func SweepAll(tx *quorate.Tx, rowsMax int, stored Stored) (more bool) {
	for number, left := uint64(0), rowsMax; ; number++ {
		found, deleted := sweepNext(tx, number, left, stored)
		if left -= deleted; left == 0 {
			return true
		}
		if number = found; found == 0 {
			return false
		}
	}
}

// sweepNext deletes rows of the first collection whose number is not below one, if that is garbage. It
// returns its number, 0 if there is none, and how many rows it has deleted.
func sweepNext(tx *quorate.Tx, number uint64, rowsMax int, stored Stored) (found uint64, deleted int) {
	found, owner := next(tx, number)
	live := false
	if owner != "" { // which may be the key of another user
		internal.WithRights(&tx.View, nil, func() { live = numberOf(stored(owner)) == found })
	}
	if found == 0 || live {
		return found, 0
	}
	return found, clean(tx, found, rowsMax)
}

// next returns the first collection whose number is not below one, and its owner, which is "" after
// a part of the rows was deleted. It returns 0 if there is none.
func next(from quorate.Reader, number uint64) (found uint64, owner string) {
	for key, row := range Table.Range(from, quorate.From(rowKey{Collection: number})) {
		if key.Node == ownerNode {
			owner = row.Text()
		}
		return key.Collection, owner
	}
	return 0, ""
}

// setOwner names the key that holds a collection.
func setOwner(tx *quorate.Tx, number uint64, key string) {
	Table.Put(tx, rowKey{number, ownerNode}, values.Bytes(key))
}

// Move makes another key the owner of the collection that a value refers to, if there is one.
func Move(tx *quorate.Tx, value quorate.Value, key string) {
	if number := numberOf(value); number != 0 {
		setOwner(tx, number, key)
	}
}

// Copy returns a value for another key. If value refers to a collection, it copies that. Both together
// may have up to quorate.TxBytesMax then.
func Copy(tx *quorate.Tx, value quorate.Value, key string) quorate.Value {
	number := numberOf(value)
	if number == 0 {
		return value
	}
	to := newNumber(tx)
	for at, row := range Table.Range(tx, quorate.PrefixFields(rowKey{Collection: number}, 1)) {
		Table.Put(tx, rowKey{to, at.Node}, row)
	}
	setOwner(tx, to, key)
	roots := value.List()
	head := roots[0].List()
	return values.List(append([]quorate.Value{values.List(head[0], values.Uint(to), head[2])}, roots[1:]...)...)
}
