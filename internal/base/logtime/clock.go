package logtime

import (
	"sync"
	"time"
)

// Clock keeps log time on one node. It is safe for concurrent use.
type Clock struct {
	boot func() time.Duration
	wall func() time.Time

	// noteChanged holds one element when the note may have to be rewritten before it is old.
	noteChanged chan struct{}

	// mu guards the fields below.
	mu       sync.Mutex
	estimate Estimate
	// ledTerm is the newest term that this node led. While it is also the term of the estimate, the
	// node stamps by the estimate's anchor, and nothing moves that.
	ledTerm uint64
	// targetOffset is the offset that the leader aims at, by the wall clocks of the voters; 0 if it is unknown.
	targetOffset Offset
	// note is the note on disk.
	note Note
	// appended holds when the newest entries were appended to the log.
	appended appends
}

// NewClock returns the clock of a node that has just started. Boot counts all time, also while the
// machine is suspended. Note is the one on disk, or zero.
func NewClock(boot func() time.Duration, wall func() time.Time, note Note) *Clock {
	return &Clock{boot: boot, wall: wall, note: note, noteChanged: make(chan struct{}, 1)}
}

func (k *Clock) now() Boot { return Boot(k.boot()) }

// Stamp is the time in the header of an entry.
type Stamp struct {
	Time Time
	// Term is the term in which this node leads. An entry that enters the log in another term must
	// be skipped.
	Term   uint64
	Offset Offset // the leader's target
}

// Stamp returns the stamp for an entry that is executed now. On a node that does not lead it is
// worthless: no entry with such a Term is ever in the log.
func (k *Clock) Stamp() Stamp {
	k.mu.Lock()
	defer k.mu.Unlock()
	// Each stamp is unique, so that it identifies one state.
	t := max(k.estimate.Now(k.now()), k.estimate.Stamp.Add(1))
	return Stamp{Time: t, Term: k.estimate.Term, Offset: k.targetOffset}
}

// Reading returns log time now, as far as this node knows.
func (k *Clock) Reading() Reading {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.estimate.Read(k.now())
}

// Update takes in log time as the leader reported it.
func (k *Clock) Update(r Reading) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.leads() && r.Term <= k.ledTerm {
		return // reported by an earlier leader
	}
	k.set(k.estimate.Update(r, k.now()))
}

// Target returns the offset of the voters' wall clocks, as the leader has last measured it; 0 if it is unknown.
func (k *Clock) Target() Offset {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.targetOffset
}

// UpdateTarget takes in the result of Target on the leader of a term.
func (k *Clock) UpdateTarget(term uint64, target Offset) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if term >= k.estimate.Term && (term > k.ledTerm || k.ledTerm == 0) {
		k.targetOffset = target
	}
}

// Ahead returns by how much the time of day of an entry that follows a state now would be ahead of the wall clocks.
func (k *Clock) Ahead(state State) time.Duration {
	target := k.Target()
	return state.Advance(max(k.Reading().Time, state.Time+1), 0, target).Offset.Ahead(target)
}

// leads reports whether the estimate is this node's own anchor. The caller holds mu.
func (k *Clock) leads() bool { return k.ledTerm != 0 && k.estimate.Term == k.ledTerm }

// set replaces the estimate. The caller holds mu.
func (k *Clock) set(e Estimate) {
	if e.Term != k.estimate.Term {
		select {
		case k.noteChanged <- struct{}{}:
		default:
		}
	}
	k.estimate = e
}

// Appended records that entries are being appended to this node's log. It must be called in log
// order, and before anything waits for the disk.
func (k *Clock) Appended(first, last uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.appended.add(first, last, k.now())
}

// Merged records that the entry at index advanced the state's log time from before to now.
func (k *Clock) Merged(before Time, now State, index uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	at, known := k.appended.take(index)
	switch {
	case k.leads() && now.Term == k.ledTerm:
		// The anchor stays: counting from the stamp would lose the duration of one commit with each
		// entry.
		if k.estimate.Stamp == before {
			k.estimate.Stamp = now.Time
		}
	case known:
		// An entry appended before this process started says nothing about the time since.
		k.set(k.estimate.Merge(before, now.Time, now.Term, at))
	}
}

// Answer returns what this node reports when another one opens its term.
func (k *Clock) Answer() Answer {
	k.mu.Lock()
	defer k.mu.Unlock()
	wall, now := WallOf(k.wall()), k.now()
	return Answer{Estimate: k.estimate.Read(now), Note: k.note.Read(wall), Wall: wall, At: now}
}

// Received returns an answer of another node with the time of its arrival, which is now.
func (k *Clock) Received(a Answer) Answer {
	a.At = k.now()
	return a
}

// Choose returns the anchor of a term that this node leads. See [Choose].
func (k *Clock) Choose(state State, answers []Answer, voters int, notes bool) (Choice, bool) {
	return Choose(state, answers, voters, k.now(), notes)
}

// StartTerm makes this node stamp by anchor in term. State is the one for which the anchor was
// chosen.
func (k *Clock) StartTerm(term uint64, line Anchor, state State) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ledTerm, k.targetOffset = term, state.Offset
	k.set(Estimate{Anchor: line, Stamp: state.Time, Term: term})
}

// AdjustOffset sets the target offset from the wall clocks of the voters, including this node's.
func (k *Clock) AdjustOffset(answers []Answer, voters int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	var reported []Offset
	for _, a := range answers {
		reported = append(reported, Offset(int64(a.Wall)-int64(k.estimate.Now(a.At))))
	}
	k.targetOffset = TargetOffset(k.targetOffset, reported, voters)
}

// NoteChanged returns a channel that receives when StaleNote may return a note at once, and not
// only because time has passed.
func (k *Clock) NoteChanged() <-chan struct{} { return k.noteChanged }

// StaleNote returns the note to write now. It returns false if the one on disk is still good.
func (k *Clock) StaleNote() (Note, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	wall := WallOf(k.wall())
	reading := k.estimate.Read(k.now())
	return Note{Reading: reading, Wall: wall}, k.note.Stale(reading, wall)
}

// NoteWritten records that note is on disk.
func (k *Clock) NoteWritten(note Note) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.note = note
}
