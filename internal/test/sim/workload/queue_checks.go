package workload

import (
	"slices"

	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// checkOutcomes checks that each call has had the effect that its caller was told, and none has taken two items.
func (q *queueClients) checkOutcomes(items map[int]service.ItemFate) {
	w := q.sim
	taken := make(map[int][]int) // by token
	for number, one := range q.pushes {
		fate, pushed := items[number]
		if one.outcome == Answered && !pushed || one.outcome == NotApplied && pushed {
			w.Fail("queue-once", "the push of item %d is %s, and the state has %+v", number, one.outcome, fate)
		}
		if fate.Taken > 0 {
			taken[fate.Token] = append(taken[fate.Token], number)
		}
	}
	for token, one := range q.takes {
		var told []int
		if one.item != noItem {
			told = []int{one.item}
		}
		if len(taken[token]) > 1 || one.outcome != Unknown && !slices.Equal(taken[token], told) {
			w.Fail("queue-once", "take %d is %s with the items %d, and has taken %d: %+v", token, one.outcome, told, taken[token], one.attempts)
		}
	}
	w.Stats.CountWaits(len(taken), 0)
}

// checkItem checks who has got an item, and when.
func (q *queueClients) checkItem(number int, items map[int]service.ItemFate) {
	fate, spans := items[number], q.sim.SteadySpans()
	q.checkNobodySleeps(number, fate, spans)
	if fate.Taken == 0 {
		return
	}
	q.checkTakerPresent(number, fate, spans)
	servedBefore := make(map[int]bool)
	for _, other := range items {
		if other.Taken > 0 && other.Taken <= fate.Taken {
			servedBefore[other.Token] = true
		}
	}
	for token := range q.takes {
		if !servedBefore[token] {
			q.checkNotOvertaken(token, number, fate, spans)
		}
	}
}

// checkNobodySleeps checks that no call waits for long in a steady cluster while an item is there.
func (q *queueClients) checkNobodySleeps(number int, fate service.ItemFate, spans []world.Span) {
	w := q.sim
	from, to := w.Timeline.Reached(fate.Pushed), world.Never
	if fate.Taken > 0 {
		to = w.Timeline.Reached(fate.Taken)
	}
	limit := 2*w.Plan.LatencyMax() + plan.CallSteps*plan.CommandTimeUsual
	if w.Plan.Load.Slow {
		limit += plan.PausesMax
	}
	for token, one := range q.takes {
		for _, a := range one.attempts {
			for _, s := range spans {
				if slept := s.Overlap(max(from, a.began), min(to, a.until)); s.Nodes.Has(a.node) && slept > limit {
					w.Fail("queue-sleep", "take %d waits for %v of the span %+v, while item %d is there from %v: %+v", token, slept, s, number, from, a)
				}
			}
		}
	}
}

// checkTakerPresent checks that an item was not taken by a call whose caller had gone before the item was pushed. A
// leader learns immediately of a caller who leaves a steady cluster, and else when its node has been silent.
func (q *queueClients) checkTakerPresent(number int, fate service.ItemFate, spans []world.Span) {
	w, pushed := q.sim, q.pushes[number].sent
	attempts := q.takes[fate.Token].attempts
	for _, a := range attempts {
		known := a.canceled + w.Plan.LatencyMax()
		withdrawn := known < pushed && slices.ContainsFunc(spans, func(s world.Span) bool { return s.Nodes.Has(a.node) && s.From <= a.began && known <= s.To })
		// The last messages of the node may be slow, and so may the start of its next process.
		silent := slices.ContainsFunc(spans, func(s world.Span) bool { return a.lost < s.From-plan.PausesMax && s.From <= pushed })
		if !withdrawn && !silent {
			return
		}
	}
	w.Fail("queue-gone", "take %d has got item %d, which was pushed at %v, after its caller had gone: %+v", fate.Token, number, pushed, attempts)
}

// checkNotOvertaken checks that a take was not waiting in a steady cluster when one that began later got an item. The
// place of a take is only as exact as the latency with which it has reached that leader, perhaps after a failover.
func (q *queueClients) checkNotOvertaken(token, number int, fate service.ItemFate, spans []world.Span) {
	w, attempts := q.sim, q.takes[fate.Token].attempts
	if len(attempts) > 1 {
		return // it is not known which one was served
	}
	served := attempts[0]
	from, to := max(served.began, q.pushes[number].sent), w.Timeline.Reached(fate.Taken)
	for _, a := range q.takes[token].attempts {
		waits := a.began+w.Plan.LatencyMax() < served.began && to+w.Plan.LatencyMax() < a.until
		promised := slices.ContainsFunc(spans, func(s world.Span) bool {
			hasItsPlace := s.From <= a.began || w.Plan.Links.Stalls == 0 && s.LinksCalm <= max(a.began, s.TermBegan)
			return s.Nodes.Has(a.node) && hasItsPlace && s.From <= from && to <= s.To
		})
		if waits && promised {
			w.Fail("queue-order", "take %d has got item %d at %v, and take %d began before it: %+v and %+v", fate.Token, number, to, token, served, a)
		}
		if promised && served.began+w.Plan.LatencyMax() < a.began && a.began+w.Plan.LatencyMax() < from && to < a.until {
			w.Stats.CountWaits(0, 1)
		}
	}
}
