package backup_test

import (
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate/backup"
)

// This file is the model: what each cluster held at each moment, and what a restore must therefore return.
// It knows only what the test did and what the nodes acknowledged, and never looks at the location.

// blur is how far the time of an entry may be from the wall clock: the clock of a cluster is within 100 ms.
const blur = 150 * time.Millisecond

// span is the times t with from < t <= to.
type span struct{ from, to time.Time }

// never is the end of a span that still lasts.
var never = time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)

// has reports whether t is in the span after both of its ends were moved outward by a margin.
func (s span) has(t time.Time, margin time.Duration) bool {
	return t.After(s.from.Add(-margin)) && !t.After(s.to.Add(margin))
}

func anyHas(spans []span, t time.Time, margin time.Duration) bool {
	return slices.ContainsFunc(spans, func(s span) bool { return s.has(t, margin) })
}

// version is the state of a cluster after a write, or at its beginning.
type version struct {
	// at is when the write was sent and when it was acknowledged.
	at span
	// index is the log entry of the write; 0 at the beginning.
	index uint64
	rows  rows
}

// history is the life of one cluster.
type history struct {
	*cluster
	name, id string
	// root is the empty cluster from which this one descends, or this one.
	root     *history
	versions []version
	// runs is when the cluster ran with a majority.
	runs []span
	// rightful is true if the cluster has ever been entitled to the location.
	rightful bool
	// promised is the times that must be restorable while they are within Keep. Only a failure separates two.
	promised []span
	// revision and token are the highest that the cluster has shown.
	revision, token uint64
}

func (h *history) newest() version { return h.versions[len(h.versions)-1] }

// life is the time from the first start to the last stop.
func (h *history) life() span { return span{h.runs[0].from, h.runs[len(h.runs)-1].to} }

// safe is the end of the newest promise.
func (h *history) safe() time.Time { return h.promised[len(h.promised)-1].to }

// promiseUntil extends the newest promise.
func (h *history) promiseUntil(t time.Time) {
	if last := &h.promised[len(h.promised)-1]; t.After(last.to) {
		last.to = t
	}
}

// promiseFrom begins a promise, at the start of a cluster or after a failure that explains a gap.
func (h *history) promiseFrom(t time.Time) { h.promised = append(h.promised, span{t, t}) }

// firstUnsafeEntry returns the entry after the last write that is promised to be in the location.
func (h *history) firstUnsafeEntry() (index uint64) {
	for _, v := range h.versions {
		if !v.at.to.After(h.safe()) {
			index = v.index + 1
		}
	}
	return index
}

// during returns the states that the cluster had from one time to another, or may have had within blur.
func (h *history) during(from, to time.Time) (states []rows) {
	for i, v := range h.versions {
		began := i == 0 || v.at.from.Add(-blur).Before(to)
		lasted := i == len(h.versions)-1 || !h.versions[i+1].at.to.Add(blur).Before(from)
		if began && lasted {
			states = append(states, v.rows)
		}
	}
	return states
}

// beforeEntry returns the state before a log entry, and the time of a write next to that entry, if there is one.
func (h *history) beforeEntry(index uint64) (state rows, at time.Time) {
	state = h.versions[0].rows
	for _, v := range h.versions[1:] {
		if v.index < index {
			state = v.rows
		}
		if v.index == index || v.index+1 == index {
			at = v.at.to
		}
	}
	return state, at
}

// expectation is what a restore to a point may do.
type expectation struct {
	// states is what it may return. Any other result is wrong.
	states []rows
	// promised is true if it must not fail, except with ErrAmbiguous if contested is true.
	promised, contested bool
	// ambiguous is true if it must fail with ErrAmbiguous.
	ambiguous bool
}

func (e expectation) allows(state rows) bool {
	return slices.ContainsFunc(e.states, func(allowed rows) bool { return maps.Equal(allowed, state) })
}

// model is all histories of a location.
type model struct {
	now  func() time.Time
	keep time.Duration
	// all is the histories, in the order of their beginnings.
	all []*history
	// current is the history that owns the location, and rival a replaced one that has returned, or nil.
	current, rival *history
}

func (m *model) rightful() []*history {
	return slices.DeleteFunc(slices.Clone(m.all), func(h *history) bool { return !h.rightful })
}

func (m *model) find(id string) *history {
	for _, h := range m.all {
		if h.id == id {
			return h
		}
	}
	return nil
}

// promises reports whether a time of a history must be restorable now.
func (m *model) promises(h *history, t time.Time) bool {
	return t.After(m.now().Add(-m.keep)) && anyHas(h.promised, t, 0)
}

// expect returns what a restore to a point may do.
func (m *model) expect(at backup.Point) expectation {
	switch {
	case at.History != "":
		return m.expectOf(m.find(at.History), at)
	case at.Index > 0:
		return m.expectEntry(at)
	case !at.Time.IsZero():
		return m.expectTime(at)
	case m.rival != nil:
		return expectation{ambiguous: true}
	}
	return m.expectOf(m.current, at)
}

// expectOf is expect for one history.
func (m *model) expectOf(h *history, at backup.Point) expectation {
	switch {
	case !h.rightful:
		return expectation{}
	case at.Index > 0:
		state, written := h.beforeEntry(at.Index)
		promised := m.promises(h, written.Add(-blur)) && m.promises(h, written.Add(blur))
		return expectation{states: []rows{state}, promised: promised}
	case !at.Time.IsZero():
		return expectation{states: h.during(at.Time, at.Time), promised: m.promises(h, at.Time)}
	}
	return expectation{states: h.during(h.safe(), never), promised: h == m.current || h == m.rival || h.safe().After(m.now().Add(-m.keep))}
}

// expectEntry is expect for an index, which several histories can have: each cluster that begins empty counts from 1.
func (m *model) expectEntry(at backup.Point) (e expectation) {
	const others = 100 // more than the entries without a write in one history
	count := 0
	for _, h := range m.rightful() {
		if len(h.versions) == 1 || at.Index+others < h.versions[1].index || at.Index > h.newest().index+others {
			continue
		}
		of := m.expectOf(h, at)
		e.states = append(e.states, of.states...)
		e.promised = e.promised || of.promised
		count++
	}
	e.contested = count > 1
	return e
}

// expectTime is expect for a time, which stands for the history that ran then.
func (m *model) expectTime(at backup.Point) (e expectation) {
	var existing, running []*history
	var ended *history // the last one to end before the time
	for _, h := range m.rightful() {
		life := h.life()
		if life.has(at.Time, blur) || h.versions[0].at.has(at.Time, blur) {
			existing = append(existing, h)
		}
		if anyHas(h.runs, at.Time, -blur) {
			running = append(running, h)
		}
		if life.to.Before(at.Time) && (ended == nil || life.to.After(ended.life().to)) {
			ended = h
		}
	}
	e.contested = len(existing) > 1
	e.ambiguous = len(running) > 1 && at.Time.After(m.now().Add(-m.keep))
	sources := running
	if len(running) == 0 {
		sources = existing
		if ended != nil && !slices.ContainsFunc(existing, func(h *history) bool { return h.life().has(at.Time, -blur) }) {
			sources = append(sources, ended)
		}
	}
	for _, h := range sources {
		of := m.expectOf(h, at)
		e.states = append(e.states, of.states...)
		e.promised = e.promised || of.promised
	}
	return e
}
