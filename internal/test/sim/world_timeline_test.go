package sim_test

import (
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/node"
)

// timeline records when the cluster committed, and when it was steady. It comes from the samples of the nodes and
// from the faults, and not from the code for waiters or sessions.
type timeline struct {
	// step is the time between two samples.
	step time.Duration
	// gaps counts the calls of beginGap that have not ended.
	gaps atomic.Int32

	// mu guards the fields below.
	mu sync.Mutex
	// commits has each sample with a higher revision than all before it.
	commits []commit
	spans   []span
	// sampled is the time of the newest sample, and resumed that of the newest one that came late: the status of a node
	// may wait for its disk.
	sampled, resumed time.Duration
	// links is the part of the condition that describes the network, and linksChanged when it became that.
	links        condition
	linksChanged time.Duration
	// term is the newest one that had a leader, and termBegan when it was first seen.
	term      uint64
	termBegan time.Duration
}

type commit struct {
	at       time.Duration
	revision uint64
}

// span is a time in which the faults did not change, one healthy node led, and the nodes that must serve were ready.
type span struct {
	from, to time.Duration
	nodes    machineSet
	// period is when the faults last changed, and term that of the leader.
	period time.Duration
	term   uint64
	// linksCalm is since when no change of the links has delayed a message.
	termBegan, linksCalm time.Duration
}

// linksSettle is how long after a change of the links a message or a dial may still be delayed by it.
const linksSettle = 3 * time.Second

// noteCommits records the revisions of a sample.
func (t *timeline) noteCommits(now time.Duration, statuses map[*process]node.Status) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now-t.sampled > t.step {
		t.resumed = now
	}
	t.sampled = now
	for _, s := range statuses {
		if len(t.commits) == 0 || s.Revision > t.commits[len(t.commits)-1].revision {
			t.commits = append(t.commits, commit{now, s.Revision})
		}
	}
}

// beginGap records that commits may be missed until end is called, because a server that drains is not sampled.
func (w *simulation) beginGap() (end func()) {
	t := &w.timeline
	t.gaps.Add(1)
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.resumed = w.now()
		t.gaps.Add(-1)
	}
}

// noteSteadiness extends or begins a span if a sample is steady.
func (t *timeline) noteSteadiness(now time.Duration, p *period, statuses map[*process]node.Status) {
	steady := p.isSteady(statuses) // it may wait for a disk, and waiting for a mutex stops virtual time
	t.mu.Lock()
	defer t.mu.Unlock()
	if links := (condition{reaches: p.reaches, slowest: p.slowest}); links != t.links {
		t.links, t.linksChanged = links, now
	}
	if p.term != t.term {
		t.term, t.termBegan = p.term, now
	}
	if !steady {
		return
	}
	var last span
	if len(t.spans) > 0 {
		last = t.spans[len(t.spans)-1]
	}
	if last.period == p.began && last.term == p.term && now-last.to <= t.step {
		t.spans[len(t.spans)-1].to = now
		return
	}
	t.spans = append(t.spans, span{from: now, to: now, nodes: p.must, period: p.began, term: p.term, termBegan: t.termBegan, linksCalm: t.linksChanged + linksSettle})
}

// isSteady reports whether a healthy node leads, and all nodes that must serve are ready in its term.
func (p *period) isSteady(statuses map[*process]node.Status) bool {
	if p.uniform || p.leader == nil || !p.must.has(p.leader.machine.index) || statuses[p.leader].Role != node.Leader {
		return false
	}
	for l, s := range statuses {
		if p.must.has(l.machine.index) && (s.Term != p.term || l.node.Health() != nil) {
			return false
		}
	}
	return true
}

// steadySpans returns the spans so far, without the time in which nodes reconnect and retry after a change.
func (w *simulation) steadySpans() (spans []span) {
	w.timeline.mu.Lock()
	defer w.timeline.mu.Unlock()
	for _, s := range w.timeline.spans {
		s.from += w.plan.ElectionTimeout + pausesMax
		if s.from < s.to {
			spans = append(spans, s)
		}
	}
	return spans
}

// overlap returns how much of a span lies between two times. It is negative if nothing does.
func (s span) overlap(from, to time.Duration) time.Duration { return min(s.to, to) - max(s.from, from) }

// reached returns when a revision was first seen on any node, up to one sample after its commit.
func (t *timeline) reached(revision uint64) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := sort.Search(len(t.commits), func(i int) bool { return t.commits[i].revision >= revision })
	if at == len(t.commits) {
		return never
	}
	return t.commits[at].at
}

// committing returns the time between two moments, in which each time without a commit counts as gapMax at most.
// If samples are missing, all of it counts.
func (t *timeline) committing(from, to, gapMax time.Duration) (total time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.gaps.Load() > 0 || t.resumed > from || to-t.sampled > t.step {
		return to - from
	}
	for _, c := range t.commits {
		if from < c.at && c.at < to {
			total += min(c.at-from, gapMax)
			from = c.at
		}
	}
	return total + min(to-from, gapMax)
}
