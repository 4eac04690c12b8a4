package collection

import (
	"encoding/binary"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/values"
)

// stepRowsMax and stepBytesMax bound the rows that are deleted at once: some 4 ms.
const stepRowsMax, stepBytesMax = 1000, 4 << 20

// budget is how much more a step may delete.
type budget struct{ rows, bytes int }

func newBudget() budget { return budget{stepRowsMax, stepBytesMax} }

func (b *budget) spent() bool { return b.rows <= 0 || b.bytes <= 0 }

// Clean deletes rows of the collection that a value refers to, after its key was deleted or got another value. So
// the command itself frees the space, which the limit of its user counts. It leaves the rest of a long one to Collector.
func Clean(tx *quorate.Tx, value quorate.Value) {
	if number := numberOf(value); number != 0 {
		clean(tx, number, new(newBudget()))
	}
}

// Clean is the function Clean for the value from which l was opened.
func (l *Large) Clean(tx *quorate.Tx) {
	if l.rows.collection != 0 {
		clean(tx, l.rows.collection, new(newBudget()))
	}
}

// clean deletes rows of a collection, its owner first, and reports whether none is left.
func clean(tx *quorate.Tx, number uint64, left *budget) (done bool) {
	state, _ := internal.StateOf(tx)
	for key, row := range state.Scan(stateKey(number, 0), stateKey(number+1, 0)) {
		if left.spent() {
			return false
		}
		Table.Delete(tx, rowKey{number, binary.BigEndian.Uint64(key[len(key)-8:])})
		left.rows--
		left.bytes -= len(row)
	}
	return true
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

// next returns the first collection whose number is not below one, and its owner, which is "" after
// a part of the rows was deleted. It returns 0 if there is none.
func next(from quorate.Reader, number uint64) (found uint64, owner string) {
	for key, row := range Table.Range(from, quorate.From(rowKey{Collection: number})) {
		if key.Collection >= notes {
			break
		}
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
