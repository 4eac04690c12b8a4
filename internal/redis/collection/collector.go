package collection

import (
	"bytes"
	"encoding/binary"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/values"
)

// Rows are deleted one by one, because the log, the memtable, snapshots and the detection of conflicts have no range deletions.
// DEL makes the first step itself, so the freed bytes are credited to the quota of its user. Each new leader audits all
// collections once, because data of v0.2.0 and a restore from rows can have garbage without a marker.

// A marker says that a collection may be garbage. It is a row of Table:
//
//	2^63+1 number   when a step last ended at this marker, in nanoseconds since 1970; 0 at first
//
// No collection has that number.
const markers = 1<<63 + 1

const (
	// stepPause is the time between two steps of the trigger, so that an entry has at most one.
	stepPause = 5 * time.Millisecond
	// markerRows is the work for a marker besides its rows, in rows.
	markerRows = 2
	// auditedMax is how many collections one Audit looks at: some 5 ms.
	auditedMax = 256
)

// Collector returns the part of a service that deletes garbage. holdsValues reports whether a key of the state is that
// of a row with two Values, of which the second one is what stored returns.
func Collector(holdsValues func(stateKey []byte) bool, stored func(quorate.Reader) Stored) quorate.Part {
	c := &collector{holdsValues, stored}
	return extension.Collecting(quorate.Trigger(extension.CollectorTrigger, c.free), c)
}

// collector implements extension.Collector.
type collector struct {
	holdsValues func(stateKey []byte) bool
	stored      func(quorate.Reader) Stored
}

// Concerns implements extension.Collector.
func (c *collector) Concerns(key []byte) bool { return c.holdsValues(key) || ownedBy(key) != 0 }

// ownedBy returns the collection whose owner is under a key of the state, 0 for any other key.
func ownedBy(key []byte) uint64 {
	rest, ok := bytes.CutPrefix(key, []byte(tablePrefix))
	if !ok || len(rest) != 16 || binary.BigEndian.Uint64(rest[8:]) != ownerNode {
		return 0
	}
	return binary.BigEndian.Uint64(rest)
}

// changesPerScan is about how many old values can be read in the time of one scan.
const changesPerScan = 4

// Note implements extension.Collector. A collection is garbage if a key had it before the entry, or got it during the
// entry, and no written key has it now.
func (c *collector) Note(state core.State, changes iter.Seq[core.KeyChange]) (written [][]byte) {
	var ended map[uint64]bool
	mark := func(number uint64, held bool) {
		if _, known := ended[number]; number == 0 || known && !held {
			return
		}
		if ended == nil {
			ended = make(map[uint64]bool)
		}
		ended[number] = !held
	}
	seen := 0
	for change := range changes {
		seen++
		if seen == changesPerScan && !hasRows(state, 0, markers) {
			return nil // so a service without collections reads few old values
		}
		if number := ownedBy(change.Key); number != 0 {
			mark(number, false)
			continue
		}
		mark(numberInRow(change.Old), false)
		mark(numberInRow(change.New), true)
	}
	for _, number := range slices.Sorted(maps.Keys(ended)) {
		if !ended[number] || !hasRows(state, number, number+1) {
			continue
		}
		key := stateKey(markers, number)
		if _, marked := state.Get(key); !marked {
			state.Replace(key, codec.AppendElements([]byte{codec.RowVersion}, values.Int(0)))
			written = append(written, key)
		}
	}
	return written
}

// hasRows reports whether a collection has a number from one up to, but not including, another one.
func hasRows(state core.ReadState, from, to uint64) bool {
	for range state.Scan(stateKey(from, 0), stateKey(to, 0)) {
		return true
	}
	return false
}

// numberInRow is numberOf for the stored row of a key, which may be nil. It does not decode the roots.
func numberInRow(row []byte) uint64 {
	if len(row) < 2 || row[0] != codec.RowVersion {
		return 0
	}
	value := row[min(1+codec.ElementBytes(row[1:]), len(row)):]
	if len(value) == 0 || values.Kind(value[0]) != values.KindList {
		return 0
	}
	_, roots, rest := codec.CutHead(value)
	if roots < 2 || values.Kind(rest[0]) != values.KindList {
		return 0
	}
	_, _, rest = codec.CutHead(rest)
	_, rest = codec.CutElement(rest) // the type
	number, _ := codec.CutElement(rest)
	return number.Uint()
}

// Audit implements extension.Collector.
func (c *collector) Audit(view *quorate.View, from uint64) (mark func(*quorate.Tx) error, position uint64) {
	var garbage []uint64
	for range auditedMax {
		number, owner := next(view, from)
		if number == 0 {
			from = 0
			break
		}
		if !owner.holds(c.stored(view), number) {
			garbage = append(garbage, number)
		}
		from = number + 1
	}
	if garbage == nil {
		return nil, from
	}
	return func(tx *quorate.Tx) error {
		for _, number := range garbage {
			Table.Put(tx, rowKey{markers, number}, values.Int(0))
		}
		return nil
	}, from
}

// free is the trigger. It deletes rows of the marked collections, for one step. It trusts no marker: only the key that owns
// a collection decides whether that is garbage.
func (c *collector) free(tx *quorate.Tx) error {
	left := newBudget()
	for key, marker := range Table.Range(tx, quorate.PrefixFields(rowKey{Collection: markers}, 1)) {
		last := time.Unix(0, marker.Int())
		if since := tx.Now().Sub(last); 0 <= since && since < stepPause && left == newBudget() {
			return quorate.BlockedUntil(last.Add(stepPause), nil)
		}
		if left.spent() || !c.freeOne(tx, key.Node, &left) {
			Table.Put(tx, key, values.Int(tx.Now().UnixNano()))
			return nil
		}
		Table.Delete(tx, key)
		left.rows -= markerRows
	}
	return nil
}

// freeOne deletes the rows of a collection unless it is live, and reports whether its marker is done.
func (c *collector) freeOne(tx *quorate.Tx, number uint64, left *budget) (done bool) {
	row, _ := Table.Get(tx, rowKey{number, ownerNode})
	return number >= markers || ownerIn(row).holds(c.stored(tx), number) || clean(tx, number, left)
}
