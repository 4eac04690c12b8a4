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

// This file is what every node does with a committed log entry. An entry holds no commands, but the writes that the
// commands made when the leader executed them. Those writes are valid only on the state from which they were
// computed, and raft may commit an entry on top of another state: for example, a node executes an entry, is deposed,
// and is elected again before the entry reaches the log.
//
// So there is one rule (takesEffect). The revision of a state counts its transactions, and each entry names the
// revision and the term in which it was executed. If the state has that revision, and raft has committed the entry
// in that term, the entry is merged: its writes are stored. Otherwise it is skipped, and only the applied index
// advances. A leader begins its term with a no-op entry, which merges at any revision and raises it. So once that
// entry is merged, nothing that was executed earlier can take effect.
//
// Invariants:
//
//   - Whether an entry is merged or skipped depends only on the entry and the state, never on a clock or a setting, so
//     all nodes agree on it.
//   - The writes, the revision and the applied index are stored atomically. An entry never takes effect twice.
//   - The chain, a hash over all merged entries, is equal on all nodes at one revision. A node that finds another
//     chain in an entry has diverged, and does not merge the entry unless Config.Tolerate allows it.
//
// Goroutines: one goroutine at a time calls Merge, normally raft's FSM goroutine, and never during ReplaceStore. So
// this file reads Machine.store without its lock. Queries and the leader's next execution run concurrently, on
// immutable views of the state.
//
// A patch that does not fit is left out. Its entry is committed, so stopping would halt the sound majority of a damaged leader,
// and applying it to another value would store a value that nobody has written.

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
	// Key is the key of a patch that does not fit, and begins with its key space. A patch is a write that is logged
	// as an edit of a stored value. Key is nil if the chains differ.
	Key []byte
	// Index is the log index of the entry.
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
	outcomes := make([]Outcome, len(entries))
	shapesBefore := m.store.ShapesStamp() // changes with the recorded types of tables and operations
	for i := range entries {
		outcome, err := m.merge(&entries[i])
		if err != nil {
			return nil, fmt.Errorf("merge entry %d: %w", entries[i].Index, err)
		}
		outcomes[i] = outcome
		// Recordings keep a view after each entry, so that members can compare their states at one index. The
		// view must exist before the applied index wakes the goroutine that waits for it.
		m.recordings.add(m.store)
		m.applied.Advance(entries[i].Index)
	}
	if m.store.ShapesStamp() != shapesBefore {
		m.shapesChanged.notify()
	}
	return outcomes, m.store.Err()
}

// merge decides the outcome of one entry, and carries it out.
func (m *Machine) merge(e *Entry) (Outcome, error) {
	before := m.store.Meta()
	if e.Index <= before.Index {
		// After a restart, raft replays the log from its last snapshot, and the state on disk may be newer.
		return Unknown, nil
	}
	h, writes, err := entry.Read(e.Data)
	if err != nil {
		// Other nodes may be able to read the entry, so a node that skipped it would diverge.
		return Unknown, err
	}
	after := before
	after.Index = e.Index
	after.Term = e.Term
	if !takesEffect(&h, e.Term, before.Revision) {
		return Skipped, m.store.SetMeta(after)
	}
	return Merged, m.apply(e, &h, writes, before, after)
}

// takesEffect is the rule of merging. It reports whether an entry that raft has committed in a term takes effect on
// a state with a revision.
func takesEffect(h *entry.Header, term, revision uint64) bool {
	if h.Term != term {
		// The entry was made in one term and entered the log in another. Its timestamp comes from the clock of
		// the earlier term, and could expire keys early.
		return false
	}
	return h.NoOp || h.Base == revision
}

// apply moves the state past an entry that takes effect. after is before with the index and the term of the entry.
func (m *Machine) apply(e *Entry, h *entry.Header, writes []byte, before, after storage.Meta) error {
	if h.Level > 0 {
		// The entry raises the cluster level, which allows newer formats. The node records that on disk before
		// the state has it, so that after any crash an older release refuses to start on this data.
		after.RaiseLevel(h.Level)
		if err := m.RecordLevel(after); err != nil {
			return err
		}
	}
	after.Chain = nextChain(before.Chain, e.Data)
	// If this node has not executed the entry, own is nil, and match has marked the node's executions in flight as skipped.
	// That must also happen for a no-op entry, from which a deposed leader learns the outcome of its last entries.
	own := m.flights.match(e)
	if h.NoOp {
		after.Revision += max(h.Count, 1)
		m.onMerge(before, after)
		return m.store.SetMeta(after)
	}
	if h.Chain != before.Chain && !m.tolerate(Mismatch{Index: e.Index}) {
		// The revisions are equal, but this node and the leader have reached them by different entries.
		return fmt.Errorf("%w at revision %d: the hash of all entries is %016x here and %016x on the leader of term %d",
			ErrDiverged, before.Revision, before.Chain, h.Chain, e.Term)
	}
	addEffects(&after, h)
	changesMarks, err := m.reviewWork(writes, own != nil, after.Revision)
	if err != nil {
		return err
	}
	m.onMerge(before, after)
	if h.Users {
		// The cache of users is emptied before the writes become visible. Otherwise a call could read the new
		// state with rights that this entry has revoked.
		m.users.Store(nil)
		defer m.cacheUsers()
	}
	err = m.storeWrites(e, writes, own, after)
	m.publishWrites(writes, own, after, err == nil)
	if changesMarks {
		m.Trust().Notify()
	}
	// The job that deletes expired keys sleeps until the next expiry, of which NextExpiry is only a lower bound. So
	// even a later value may belong to a new key that expires before all others, and each change is announced.
	if after.NextExpiry != 0 && after.NextExpiry != before.NextExpiry {
		m.expiryChanged.notify()
	}
	return err
}

// storeWrites stores the writes of an entry atomically with after. own is the execution of the entry, or nil.
func (m *Machine) storeWrites(e *Entry, writes []byte, own *Execution, after storage.Meta) error {
	var err error
	if own != nil && own.batch.BelongsTo(m.store) {
		// The leader still has the writes in memory, and need not decode them. That batch is useless if a
		// snapshot has replaced the store since the execution.
		err = own.batch.Commit(after)
		oldestReply := own.oldestReply // a copy, so that own can be freed
		m.oldestReply.Store(&oldestReply)
	} else {
		toleratePatch := func(key []byte) bool { return m.tolerate(Mismatch{Key: bytes.Clone(key), Index: e.Index}) }
		err = m.store.MergeTolerating(writes, after, toleratePatch)
	}
	if errors.Is(err, entry.ErrSource) {
		// A patch edits a value that this node does not have in the form in which the leader had it.
		return fmt.Errorf("%w: %w", ErrDiverged, err)
	}
	return err
}

// publishWrites tells the other parts of the node about the writes of an entry. It changes no replicated state.
// stored is false if the writes could not be stored.
func (m *Machine) publishWrites(writes []byte, own *Execution, after storage.Meta, stored bool) {
	if stored && m.overwritten != nil && m.store.Damage() != nil {
		m.reportOverwritten(writes, after.Index)
	}
	// A trial run of a migration must check the rows that have changed since it read them.
	m.storedRows.Load().note(writes)

	// The leader checks the transactions of followers for conflicts with the keys in m.recent.
	if own == nil {
		// The keys of another leader's entry are not recorded, so every older transaction must count as a conflict.
		m.recent.reset(after.Revision)
	} else if stored {
		// In this order: a concurrent check finds the keys in flight or in m.recent, and never in neither.
		m.recent.add(after.Revision, own)
		m.flights.merged(own)
	}
}

// reportOverwritten reports the keys that an entry deletes or writes whole. In a damaged state, such a key no longer
// has its damaged value, whereas the result of a patch still depends on that value.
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
	m.CachedReplies = h.CachedReplies
	m.Sessions = h.Sessions
	m.ExpiringKeys = h.ExpiringKeys
	m.NextExpiry = h.NextExpiry
	if h.Time > m.Clock.Time { // the clock of the state never goes back
		m.Clock = logtime.State{Time: h.Time, Term: h.Term, Offset: h.Offset}
	}
}

// Position is a log index, and the revision and the chain of the state at that index. With it, a reader of the log
// can apply the rule of merging without a state.
type Position struct{ Index, Revision, Chain uint64 }

// Position returns the position of the state.
func (m *Machine) Position() Position {
	meta := m.Meta()
	return Position{meta.Index, meta.Revision, meta.Chain}
}

// Advance moves the position over the next entry, as Merge moves the state, and returns what the entry holds. An
// entry without data advances only the index.
func (p *Position) Advance(e Entry) (h entry.Header, writes []byte, merged bool, err error) {
	p.Index = e.Index
	if e.Data == nil {
		return h, nil, false, nil
	}
	h, writes, err = entry.Read(e.Data)
	if err != nil || !takesEffect(&h, e.Term, p.Revision) {
		return h, nil, false, err
	}
	p.Revision += max(h.Count, 1) // only a no-op entry can have the count 0
	p.Chain = nextChain(p.Chain, e.Data)
	return h, writes, true, nil
}

// Forwarded returns the replies that an entry holds for calls which followers have forwarded (Header.Forwarded),
// given the revision before the entry. It also returns the revision after the entry. A skipped entry has no replies.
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

// matches reports whether e is the entry of this execution. On the leader, raft mostly passes on the same slice,
// which saves the comparison.
func (x *Execution) matches(e *Entry) bool {
	return &x.Entry[0] == &e.Data[0] || bytes.Equal(x.Entry, e.Data)
}

// nextChain returns the hash of all merged entries after one more.
func nextChain(before uint64, data []byte) uint64 {
	d := xxhash.NewWithSeed(before)
	_, _ = d.Write(data) // a Digest never fails to write
	return d.Sum64()
}
