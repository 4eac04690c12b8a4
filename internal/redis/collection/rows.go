package collection

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/types/codec"
)

// Table has the rows of all large collections. A service that has any lists it.
var Table = quorate.NewTable[rowKey, quorate.Value](tableName)

const (
	tableName   = "collections"
	tablePrefix = tableName + "\x00"
)

// encodedRows is Table, with its keys and rows as they are stored.
var encodedRows = bridge.Table(Table)

// stateKey returns the key of a row of Table in the state.
func stateKey(number, node uint64) []byte {
	key := append(make([]byte, 0, len(tablePrefix)+16), tablePrefix...)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(key, number), node)
}

// Under returns Table for the service that has the keys of the collections. The rights for a collection are
// those for its key, which each command reads and each change writes. Garbage belongs to no key.
func Under(stored func(quorate.Reader) Stored) quorate.Part {
	return bridge.Indirect(Table, func(view *quorate.View, keys acl.Ranges) (owned []string) {
		for number, owner := next(view, 0); number != 0; number, owner = next(view, number+1) {
			if keys.Contain(acl.StateKey(owner.database, owner.key)) && owner.holds(stored(view), number) {
				owned = append(owned, string(binary.BigEndian.AppendUint64([]byte(tablePrefix), number)))
			}
		}
		return owned
	})
}

// rowKey is the number of a collection, and that of a node in it.
type rowKey struct{ Collection, Node uint64 }

// ownerNode is the row with the key that holds the collection.
const ownerNode = 0

// rows reads the nodes of one collection when they are needed, and writes those that have changed.
type rows struct {
	from  quorate.Reader
	width int // values of an element
	// collection is 0 until the first write.
	collection uint64
	next       uint64 // number of the next node
	// used has the nodes that were used. slots has their positions in it by their numbers, once there are many.
	used  []usedNode
	slots map[uint64]int
	// added is memory for the elements that a splice adds.
	added []byte
	key   [16]byte // memory for encodedKey
	// reusable has the first results of newNode, of which inUse were returned since the last reset.
	reusable []*node
	inUse    int
}

// usedNode is a node with its number. nil is one to delete.
type usedNode struct {
	number uint64
	node   *node
}

// reusableMax is how many nodes are kept for reuse. A command on one element needs fewer.
const reusableMax = 16

// newNode returns a node without items.
func (r *rows) newNode(level int) *node {
	if r.inUse == reusableMax {
		return &node{level: level, width: r.width, hasIndex: true}
	}
	if r.inUse == len(r.reusable) {
		r.reusable = append(r.reusable, new(node))
	}
	n := r.reusable[r.inUse]
	r.inUse++
	n.level, n.width, n.hasIndex = level, r.width, true
	return n
}

// reset clears r and keeps its memory. It returns false instead if that may be large.
func (r *rows) reset() bool {
	if r.inUse == reusableMax || r.slots != nil || cap(r.added) > BytesMax {
		return false
	}
	for _, n := range r.reusable[:r.inUse] {
		*n = node{ends: n.ends[:0], counts: n.counts[:0], scratch: n.scratch, rootItems: n.rootItems}
	}
	clear(r.used)
	*r = rows{used: r.used[:0], reusable: r.reusable, added: r.added}
	return true
}

// slot returns the position of a node in used, or -1.
func (r *rows) slot(number uint64) int {
	if r.slots == nil {
		return slices.IndexFunc(r.used, func(u usedNode) bool { return u.number == number })
	}
	if at, used := r.slots[number]; used {
		return at
	}
	return -1
}

// use adds a node to used.
func (r *rows) use(number uint64, n *node) {
	r.used = append(r.used, usedNode{number, n})
	if len(r.used) <= reusableMax {
		return
	}
	if r.slots == nil {
		r.slots = make(map[uint64]int)
	}
	for at := len(r.slots); at < len(r.used); at++ {
		r.slots[r.used[at].number] = at
	}
}

// node returns a node with its index. It may be changed.
func (r *rows) node(number uint64) *node { return r.unindexed(number).indexed() }

// unindexed is node for those who need no index.
func (r *rows) unindexed(number uint64) *node {
	if at := r.slot(number); at >= 0 {
		return r.used[at].node
	}
	n := r.load(number)
	r.use(number, n)
	return n
}

// read returns a node with its index, without keeping it.
func (r *rows) read(number uint64) *node {
	if at := r.slot(number); at >= 0 {
		return r.used[at].node.indexed()
	}
	return r.load(number).indexed()
}

// load returns a node as the state has it.
func (r *rows) load(number uint64) *node {
	row, _ := encodedRows.GetEncoded(bridge.HandleOf(r.from), r.encodedKey(number))
	n := r.newNode(0)
	n.row, n.hasIndex = row, false
	if ok := len(row) > 0 && row[0] == codec.RowVersion && n.open(row[1:]) && len(n.items) > 0; !ok {
		Table.Get(r.from, rowKey{r.collection, number}) // fails with the cause if the row is no Value
		invariant.Must(ok, "collection %d has a complete node %d", r.collection, number)
	}
	return n
}

// encodedKey returns the rowKey of a node as it is stored. It is valid until the next call.
func (r *rows) encodedKey(number uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(r.key[:0], r.collection), number)
}

// add adds a node and returns its number.
func (r *rows) add(n *node) uint64 {
	number := r.next
	r.use(number, n)
	r.next++
	return number
}

func (r *rows) delete(number uint64) {
	if at := r.slot(number); at >= 0 {
		r.used[at].node = nil
	} else {
		r.use(number, nil)
	}
}

// write writes all changes. The collection belongs to a key from then on.
func (r *rows) write(tx *quorate.Tx, key string) {
	if r.collection == 0 {
		r.collection = newNumber(tx)
		setOwner(tx, r.collection, key)
	}
	for _, u := range r.used {
		switch {
		case u.node == nil:
			Table.Delete(tx, rowKey{r.collection, u.number})
		case u.node.changed:
			encodedRows.ReplaceEncoded(bridge.Handle(&tx.View), r.encodedKey(u.number), u.node.row)
			u.node.changed = false
		}
	}
}

// randomNumber returns a number from 1 to 2^63.
func randomNumber() uint64 { return rand.Uint64()>>1 + 1 }

// newNumber returns a number that no collection has. It is random, so it needs no counter.
func newNumber(tx *quorate.Tx) uint64 {
	for {
		number := randomNumber()
		if found, _ := next(tx, number); found != number {
			return number
		}
	}
}
