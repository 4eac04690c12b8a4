package statemachine

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/storage"
)

// Entry is one committed log entry.
type Entry struct {
	Index, Term uint64
	Data        []byte // from Execution.Entry or Machine.NoOp
}

// Outcome is the effect of a committed entry.
type Outcome uint8

// Outcomes of an entry.
const (
	// Unknown says that the state already covered the entry, and does not show its effect.
	Unknown Outcome = iota
	// Merged says that its effects are in the state.
	Merged
	// Skipped says that it has no effect on any node: it was executed on another revision than the
	// one it met, or in another term.
	Skipped
)

// ErrDiverged is wrapped by the error of a node whose state differs from the leader's after the
// same entries.
var ErrDiverged = errors.New("state diverged from the leader")

// Mismatch shows that the state differs from the leader's, but not which of the two is damaged.
type Mismatch struct {
	// Key has a patch that does not fit, and begins with its space. It is nil if the hashes of all entries differ.
	Key []byte
	// Index is that of the entry.
	Index uint64
}

// NoOpAfterGap returns a no-op entry that raises the revision by gap, or by 1 if gap is 0. It lets a new state begin
// at a later revision. A leader gets the no-op entry of its term from [Machine.NoOp].
func NoOpAfterGap(term, gap uint64) []byte {
	h := entry.Header{NoOp: true, Term: term, Count: gap}
	return h.Append(nil)
}

// Merge applies committed entries to the state, in log order. It runs no code of the service. After
// an error the state must not be used any more.
func (m *Machine) Merge(entries []Entry) ([]Outcome, error) {
	outcomes, shapes := make([]Outcome, len(entries)), m.store.ShapesStamp()
	for i := range entries {
		var err error
		if outcomes[i], err = m.merge(&entries[i]); err != nil {
			return nil, fmt.Errorf("merge entry %d: %w", entries[i].Index, err)
		}
		m.recordings.add(m.store)
		m.applied.Advance(entries[i].Index)
	}
	if m.store.ShapesStamp() != shapes {
		m.shapesChanged.notify()
	}
	return outcomes, m.store.Err()
}

func (m *Machine) merge(e *Entry) (Outcome, error) {
	before := m.store.Meta()
	if e.Index <= before.Index {
		return Unknown, nil
	}
	h, writes, err := entry.Read(e.Data)
	if err != nil {
		return 0, err
	}
	after := before
	after.Index, after.Term = e.Index, e.Term
	if !takesEffect(&h, e.Term, before.Revision) {
		return Skipped, m.store.SetMeta(after)
	}
	if h.Level > 0 {
		after.RaiseLevel(h.Level)
		if err := m.RecordLevel(after); err != nil {
			return 0, err
		}
	}
	after.Chain = nextChain(before.Chain, e.Data)
	own := m.flights.match(e)
	if h.NoOp {
		after.Revision += max(h.Count, 1)
		m.onMerge(before, after)
		return Merged, m.store.SetMeta(after)
	}
	if h.Chain != before.Chain && !m.tolerate(Mismatch{Index: e.Index}) {
		return 0, fmt.Errorf("%w at revision %d: the hash of all entries is %016x here and %016x on the leader of term %d",
			ErrDiverged, before.Revision, before.Chain, h.Chain, e.Term)
	}
	addEffects(&after, &h)
	m.onMerge(before, after)
	if h.Users {
		m.users.Store(nil)
		defer func() { m.users.Store(m.Users()) }()
	}
	// The leader has the writes in memory. They fit only if this is still the store on which they
	// were executed.
	if own != nil && own.batch.BelongsTo(m.store) {
		err = own.batch.Commit(after)
		oldest := own.oldestReply // a copy, so that own can be freed
		m.oldestReply.Store(&oldest)
	} else {
		err = m.store.MergeTolerating(writes, after, func(key []byte) bool { return m.tolerate(Mismatch{bytes.Clone(key), e.Index}) })
	}
	if err == nil && m.overwritten != nil && m.store.Damage() != nil {
		m.reportOverwritten(writes, e.Index)
	}
	m.storedRows.Load().note(writes)
	if own == nil {
		m.recent.reset(after.Revision)
	} else if err == nil {
		m.recent.add(after.Revision, own)
		m.flights.merged(own)
	}
	if errors.Is(err, entry.ErrSource) {
		err = fmt.Errorf("%w: %w", ErrDiverged, err)
	}
	// Notify for a later expiry too: it may be earlier than the true next one was, because the
	// previous value may have been too early.
	if after.NextExpiry != 0 && after.NextExpiry != before.NextExpiry {
		m.expiryChanged.notify()
	}
	return Merged, err
}

func (m *Machine) reportOverwritten(writes []byte, index uint64) {
	decoder := entry.SkimWrites(writes)
	for w, ok := decoder.Next(); ok; w, ok = decoder.Next() {
		if w.Patch == nil {
			m.overwritten(w.Key, index)
		}
	}
}

// addEffects moves the revision, the counts and the clock of a state past an entry with writes.
func addEffects(m *storage.Meta, h *entry.Header) {
	m.Revision += h.Count
	m.CachedReplies, m.Sessions, m.ExpiringKeys, m.NextExpiry = h.CachedReplies, h.Sessions, h.ExpiringKeys, h.NextExpiry
	if h.Time > m.Clock.Time {
		m.Clock = logtime.State{Time: h.Time, Term: h.Term, Offset: h.Offset}
	}
}

// takesEffect reports whether an entry that raft has committed in a term meets the state on which
// it was executed.
func takesEffect(h *entry.Header, term, revision uint64) bool {
	return h.Term == term && (h.NoOp || h.Base == revision)
}

// Position is a place in the log, and the state there.
type Position struct{ Index, Revision, Chain uint64 }

// Position returns the position of the state.
func (m *Machine) Position() Position {
	meta := m.Meta()
	return Position{meta.Index, meta.Revision, meta.Chain}
}

// Advance moves the position over the next entry, as Merge moves the state, and returns what the entry holds. An
// entry without data changes nothing.
func (p *Position) Advance(e Entry) (h entry.Header, writes []byte, merged bool, err error) {
	if p.Index = e.Index; e.Data == nil {
		return h, nil, false, nil
	}
	if h, writes, err = entry.Read(e.Data); err != nil || !takesEffect(&h, e.Term, p.Revision) {
		return h, nil, false, err
	}
	p.Revision, p.Chain = p.Revision+max(h.Count, 1), nextChain(p.Chain, e.Data)
	return h, writes, true, nil
}

// Forwarded returns Header.Forwarded of an entry that met a state of a revision, and the revision
// after it. It returns nil for an entry that was skipped.
func Forwarded(e Entry, revision uint64) (forwarded []byte, after uint64, err error) {
	h, _, err := entry.Read(e.Data)
	switch {
	case err != nil || !takesEffect(&h, e.Term, revision):
		return nil, revision, err
	case h.NoOp:
		return nil, revision + max(h.Count, 1), nil
	}
	return h.Forwarded, revision + h.Count, nil
}

// matches reports whether e is the proposed entry. Raft mostly passes on the same bytes.
func (x *Execution) matches(e *Entry) bool {
	return &x.Entry[0] == &e.Data[0] || bytes.Equal(x.Entry, e.Data)
}

// nextChain returns the hash of all merged entries after one more.
func nextChain(before uint64, data []byte) uint64 {
	d := xxhash.NewWithSeed(before)
	_, _ = d.Write(data) // a Digest never fails to write
	return d.Sum64()
}
