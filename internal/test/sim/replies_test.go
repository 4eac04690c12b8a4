package sim_test

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
)

// recordReply records the reply to one attempt.
func (o *operation) recordReply(w *simulation, node int, reply quorate.Reply, floor uint64) {
	code := quorate.CodeOf(reply.Err)
	switch {
	case quorate.OutcomeUnknown(reply.Err):
		o.recordUnknown(w, node)
		return
	case reply.Err != nil && (reply.Revision == 0 || code == quorate.CodeIDReused || code == quorate.CodeOverloaded || code == quorate.CodeTooLarge):
		o.recordRefused(w, node, string(code))
		return
	case reply.Revision == 0:
		w.fail("answers", "operation %d was answered without a revision", o.Number)
		return
	}
	got := answer{Value: contentOf(reply.Value), Code: code, Index: reply.Revision}
	if failure, ok := errors.AsType[*quorate.Error](reply.Err); ok {
		got.There = contentOf(failure.Value)
	}
	if o.Stale > 0 {
		o.recordStale(w, node, got, reply.Age)
		return
	}
	o.recordAnswer(w, node, got, floor)
}

// recordAnswer records an answer of the state machine. All later ones must equal the first.
func (o *operation) recordAnswer(w *simulation, node int, got answer, floor uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.Tries = append(o.Tries, try{w.now().String(), node, string(got.Value) + string(got.Code), got.Index})
	if o.Outcome == answered {
		if o.writes() && got != o.Answer {
			w.fail("answers", "operation %d under id %q was answered %+v and later %+v", o.Number, o.ID, o.Answer, got)
		}
		return
	}
	o.Outcome, o.Answer, o.Returned = answered, got, stateOf[history](w).tick.Add(1)
	switch {
	case o.writes() && got.Index <= o.floor:
		w.fail("order", "operation %d took effect at revision %d, before revision %d, which was acknowledged before the call", o.Number, got.Index, o.floor)
	case !o.writes() && got.Index < floor:
		w.fail("order", "operation %d, a read through n%d, saw revision %d; a reply from revision %d had arrived before the call",
			o.Number, node, got.Index, floor)
	}
	w.replySeen(got.Index)
	if o.writes() {
		w.durable(o)
	}
}

// recordStale records the answer to a stale read. It must include everything that was acknowledged
// longer ago than the age that it reports.
func (o *operation) recordStale(w *simulation, node int, got answer, age time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.Tries = append(o.Tries, try{w.now().String(), node, string(got.Value) + string(got.Code), got.Index})
	o.Outcome, o.Answer, o.Returned = answered, got, stateOf[history](w).tick.Add(1)
	w.stats.countStaleRead(age)
	if age > o.Stale {
		w.fail("age", "operation %d, a read through n%d, allows an age of %v and got %v", o.Number, node, o.Stale, age)
	}
	w.checkAge(o.Number, node, got.Index, age)
}

// checkAge checks that a stale read includes each reply that is older than the age that it reports.
func (w *simulation) checkAge(operation, node int, revision uint64, age time.Duration) {
	complete := w.now() - age
	if floor := w.newestBefore(complete); revision < floor && !(w.machines[node].justStarted() && w.isDateOfEntry(complete, revision)) {
		w.fail("age", "operation %d, a read through n%d, saw revision %d and reports an age of %v; a reply from revision %d had arrived by then",
			operation, node, revision, age, floor)
	}
}

// justStarted reports whether a leader may not have answered the node yet. Until then, the age of its
// state counts from the date in its newest entry, and is wrong by as much as the wall clocks of the
// cluster are (docs/operate/recovery.md).
func (p *machine) justStarted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.process == nil || p.sim.now()-p.process.began <= recoverMax
}

// isDateOfEntry reports whether a moment is exactly the time of day in an entry up to a revision.
func (w *simulation) isDateOfEntry(moment time.Duration, revision uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	entries := slices.Collect(maps.Values(w.committed))
	for _, written := range w.transactions {
		entries = append(entries, written...)
	}
	return slices.ContainsFunc(entries, func(e logEntry) bool {
		h, _, err := entry.Read(e.data)
		return e.kind == 0 && err == nil && h.Base+h.Count <= revision && h.Time.Date(h.Offset).Equal(w.began.Add(moment))
	})
}

// recordUnknown records an attempt of unknown outcome.
func (o *operation) recordUnknown(w *simulation, node int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.Tries = append(o.Tries, try{At: w.now().String(), Node: node, Said: "unknown"})
	if o.Outcome == notApplied {
		o.Outcome = unknown
	}
}

// recordRefused records an attempt without effect. The operation has none if no attempt had.
func (o *operation) recordRefused(w *simulation, node int, said string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.Outcome == unknown && len(o.Tries) == 0 {
		o.Outcome = notApplied
	}
	o.Tries = append(o.Tries, try{At: w.now().String(), Node: node, Said: said})
}
