package collection

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/values"
)

// Restorer is the part of a service that puts exported keys back into a live cluster.
//
// A restored collection gets a new number, because its old one may be in use or half collected. Its nodes are stored in
// steps, and its owner last. Until then they are garbage, which the audit of a leader may collect, lowest node first.
var Restorer = bridge.Extend(core.Extension{Name: "collections.restore", Value: restorer{}})

// restoreStepBytes is after how many bytes a step ends: an entry of ordinary size.
const restoreStepBytes = 512 << 10

type restorer struct{}

// PartOf implements extension.RecordRestorer.
func (restorer) PartOf(row core.Row) (group uint64, owner []byte) {
	if row.Table != tableName {
		return 0, nil
	}
	if ownedBy(row.Key) != 0 && len(row.Stored) > 1 {
		value, _ := codec.CutElement(row.Stored[1:])
		by := ownerIn(value)
		owner = acl.StateKey(by.database, by.key)
	}
	return binary.BigEndian.Uint64(row.Key[len(tablePrefix):]), owner
}

// GroupOf implements extension.RecordRestorer.
func (restorer) GroupOf(row core.Row) uint64 {
	defer func() { _ = recover() }() // Open reports an edited line
	return numberInRow(row.Stored)
}

// restored implements extension.Record.
type restored struct {
	stateKey []byte
	value    quorate.Value
	// number is the new number of the collection, 0 if it has no rows. nodes has the rows that its roots lead to.
	number uint64
	nodes  map[uint64][]byte
}

var (
	errMalformed = errors.New("the value is neither a string, an integer nor an intact collection")
	errNoParts   = fmt.Errorf("%w: they are in lines of table %q, so "+
		"pass the whole output of backup rows to rows restore, with --table and --key", extension.ErrNoParts, tableName)
)

// Open implements extension.RecordRestorer.
func (restorer) Open(row core.Row, parts map[string][]byte) (record extension.Record, err error) {
	defer func() {
		if recover() != nil { // the decoders of this package assert what an edited line may violate
			record, err = nil, errMalformed
		}
	}()
	r := &restored{stateKey: row.Key, value: valueInRow(row.Stored), nodes: make(map[uint64][]byte)}
	if TypeOf(r.value) == "" {
		return r, nil
	}
	l := Open(nil, r.value)
	if l.rows.collection != 0 {
		r.number = randomNumber()
	}
	err = r.addChildren(l, l.elements.root.indexed(), parts)
	if err == nil && l.Type == ZSet {
		err = r.addChildren(l, l.names.root.indexed(), parts)
	}
	return r, err
}

// valueInRow returns the value in the stored row of a key.
func valueInRow(row []byte) quorate.Value {
	value, _ := codec.CutElement(row[1+codec.ElementBytes(row[1:]):])
	return value
}

// addChildren collects the nodes below a parent, and checks that they have the elements that the parent counts.
func (r *restored) addChildren(l *Large, parent *node, parts map[string][]byte) error {
	for i := 0; parent.level > 0 && i < parent.len(); i++ {
		c := parent.child(i)
		row := parts[string(stateKey(l.rows.collection, c.node))]
		if row == nil {
			return errNoParts
		}
		n := &node{width: parent.width}
		isNew := r.nodes[c.node] == nil && c.node != ownerNode && c.node < l.rows.next
		if !isNew || !n.open(row[1:]) || !n.index() || n.level != parent.level-1 || n.count() != c.count {
			return errMalformed
		}
		r.nodes[c.node] = row
		if err := r.addChildren(l, n, parts); err != nil {
			return err
		}
	}
	return nil
}

// valueAs returns the value, with another number if it refers to a collection.
func (r *restored) valueAs(number uint64) quorate.Value {
	if r.number == 0 {
		return r.value
	}
	return renumbered(r.value, number)
}

// Equals implements extension.Record.
func (r *restored) Equals(view *quorate.View, stored []byte) bool {
	number := numberInRow(stored)
	if len(stored) < 2 || !bytes.Equal(stored[min(1+codec.ElementBytes(stored[1:]), len(stored)):], codec.AppendElements(nil, r.valueAs(number))) {
		return false
	}
	for node, row := range r.nodes {
		if live, _ := encodedRows.GetEncoded(bridge.Handle(view), stateKey(number, node)[len(tablePrefix):]); !bytes.Equal(live, row) {
			return false
		}
	}
	return true
}

// Steps implements extension.Record.
func (r *restored) Steps() (steps []func(*quorate.Tx) error) {
	for rest := slices.Sorted(maps.Keys(r.nodes)); len(rest) > 0; {
		count := 0
		for size := 0; count < min(len(rest), stepRowsMax) && size < restoreStepBytes; count++ {
			size += len(r.nodes[rest[count]])
		}
		nodes := rest[:count]
		rest = rest[count:]
		steps = append(steps, func(tx *quorate.Tx) error {
			for _, node := range nodes {
				encodedRows.ReplaceEncoded(bridge.Handle(&tx.View), stateKey(r.number, node)[len(tablePrefix):], r.nodes[node])
			}
			return nil
		})
	}
	return steps
}

// Commit implements extension.Record.
func (r *restored) Commit(tx *quorate.Tx) ([]byte, error) {
	if len(r.nodes) > 0 {
		if _, intact := Table.Get(tx, rowKey{r.number, slices.Min(slices.Collect(maps.Keys(r.nodes)))}); !intact {
			return nil, quorate.Errorf(quorate.CodeFailed, "a new leader has discarded the incomplete collection: restore it again, with a new call id")
		}
	}
	if r.number != 0 {
		database, key, _ := acl.CutStateKey(r.stateKey)
		multidb.InDatabase(&tx.View, database, func() { setOwner(tx, r.number, string(key)) })
	}
	// With its old revision, the key would pass a comparison with a version from before it was lost.
	return codec.AppendElements([]byte{codec.RowVersion}, values.Uint(bridge.Revision(tx)), r.valueAs(r.number)), nil
}

// Release implements extension.Record.
func (r *restored) Release(tx *quorate.Tx) error {
	if _, committed := Table.Get(tx, rowKey{r.number, ownerNode}); !committed {
		Table.Put(tx, rowKey{markers, r.number}, values.Int(0))
	}
	return nil
}
