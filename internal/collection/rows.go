package collection

import (
	"encoding/binary"
	"math/rand/v2"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/invariant"
)

// Table has the rows of all large collections. A service that has any lists it.
var Table = quorate.NewTable[rowKey, quorate.Value]("collections")

// Under returns Table for the service that has the keys of the collections. The rights for a collection are
// those for its key, which each command reads and each change writes. Garbage belongs to no key.
func Under(stored func(quorate.Reader) Stored) quorate.Part {
	return internal.Indirect(Table, func(view *quorate.View, keys acl.Ranges) (owned []quorate.Bound[rowKey]) {
		for number, owner := next(view, 0); number != 0; number, owner = next(view, number+1) {
			if keys.Contain([]byte(acl.KeyTable+"\x00"+owner)) && numberOf(stored(view)(owner)) == number {
				owned = append(owned, quorate.PrefixFields(rowKey{Collection: number}, 1))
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
	grown      bool   // a node was added
	// nodes has the nodes that were used. nil is one to delete.
	nodes map[uint64]*node
	// added is memory for the elements that a splice adds.
	added []byte
	key   [16]byte // memory for encodedKey
	// reusable has the first results of newNode, of which inUse were returned since the last reset.
	reusable []*node
	inUse    int
}

// reusableMax is how many nodes are kept for reuse. A command on one element needs fewer.
const reusableMax = 16

// newNode returns a node without items.
func (r *rows) newNode(level int) *node {
	if r.inUse == reusableMax {
		return &node{level: level, width: r.width}
	}
	if r.inUse == len(r.reusable) {
		r.reusable = append(r.reusable, new(node))
	}
	n := r.reusable[r.inUse]
	r.inUse++
	n.level, n.width = level, r.width
	return n
}

// reset clears r and keeps its memory. It returns false instead if that may be large.
func (r *rows) reset() bool {
	if r.inUse == reusableMax || cap(r.added) > BytesMax {
		return false
	}
	for _, n := range r.reusable[:r.inUse] {
		*n = node{ends: n.ends[:0], counts: n.counts[:0], scratch: n.scratch}
	}
	clear(r.nodes)
	*r = rows{nodes: r.nodes, reusable: r.reusable, added: r.added}
	return true
}

// node returns a node, which may be changed.
func (r *rows) node(number uint64) *node {
	n, used := r.nodes[number]
	if !used {
		n = r.read(number)
		r.nodes[number] = n
	}
	return n
}

// read returns a node without keeping it.
func (r *rows) read(number uint64) *node {
	if n, used := r.nodes[number]; used {
		return n
	}
	row, _ := internal.GetEncoded(Table, r.from, r.encodedKey(number))
	n := r.newNode(0)
	ok := n.openRow(row)
	if !ok {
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
	r.nodes[number], r.grown, r.next = n, true, r.next+1
	return number
}

func (r *rows) delete(number uint64) { r.nodes[number] = nil }

// write writes all changes. The collection belongs to a key from then on.
func (r *rows) write(tx *quorate.Tx, key string) {
	if r.collection == 0 {
		r.collection = newNumber(tx)
		setOwner(tx, r.collection, key)
	}
	for number, n := range r.nodes {
		switch {
		case n == nil:
			Table.Delete(tx, rowKey{r.collection, number})
		case n.changed:
			internal.PutEncoded(Table, tx, r.encodedKey(number), n.row)
		}
	}
}

// randomNumber returns a number from 1 to 2^63.
func randomNumber() uint64 { return rand.Uint64()>>1 + 1 }

// newNumber returns a number that no collection has. It is random so that Sweep can begin at a random one.
func newNumber(tx *quorate.Tx) uint64 {
	for {
		number := randomNumber()
		if found, _ := next(tx, number); found != number {
			return number
		}
	}
}
