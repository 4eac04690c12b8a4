package core

import (
	"fmt"
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
	"github.com/quorate/quorate/values"
)

// An index that is marked as ready has exactly the entries of its table's rows, unless a release has changed its function. To look up
// the entry of each row would cost a random read, and a group of totals does not name its rows. So a comparison keeps one checksum
// for each index. One pass over the table adds the entries that each row should have, and a pass over the index subtracts those that
// are stored. The index matches if nothing is left. This works only if all steps read the same state.
//
// The checksum names no row, and says nothing if a row could not be added. Only then does the comparison look up each entry.

// Comparison compares some ready indexes of one table with its rows. It only reads.
type Comparison struct {
	// NamesRows makes the comparison count and name the rows that differ, which is slow. Otherwise it only finds that some do.
	NamesRows bool
	// GuardOf returns the guard around the function of an index. It may be nil. A step calls End of each guard.
	GuardOf func(index.ID) RowGuard

	table   *Table
	indexes []*comparedIndex
	// passes is what remains to be read. The first pass has begun.
	passes []comparisonPass
	// calling is the index whose function the running step has called last, and nil between steps.
	calling atomic.Pointer[comparedIndex]
}

// comparedIndex is the comparison of one index so far.
type comparedIndex struct {
	*Index
	finding schema.Finding
	guard   RowGuard
	balance uint64
	// added is true once a row is in the checksum. skipped is the key of a row that was left out, or nil. Its entries cannot be computed: it
	// cannot be decoded, which is no fault of the index, or has yet to be converted, and the rehearsal compares it.
	added   bool
	skipped []byte
	// refused is true once a row was found that no ready index can hold.
	refused bool
}

// comparisonPass reads one range of the state.
type comparisonPass struct {
	rest  keyRange
	visit func(view *Handle, key, value []byte)
	// keysOnly means that visit needs no values, and so calls no function of the service.
	keysOnly bool
	// looksUp is the index for which visit looks up other keys, or nil.
	looksUp *comparedIndex
	// finish, if not nil, is called at the end of the range.
	finish func()
}

// NewComparison returns the comparison of some indexes of a service, which belong to one table.
func NewComparison(s *Service, ids []index.ID) *Comparison {
	c := &Comparison{table: s.indexes[ids[0].Name].table}
	c.passes = []comparisonPass{{rest: prefixRange(c.table.prefix), visit: c.addRow}}
	for _, id := range ids {
		x := &comparedIndex{Index: s.indexes[id.Name], finding: schema.Finding{Kind: schema.IndexDiffers, Table: id.Table, Index: id.Name}}
		c.indexes = append(c.indexes, x)
		c.passes = append(c.passes, comparisonPass{rest: prefixRange(x.prefix), visit: x.subtract, keysOnly: x.kind != totals, finish: func() { c.judge(x) }})
	}
	return c
}

// Done reports whether the comparison needs no further step.
func (c *Comparison) Done() bool { return len(c.passes) == 0 }

// Finding returns the result for the index with a number, once the comparison is done. Its Count is 0 if the index matches.
func (c *Comparison) Finding(i int) schema.Finding { return c.indexes[i].finding }

// Obstacle returns why the comparison of the index with a number has found no difference, and yet proves nothing; or nil. Nothing tells
// what a row that cannot be decoded has added to totals.
func (c *Comparison) Obstacle(i int) error {
	if x := c.indexes[i]; x.kind == totals && x.finding.Count == 0 && x.balance != 0 {
		return Errorf(CodeFailed, "the totals %q cannot be compared with their rows, since %s cannot be read: replace or delete it",
			x.Name, x.table.rowName(x.skipped))
	}
	return nil
}

// Hanging returns the index whose function has not returned from an abandoned step, if there is one. Any goroutine may call it.
func (c *Comparison) Hanging() (id index.ID, hangs bool) {
	if x := c.calling.Load(); x != nil {
		return x.ID, true
	}
	return id, false
}

// Query returns the operation that makes the next step in this process, under the limits of a query. If it fails, only Hanging may be used.
func (c *Comparison) Query(service *Service) *Operation {
	run := func(view *Handle, _ [][]byte) (values.Value, error) {
		defer c.calling.Store(nil)
		for _, x := range c.indexes {
			if x.guard = (unguarded{}); c.GuardOf != nil {
				x.guard = c.GuardOf(x.ID)
			}
			defer x.guard.End()
		}
		c.step(view)
		return values.Value{}, nil
	}
	return &Operation{name: "Inspection", service: service, run: run, info: OperationInfo{Container: true, UserCode: InBody}}
}

// step reads the next keys. It continues with further passes, so that a small table takes one step.
func (c *Comparison) step(view *Handle) {
	// The time counts from the first key. In an old state, the seek passes all keys that were written later, and can alone take
	// longer than a step. Each step would then read one row.
	var began time.Time
	read := 0
	for !c.Done() {
		pass := &c.passes[0]
		// A function may keep the strings of a row, so only keys may be borrowed.
		scan := BatchScan{Start: pass.rest.start, End: pass.rest.end, KeysOnly: pass.keysOnly, Borrowed: pass.keysOnly}
	keys:
		for batch := range view.scanBatches(scan) {
			if began.IsZero() {
				began = time.Now()
			}
			for _, one := range batch {
				if pass.looksUp != nil && pass.looksUp.finding.Count > 0 && !c.NamesRows {
					break keys
				}
				if !view.expired(one.Key) { // a row and its entries expire together, but are deleted separately
					pass.visit(view, one.Key, one.Value)
				}
				if read++; read == rehearsalKeysMax || !pass.keysOnly && time.Since(began) >= rehearsalTimeMax {
					pass.rest.start = successor(one.Key)
					return
				}
			}
		}
		finish := pass.finish
		if c.passes = c.passes[1:]; finish != nil {
			finish()
		}
	}
}

// addRow adds the entries of a row to the checksums. It decodes the row once for all indexes.
func (c *Comparison) addRow(view *Handle, rowKey, stored []byte) {
	var row *Slot
	var room [1][]byte
	isOlder := c.table.version > 1 && c.table.isOlder(stored)
	for _, x := range c.indexes {
		if isOlder && x.kind != totals { // totals count each row as converted: see totalsName
			x.skipped = rowKey
			continue
		}
		c.calling.Store(x)
		refusal := x.guard.Visit(rowKey, stored, func() {
			if row == nil {
				isHidden := false
				err := view.attempt(func() {
					if isHidden = view.hidden(rowKey, stored); !isHidden {
						row = c.table.decodeInPlace(view, rowKey, stored)
					}
				})
				if err != nil {
					x.skipped = rowKey
				}
				if err != nil || isHidden {
					return
				}
			}
			own, err := x.entries(view, rowKey, row, room[:0])
			if err != nil || x.kind == totals && x.countsExpiring(own, view.state.Expiry(rowKey) != 0) {
				x.refuse(rowKey, "it cannot be counted")
			}
			x.add(own)
		})
		if refusal != nil { // the release that has stored the row had another function
			x.refuse(rowKey, refusal.Error())
		}
	}
	if row != nil {
		row.Release()
	}
}

// refuse notes a row that no ready index can hold. Totals name it at once, since they have no lookups.
func (x *comparedIndex) refuse(rowKey []byte, why string) {
	if x.refused = true; x.kind == totals {
		addExample(&x.finding, func() string { return x.table.keyText(rowKey) + ": " + why })
	}
}

// The checksum wraps around at 64 bits. Each process has its own seeds, so no rows are known that hide a difference.
var entrySeed, sumSeed = maphash.MakeSeed(), maphash.MakeSeed()

// weigh returns the share of some rows of a group in the checksum, which is linear in their count and sum. The weights are odd, so that
// no single difference can vanish.
func weigh(groupKey []byte, count uint64, sum int64) uint64 {
	return (maphash.Bytes(entrySeed, groupKey)|1)*count + (maphash.Bytes(sumSeed, groupKey)|1)*uint64(sum)
}

// add adds the entries of a row to the checksum.
func (x *comparedIndex) add(own entryList) {
	x.added = true
	for _, entry := range own {
		if x.kind == totals {
			groupKey, amount := splitAmount(entry)
			x.balance += weigh(groupKey, 1, amount)
		} else {
			x.balance += maphash.Bytes(entrySeed, entry)
		}
	}
}

// subtract takes a stored entry or group from the checksum. A damaged group subtracts nothing, and so leaves its rows over.
func (x *comparedIndex) subtract(_ *Handle, key, value []byte) {
	if x.kind != totals {
		x.balance -= maphash.Bytes(entrySeed, key)
		return
	}
	group, _ := index.ReadGroup(value)
	sum, _ := group.Sum()
	x.balance -= weigh(key, group.Count, sum)
}

// judge is called when the checksum of an index is complete. It adds the passes with lookups if they are needed.
func (c *Comparison) judge(x *comparedIndex) {
	differs := x.refused || x.balance != 0 && x.skipped == nil
	// What is left may be the entries of the skipped rows. If all rows were skipped, there is nothing to compare.
	undecided := x.balance != 0 && x.skipped != nil && x.added
	switch {
	case x.kind == totals:
		if differs && x.finding.Count == 0 {
			addExample(&x.finding, func() string { return "the count or the sum of a group" })
		}
	case differs && !c.NamesRows:
		x.finding.Count = 1
	case differs || undecided:
		calling := func(visit func(*Handle, []byte, []byte)) func(*Handle, []byte, []byte) {
			return func(view *Handle, key, value []byte) {
				c.calling.Store(x)
				visit(view, key, value)
			}
		}
		c.passes = append(c.passes,
			comparisonPass{rest: prefixRange(c.table.prefix), visit: calling(x.lookUpEntries), looksUp: x},
			comparisonPass{rest: prefixRange(x.prefix), visit: calling(x.lookUpRow), looksUp: x})
	}
}

// lookUpEntries counts a row that lacks one of its entries, or cannot have them.
func (x *comparedIndex) lookUpEntries(view *Handle, rowKey, stored []byte) {
	refusal := x.guard.Visit(rowKey, stored, func() {
		if own, known, err := x.expectedEntries(view, rowKey, stored); known && (err != nil || !x.hasAll(view, own)) {
			addExample(&x.finding, func() string { return x.table.keyText(rowKey) + " is missing" })
		}
	})
	if refusal != nil {
		addExample(&x.finding, func() string { return fmt.Sprintf("%s: %v", x.table.keyText(rowKey), refusal) })
	}
}

// lookUpRow counts an entry that its row would not get.
func (x *comparedIndex) lookUpRow(view *Handle, entry, value []byte) {
	rowKey := x.rowKey(view, entry, value)
	if stored, found := view.state.Get(rowKey); found && !view.expired(rowKey) {
		matches := true
		_ = x.guard.Visit(rowKey, stored, func() { // a row that is refused has been counted
			own, known, _ := x.expectedEntries(view, rowKey, stored)
			matches = !known || own.has(entry)
		})
		if matches {
			return
		}
	}
	addExample(&x.finding, func() string { return x.table.keyText(rowKey) + " has a wrong entry" })
}

// expectedEntries is storedEntries. But known is false for a row that a comparison skips.
func (x *Index) expectedEntries(view *Handle, rowKey, stored []byte) (own entryList, known bool, err error) {
	if x.table.version > 1 && x.table.isOlder(stored) {
		return nil, false, nil
	}
	known = view.attempt(func() { own, err = x.storedEntries(view, rowKey, stored) }) == nil
	return own, known, err
}
