package sim_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/testkit"
)

// readMarks reads from the final state which operations took effect, and at which revisions.
func (w *simulation) readMarks() {
	for began := w.now(); w.ctx.Err() == nil; {
		for _, p := range w.survivors() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			replies, sent, received := w.execute(ctx, p.index, []quorate.Call{mustCall(marks{})})
			cancel()
			if sent && received && replies[0].Err == nil {
				if err := replies[0].Value.Into(&w.effects); err != nil {
					w.fail("answers", "the marks are %v: %v", replies[0].Value, err)
				}
				return
			}
		}
		if w.now()-began > recoverMax {
			w.fail("progress", "%v after the last call no node answers reads: %+v", recoverMax, w.statuses())
		}
		w.sleep(20 * time.Millisecond)
	}
}

// checkEffects compares the replies that clients received with the final state. An operation took
// effect at the revision of its reply, a refused one never, and one of unknown outcome at most
// once.
func (w *simulation) checkEffects() {
	if w.effects == nil {
		return // the run failed before its end
	}
	byKey, writes := make(map[string][]*operation), make(map[uint64]*operation)
	for _, o := range stateOf[history](w).operations() {
		if o.writes() {
			w.checkEffect(o, w.effects[o.Token])
			if other := writes[o.Effect]; o.Effect > 0 && other != nil {
				w.fail("revisions", "operations %d and %d were both executed at revision %d", other.Number, o.Number, o.Effect)
			}
			writes[o.Effect] = o
		} else if o.Outcome == answered {
			o.Effect = o.Answer.Index
		}
		if o.Effect > 0 {
			byKey[o.Key] = append(byKey[o.Key], o)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if wrong := checkOrder(byKey[key]); wrong != "" {
			w.fail("revisions", "key %s: %s", key, wrong)
		}
	}
}

func (w *simulation) checkEffect(o *operation, revisions []uint64) {
	if len(revisions) > 0 {
		o.Effect = revisions[0]
	}
	applied := o.Outcome == answered && o.Answer.Code == ""
	switch {
	case len(revisions) > 1:
		w.fail("once", "operation %d took effect at each of the revisions %d", o.Number, revisions)
	case o.Outcome == notApplied && o.Effect > 0:
		w.fail("outcome", "operation %d was reported as not applied and took effect at revision %d", o.Number, o.Effect)
	case o.Outcome == answered && !applied && o.Effect > 0:
		w.fail("outcome", "operation %d failed with %s and took effect at revision %d", o.Number, o.Answer.Code, o.Effect)
	case applied && o.Effect != o.Answer.Index:
		w.fail("durability", "operation %d was acknowledged at revision %d; in the final state its revision is %d (0: no effect)",
			o.Number, o.Answer.Index, o.Effect)
	}
	if o.Outcome == answered {
		o.Effect = o.Answer.Index
	}
}

// checkOrder describes the first wrong reply among the operations of one key, or returns "".
// Executed in the order of their revisions, each must lead to its reply, also a stale read. It
// sorts operations.
func checkOrder(operations []*operation) string {
	place := func(o *operation) uint64 {
		if o.writes() {
			return 2 * o.Effect
		}
		return 2*o.Effect + 1 // a read sees the write of its revision
	}
	slices.SortStableFunc(operations, func(a, b *operation) int { return cmp.Compare(place(a), place(b)) })
	var state content
	for _, o := range operations {
		now, reply := step(state, o)
		reply.Index = o.Answer.Index
		if o.Outcome == answered && reply != o.Answer {
			return fmt.Sprintf("operation %d, %s, was answered %+v, but on %.24q the answer is %+v", o.Number, o.Name, o.Answer, state, reply)
		}
		state = now
	}
	return ""
}

// hasMark reports whether the entry contains the mark of an operation.
func (r logEntry) hasMark(token int64) bool {
	_, writes, err := entry.Read(r.data)
	decoder := entry.NewWriteDecoder(writes, nil)
	// A key of a table is its name, a zero byte and here an int64, whose first bit is flipped.
	key := binary.BigEndian.AppendUint64([]byte(markName+"\x00"), uint64(token)^1<<63)
	for one, ok := decoder.Next(); ok && err == nil; one, ok = decoder.Next() {
		if bytes.Equal(one.Key[1:], key) {
			return true
		}
	}
	return false
}

// durable checks the first reply of an operation when it arrives: the synced disks of a majority
// must hold an entry with its transaction, or a snapshot that covers it. The majority is that of the
// configuration in the log before the entry, or of a later one. A destroyed disk counts with what it
// held before.
func (w *simulation) durable(o *operation) {
	entries, configurations := w.entriesOf(o.Answer.Index)
	var short []string
	for _, e := range entries {
		if o.Answer.Code == "" && !e.hasMark(o.Token) {
			continue
		}
		var before configuration
		for _, c := range configurations {
			if c.index < e.index && c.index > before.index && w.onMajority(c.logEntry, c) {
				before = c
			}
		}
		for _, c := range configurations {
			if c.index < before.index {
				continue
			}
			if w.onMajority(e, c) {
				return
			}
			short = append(short, fmt.Sprintf("%d of %d", w.holders(e, c.voters), len(c.voters)))
		}
	}
	w.fail("durability", "operation %d was acknowledged at revision %d, whose entry is on the disks of %v voters", o.Number, o.Answer.Index, short)
}

// checkMerges applies the merge rule to the committed log: an entry takes effect only on the state
// on which it was executed. It compares the revisions with those of the nodes, and returns the
// number of skipped entries.
func (w *simulation) checkMerges() (skipped int) {
	var revision, before uint64
	known := true // revision is the one after the previous entry
	for _, index := range slices.Sorted(maps.Keys(w.committed)) {
		r := w.committed[index]
		known = known && index == before+1 // an entry that was truncated at once may be missing
		before = index
		h, _, err := entry.Read(r.data)
		if r.kind != 0 || err != nil {
			continue
		}
		switch {
		case h.Term != r.term || known && !h.NoOp && h.Base != revision:
			skipped++
		case h.NoOp:
			revision++
		default:
			// This also holds after a gap: the leader of a term proposes its entries one after the
			// other.
			revision, known = h.Base+h.Count, true
		}
		if had, seen := w.revisions[index]; seen && known && had != revision {
			w.fail("merge", "after entry %d a node had revision %d; by the merge rule it is %d", index, had, revision)
			return skipped
		}
	}
	return skipped
}

// With one follower away, an entry is on a majority only once the leader has synced it. Few random plans have both faults.
// A single round does not always reveal an early reply, so the faults repeat.
func TestDurability_WhileTheLeaderSyncsSlowly(t *testing.T) {
	testkit.Long(t)
	const rounds, round = 8, 4 * time.Second
	var faults []fault
	for i := range rounds {
		at := 3*time.Second + time.Duration(i)*round
		faults = append(faults,
			fault{At: at, For: round / 2, Kind: isolate, Aim: "follower"},
			fault{At: at, For: round / 2, Kind: slowDisk, Aim: "leader", Dice: 2})
	}
	w := runPlan(t, plan{
		Seed: 1, Nodes: 3, Safety: time.Second + rounds*round, ElectionTimeout: 300 * time.Millisecond,
		SnapshotEntries: 1 << 20, SegmentBytes: 32 << 10, MemtableBytes: 32 << 20, CallTimeout: time.Second,
		Load:  load{Clients: 3, Keys: 1, KeyOps: 50, Think: 50 * time.Millisecond, Timeout: 200 * time.Millisecond, ValueBytes: 8},
		Links: links{Delay: time.Millisecond}, Clocks: make([]clockPlan, 3),
		Faults: faults,
	}).sim
	for _, finding := range w.findings() {
		t.Error(finding)
	}
	if w.stats.faults[isolate] != rounds || w.stats.faults[slowDisk] != rounds {
		t.Errorf("the faults were %v", w.stats.faults)
	}
}

// entriesOf returns the entries that create a revision, and all configurations that a disk has stored so far.
func (w *simulation) entriesOf(revision uint64) ([]logEntry, []configuration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.transactions[revision], slices.Clone(w.configurations)
}
