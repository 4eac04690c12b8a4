package index

import (
	"maps"
	"sync"
	"sync/atomic"
)

// The state does not record which function has made the entries of an index, and a release may change that function. So the mark of a
// ready index is not enough for an answer: the node must also know that the entries are those of its own function. It knows that
// if it has compared them with the rows, or if there were none and it has made them all. It stops knowing that when another leader
// fills or clears the index, and when a snapshot replaces its state.
//
// The rows that other leaders write later are not covered. Only a later comparison finds a function that differs for those alone.

// Verdict is what a node knows about the entries of an index.
type Verdict uint8

// The verdicts.
const (
	Uncompared Verdict = iota
	Matches
	Differs
)

// Standing is the verdict on an index.
type Standing struct {
	Verdict Verdict
	// Since is the revision from which the verdict holds. What is found in an older state changes nothing.
	Since uint64
	// Awaited is true while the node is not ready, because it has yet to try the first comparison of the index in its state.
	Awaited bool
}

// Trust has the standing of each index on one node. It is safe for concurrent use. The zero value has no standings and trusts
// every index, as a machine outside a cluster does.
type Trust struct {
	// standings is replaced and never modified, so that a lookup needs no lock.
	standings atomic.Pointer[map[ID]Standing]
	// mu serializes the changes of standings, and guards changed, which may be nil.
	mu      sync.Mutex
	changed chan struct{}
	// verdicts counts the changes of verdicts.
	verdicts atomic.Uint64
}

// Reset forgets all verdicts, for a new state with a revision. From then on, only the given indexes can be trusted.
func (t *Trust) Reset(ids []ID, revision uint64) {
	standings := make(map[ID]Standing)
	for _, id := range ids {
		standings[id] = Standing{Since: revision, Awaited: true}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.standings.Store(&standings)
	t.notifyLocked()
}

// Standings returns the standing of each index, in a map that must not be modified. It is nil before Reset.
func (t *Trust) Standings() map[ID]Standing {
	if standings := t.standings.Load(); standings != nil {
		return *standings
	}
	return nil
}

// Allows reports whether an answer may come from an index that is marked as ready in the state with a revision. t may be nil.
func (t *Trust) Allows(id ID, revision uint64) bool {
	if t == nil || t.standings.Load() == nil {
		return true
	}
	s := t.Standings()[id]
	return s.Verdict == Matches && revision >= s.Since
}

// PhaseOf returns the phase that describes an index which has the mark, but is not allowed. An index that differs has none, like
// one that no leader has begun to fill. t may be nil.
func (t *Trust) PhaseOf(id ID) Phase {
	if t != nil && t.Standings()[id].Verdict != Differs {
		return Comparing
	}
	return 0
}

// Awaited reports whether any index is awaited.
func (t *Trust) Awaited() bool {
	for _, s := range t.Standings() {
		if s.Awaited {
			return true
		}
	}
	return false
}

// Settle records what was found in the state with a revision. It returns false if the index has no standing. t may be nil.
func (t *Trust) Settle(id ID, verdict Verdict, revision uint64) bool {
	return t != nil && t.change(id, func(s *Standing) {
		if revision >= s.Since && verdict != s.Verdict { // a repeated verdict still holds for the older states
			*s = Standing{Verdict: verdict, Since: revision}
		}
	})
}

// StopAwaiting lets the node be ready without a verdict on an index, which cannot be compared now.
func (t *Trust) StopAwaiting(id ID) { t.change(id, func(s *Standing) { s.Awaited = false }) }

// Work says who has written the task of an index.
type Work uint8

// The kinds of work.
const (
	// ForeignWork is that of another leader, or of an earlier process.
	ForeignWork Work = iota
	OwnWork
	// OwnClearing begins to delete all entries. Whatever remains afterwards is from this node's function.
	OwnClearing
)

// NoteWork records that the entry which leads to a revision writes the task of an index. It must be called before that revision
// can be read.
func (t *Trust) NoteWork(id ID, work Work, revision uint64) {
	t.change(id, func(s *Standing) {
		if revision <= s.Since { // the log is replayed after a restart, up to a state that was judged before
			return
		}
		s.Since = revision
		switch work {
		case ForeignWork:
			s.Verdict = Uncompared
		case OwnClearing:
			s.Verdict, s.Awaited = Matches, false
		}
	})
}

// change lets a function change the standing of an index, and reports whether there is one.
func (t *Trust) change(id ID, update func(*Standing)) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	before, found := t.Standings()[id]
	if !found {
		return false
	}
	after := before
	if update(&after); after != before {
		standings := maps.Clone(t.Standings())
		standings[id] = after
		t.standings.Store(&standings)
	}
	if after.Verdict != before.Verdict {
		t.verdicts.Add(1)
		t.notifyLocked()
	}
	return true
}

// Verdicts returns a number that grows whenever a verdict changes.
func (t *Trust) Verdicts() uint64 { return t.verdicts.Load() }

// Changed returns a channel that is closed at the next change of a verdict, or call of Notify.
func (t *Trust) Changed() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.changed == nil {
		t.changed = make(chan struct{})
	}
	return t.changed
}

// Notify announces that an index has got or lost its mark.
func (t *Trust) Notify() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.notifyLocked()
}

func (t *Trust) notifyLocked() {
	if t.changed != nil {
		close(t.changed)
		t.changed = nil
	}
}
