package checker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/workload"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// ReadMarks reads from the final state which operations took effect, and at which revisions.
func ReadMarks(w *world.World) {
	for began := w.Now(); w.Ctx.Err() == nil; {
		for _, p := range w.Survivors() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			replies, sent, received := w.Execute(ctx, p.Index, []quorate.Call{service.MustCall(service.Marks{})})
			cancel()
			if sent && received && replies[0].Err == nil {
				if err := replies[0].Value.Into(&w.Effects); err != nil {
					w.Fail("answers", "the marks are %v: %v", replies[0].Value, err)
				}
				return
			}
		}
		if w.Now()-began > plan.RecoverMax {
			w.Fail("progress", "%v after the last call no node answers reads: %+v", plan.RecoverMax, w.Statuses())
		}
		w.Sleep(20 * time.Millisecond)
	}
}

// checkEffects compares the replies that clients received with the final state. An operation took
// effect at the revision of its reply, a refused one never, and one of unknown outcome at most
// once.
func checkEffects(w *world.World) {
	if w.Effects == nil {
		return // the run failed before its end
	}
	byKey, writes := make(map[string][]*workload.Operation), make(map[uint64]*workload.Operation)
	for _, o := range world.StateOf[workload.History](w).Operations() {
		if o.Writes() {
			CheckEffect(w, o, w.Effects[o.Token])
			if other := writes[o.Effect]; o.Effect > 0 && other != nil {
				w.Fail("revisions", "operations %d and %d were both executed at revision %d", other.Number, o.Number, o.Effect)
			}
			writes[o.Effect] = o
		} else if o.Outcome == workload.Answered {
			o.Effect = o.Answer.Index
		}
		if o.Effect > 0 {
			byKey[o.Key] = append(byKey[o.Key], o)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		if wrong := CheckOrder(byKey[key]); wrong != "" {
			w.Fail("revisions", "key %s: %s", key, wrong)
		}
	}
}

// CheckEffect compares the outcome of a write with the revisions of its marks, and sets its Effect.
func CheckEffect(w *world.World, o *workload.Operation, revisions []uint64) {
	if len(revisions) > 0 {
		o.Effect = revisions[0]
	}
	applied := o.Outcome == workload.Answered && o.Answer.Code == ""
	switch {
	case len(revisions) > 1:
		w.Fail("once", "operation %d took effect at each of the revisions %d", o.Number, revisions)
	case o.Outcome == workload.NotApplied && o.Effect > 0:
		w.Fail("outcome", "operation %d was reported as not applied and took effect at revision %d", o.Number, o.Effect)
	case o.Outcome == workload.Answered && !applied && o.Effect > 0:
		w.Fail("outcome", "operation %d failed with %s and took effect at revision %d", o.Number, o.Answer.Code, o.Effect)
	case applied && o.Effect != o.Answer.Index:
		w.Fail("durability", "operation %d was acknowledged at revision %d; in the final state its revision is %d (0: no effect)",
			o.Number, o.Answer.Index, o.Effect)
	}
	if o.Outcome == workload.Answered {
		o.Effect = o.Answer.Index
	}
}

// CheckOrder describes the first wrong reply among the operations of one key, or returns "".
// Executed in the order of their revisions, each must lead to its reply, also a stale read. It
// sorts operations.
func CheckOrder(operations []*workload.Operation) string {
	place := func(o *workload.Operation) uint64 {
		if o.Writes() {
			return 2 * o.Effect
		}
		return 2*o.Effect + 1 // a read sees the write of its revision
	}
	slices.SortStableFunc(operations, func(a, b *workload.Operation) int { return cmp.Compare(place(a), place(b)) })
	var state workload.Content
	for _, o := range operations {
		now, reply := step(state, o)
		reply.Index = o.Answer.Index
		if o.Outcome == workload.Answered && reply != o.Answer {
			return fmt.Sprintf("operation %d, %s, was answered %+v, but on %.24q the answer is %+v", o.Number, o.Name, o.Answer, state, reply)
		}
		state = now
	}
	return ""
}
