package sim_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate"
)

// readMarks reads from the final state which operations took effect, and at which revisions.
func readMarks(w *simulation) {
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
func checkEffects(w *simulation) {
	if w.effects == nil {
		return // the run failed before its end
	}
	byKey, writes := make(map[string][]*operation), make(map[uint64]*operation)
	for _, o := range stateOf[history](w).operations() {
		if o.writes() {
			checkEffect(w, o, w.effects[o.Token])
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

func checkEffect(w *simulation, o *operation, revisions []uint64) {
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
