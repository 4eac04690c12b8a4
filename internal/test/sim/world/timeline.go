package world

import (
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/node"
)

// Timeline records when the cluster committed, and when it was steady. It comes from the samples of the nodes and
// from the faults, and not from the code for waiters or sessions.
type Timeline struct {
	// step is the time between two samples.
	step time.Duration
	// gaps counts the calls of beginGap that have not ended.
	gaps atomic.Int32

	// mu guards the fields below.
	mu sync.Mutex
	// commits has each sample with a higher revision than all before it.
	commits []commit
	spans   []Span
	// sampled is the time of the newest sample, and resumed that of the newest one that came late: the status of a node
	// may wait for its disk.
	sampled, resumed time.Duration
	// links is the part of the condition that describes the network, and linksChanged when it became that.
	links        Condition
	linksChanged time.Duration
	// term is the newest one that had a leader, and TermBegan when it was first seen.
	term      uint64
	termBegan time.Duration
}

type commit struct {
	at       time.Duration
	revision uint64
}

// Span is a time in which the faults did not change, one healthy node led, and the nodes that must serve were ready.
type Span struct {
	From, To time.Duration
	Nodes    MachineSet
	// period is when the faults last changed, and term that of the leader.
	period time.Duration
	term   uint64
	// LinksCalm is since when no change of the links has delayed a message.
	TermBegan, LinksCalm time.Duration
}

// linksSettle is how long after a change of the links a message or a dial may still be delayed by it.
const linksSettle = 3 * time.Second

// NoteCommits records the revisions of a sample.
func (t *Timeline) NoteCommits(now time.Duration, statuses map[*Process]node.Status) {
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
func (w *World) beginGap() (end func()) {
	t := &w.Timeline
	t.gaps.Add(1)
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.resumed = w.Now()
		t.gaps.Add(-1)
	}
}

// NoteSteadiness extends or begins a span if a sample is steady.
func (t *Timeline) NoteSteadiness(now time.Duration, p *Period, statuses map[*Process]node.Status) {
	steady := p.isSteady(statuses) // it may wait for a disk, and waiting for a mutex stops virtual time
	t.mu.Lock()
	defer t.mu.Unlock()
	if links := (Condition{Reaches: p.Reaches, Slowest: p.Slowest}); links != t.links {
		t.links, t.linksChanged = links, now
	}
	if p.Term != t.term {
		t.term, t.termBegan = p.Term, now
	}
	if !steady {
		return
	}
	var last Span
	if len(t.spans) > 0 {
		last = t.spans[len(t.spans)-1]
	}
	if last.period == p.Began && last.term == p.Term && now-last.To <= t.step {
		t.spans[len(t.spans)-1].To = now
		return
	}
	t.spans = append(t.spans, Span{From: now, To: now, Nodes: p.Must, period: p.Began, term: p.Term, TermBegan: t.termBegan, LinksCalm: t.linksChanged + linksSettle})
}

// isSteady reports whether a healthy node leads, and all nodes that must serve are ready in its term.
func (p *Period) isSteady(statuses map[*Process]node.Status) bool {
	if p.Uniform || p.Leader == nil || !p.Must.Has(p.Leader.Machine.Index) || statuses[p.Leader].Role != node.Leader {
		return false
	}
	for l, s := range statuses {
		if p.Must.Has(l.Machine.Index) && (s.Term != p.Term || l.Node.Health() != nil) {
			return false
		}
	}
	return true
}

// SteadySpans returns the spans so far, without the time in which nodes reconnect and retry after a change.
func (w *World) SteadySpans() (spans []Span) {
	w.Timeline.mu.Lock()
	defer w.Timeline.mu.Unlock()
	for _, s := range w.Timeline.spans {
		s.From += w.Plan.ElectionTimeout + plan.PausesMax
		if s.From < s.To {
			spans = append(spans, s)
		}
	}
	return spans
}

// Overlap returns how much of a span lies between two times. It is negative if nothing does.
func (s Span) Overlap(from, to time.Duration) time.Duration { return min(s.To, to) - max(s.From, from) }

// Reached returns when a revision was first seen on any node, up to one sample after its commit.
func (t *Timeline) Reached(revision uint64) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := sort.Search(len(t.commits), func(i int) bool { return t.commits[i].revision >= revision })
	if at == len(t.commits) {
		return Never
	}
	return t.commits[at].at
}

// Committing returns the time between two moments, in which each time without a commit counts as gapMax at most.
// If samples are missing, all of it counts.
func (t *Timeline) Committing(from, to, gapMax time.Duration) (total time.Duration) {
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
