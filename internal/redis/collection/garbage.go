package collection

import (
	"encoding/binary"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/redis/multidb"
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
	for slot := range bridge.Handle(&tx.View).ScanState(stateKey(number, 0), stateKey(number+1, 0)).Each {
		key, row := *slot.Key.(*[]byte), *slot.Row.(*[]byte)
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

// Stored returns the value of a key in a database, of kind None if there is none.
type Stored func(database int, key string) quorate.Value

// owner is the key that holds a collection. Its row is the key in database 0, and otherwise a list of the key and the
// database. The zero owner is none.
type owner struct {
	database int
	key      string
}

func ownerIn(row quorate.Value) owner {
	if list := row.List(); len(list) == 2 && list[1].Uint() < acl.Databases {
		return owner{int(list[1].Uint()), list[0].Text()}
	}
	return owner{key: row.Text()}
}

// holds reports whether the owner still refers to a collection.
func (o owner) holds(stored Stored, number uint64) bool {
	return o.key != "" && numberOf(stored(o.database, o.key)) == number
}

// next returns the first collection whose number is not below one, and its owner, which is zero after
// a part of the rows was deleted. It returns 0 if there is none.
func next(from quorate.Reader, number uint64) (found uint64, by owner) {
	for key, row := range Table.Range(from, quorate.From(rowKey{Collection: number})) {
		if key.Collection >= markers {
			break
		}
		if key.Node == ownerNode {
			by = ownerIn(row)
		}
		return key.Collection, by
	}
	return 0, owner{}
}

// setOwner names the key that holds a collection, in the database of the transaction.
func setOwner(tx *quorate.Tx, number uint64, key string) {
	row := values.Bytes(key)
	if database := multidb.DatabaseOf(tx); database != 0 {
		row = values.List(row, values.Uint(uint64(database)))
	}
	Table.Put(tx, rowKey{number, ownerNode}, row)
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
	return renumbered(value, to)
}

// renumbered returns the value of a key whose collection has another number.
func renumbered(value quorate.Value, to uint64) quorate.Value {
	roots := value.List()
	head := roots[0].List()
	return values.List(append([]quorate.Value{values.List(head[0], values.Uint(to), head[2])}, roots[1:]...)...)
}
