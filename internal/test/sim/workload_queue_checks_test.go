package sim_test

import "slices"

// checkOutcomes checks that each call has had the effect that its caller was told, and none has taken two items.
func (q *queueClients) checkOutcomes(items map[int]itemFate) {
	w := q.sim
	taken := make(map[int][]int) // by token
	for number, one := range q.pushes {
		fate, pushed := items[number]
		if one.outcome == answered && !pushed || one.outcome == notApplied && pushed {
			w.fail("queue-once", "the push of item %d is %s, and the state has %+v", number, one.outcome, fate)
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
		if len(taken[token]) > 1 || one.outcome != unknown && !slices.Equal(taken[token], told) {
			w.fail("queue-once", "take %d is %s with the items %d, and has taken %d: %+v", token, one.outcome, told, taken[token], one.attempts)
		}
	}
	w.stats.countWaits(len(taken), 0)
}

// checkItem checks who has got an item, and when.
func (q *queueClients) checkItem(number int, items map[int]itemFate) {
	fate, spans := items[number], q.sim.steadySpans()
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
func (q *queueClients) checkNobodySleeps(number int, fate itemFate, spans []span) {
	w := q.sim
	from, to := w.timeline.reached(fate.Pushed), never
	if fate.Taken > 0 {
		to = w.timeline.reached(fate.Taken)
	}
	limit := 2*w.plan.latencyMax() + callSteps*commandTimeUsual
	if w.plan.Load.Slow {
		limit += pausesMax
	}
	for token, one := range q.takes {
		for _, a := range one.attempts {
			for _, s := range spans {
				if slept := s.overlap(max(from, a.began), min(to, a.until)); s.nodes.has(a.node) && slept > limit {
					w.fail("queue-sleep", "take %d waits for %v of the span %+v, while item %d is there from %v: %+v", token, slept, s, number, from, a)
				}
			}
		}
	}
}

// checkTakerPresent checks that an item was not taken by a call whose caller had gone before the item was pushed. A
// leader learns immediately of a caller who leaves a steady cluster, and else when its node has been silent.
func (q *queueClients) checkTakerPresent(number int, fate itemFate, spans []span) {
	w, pushed := q.sim, q.pushes[number].sent
	attempts := q.takes[fate.Token].attempts
	for _, a := range attempts {
		known := a.canceled + w.plan.latencyMax()
		withdrawn := known < pushed && slices.ContainsFunc(spans, func(s span) bool { return s.nodes.has(a.node) && s.from <= a.began && known <= s.to })
		// The last messages of the node may be slow, and so may the start of its next process.
		silent := slices.ContainsFunc(spans, func(s span) bool { return a.lost < s.from-pausesMax && s.from <= pushed })
		if !withdrawn && !silent {
			return
		}
	}
	w.fail("queue-gone", "take %d has got item %d, which was pushed at %v, after its caller had gone: %+v", fate.Token, number, pushed, attempts)
}

// checkNotOvertaken checks that a take was not waiting in a steady cluster when one that began later got an item. The
// place of a take is only as exact as the latency with which it has reached that leader, perhaps after a failover.
func (q *queueClients) checkNotOvertaken(token, number int, fate itemFate, spans []span) {
	w, attempts := q.sim, q.takes[fate.Token].attempts
	if len(attempts) > 1 {
		return // it is not known which one was served
	}
	served := attempts[0]
	from, to := max(served.began, q.pushes[number].sent), w.timeline.reached(fate.Taken)
	for _, a := range q.takes[token].attempts {
		waits := a.began+w.plan.latencyMax() < served.began && to+w.plan.latencyMax() < a.until
		promised := slices.ContainsFunc(spans, func(s span) bool {
			hasItsPlace := s.from <= a.began || w.plan.Links.Stalls == 0 && s.linksCalm <= max(a.began, s.termBegan)
			return s.nodes.has(a.node) && hasItsPlace && s.from <= from && to <= s.to
		})
		if waits && promised {
			w.fail("queue-order", "take %d has got item %d at %v, and take %d began before it: %+v and %+v", fate.Token, number, to, token, served, a)
		}
		if promised && served.began+w.plan.latencyMax() < a.began && a.began+w.plan.latencyMax() < from && to < a.until {
			w.stats.countWaits(0, 1)
		}
	}
}
