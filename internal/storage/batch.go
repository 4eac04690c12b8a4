package storage

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/core"
)

// Batch is a transaction on a view: it sees its own writes, and no later commits of others. Commit
// makes the writes part of the state; Append encodes them, so that Merge can do the same on another
// store with the state of the view.
//
// Writes can be rolled back until they are accepted.
type Batch struct {
	view *View
	// earlier holds the writes between the view and the state on which the batch began, the oldest first, and
	// revision is the revision of that state.
	earlier  []Unmerged
	revision uint64
	// writeSet is nil after Commit, unless it is shared. owner says who may use it.
	*writeSet
	owner atomic.Uint32
	// readBytes is the size of readValues, which is emptied when it exceeds readBytesMax.
	readBytes int
	// writeCount counts the calls of Set and Delete.
	writeCount uint64
	// holes are ranges without a live key in the batch, which its scans have found. lastSet is writeCount after the
	// newest Set.
	holes   *holeTree
	lastSet uint64
	// lastScan is the iterator of the scan that has returned the newest key; nil if that scan has ended, or reads ahead.
	lastScan *viewIter
	// bytes is the size of the writes in the log, from above. It does not count what was rolled
	// back.
	bytes int
	// expiryStats describes the state with the writes of the batch.
	expiryStats ExpiryStats
	// expired is the result of ExpiredKeys, and lastExpiry the newest expiry in it.
	expired    []byte
	lastExpiry logtime.Time
	// accepted is the position of the last Accept.
	accepted savepoint
}

// savepoint is a position to roll back to.
type savepoint struct {
	writes      int // length of the journal
	bytes       int
	expiryStats ExpiryStats
	holes       *holeTree
}

// Begin begins a batch on the view. The batch can be used until the view is released.
func (v *View) Begin() *Batch { return v.BeginAfter(nil, v.meta) }

// BeginRead begins a batch that is only read. It leaves the memory of the last batch to the next one that writes.
func (v *View) BeginRead() *Batch { return &Batch{view: v, writeSet: newWriteSet()} }

// Get returns the value of a key.
func (b *Batch) Get(space Space, key []byte) ([]byte, bool) {
	b.setKey(space, key)
	hash := b.view.store.seed.Hash(b.key)
	if w := b.find(hash); w != nil {
		return w.value, !w.deleted
	}
	value, found := b.getBefore(b.key, hash)
	b.keepForPatch(value)
	return value, found
}

// readBytesMax is the maximum size of readValues. The values that one entry changes fit.
const readBytesMax = entry.BytesMax

// keepForPatch keeps a value that was read under b.key, if it is large.
func (b *Batch) keepForPatch(value []byte) {
	if len(value) < entry.PatchedBytesMin {
		return
	}
	if b.readBytes += len(value); b.readValues == nil || b.readBytes > readBytesMax {
		b.readValues, b.readBytes = make(map[string][]byte), len(value)
	}
	b.readValues[string(b.key)] = value
}

// Set sets a key to a value. The batch keeps the value.
func (b *Batch) Set(space Space, key, value []byte) { b.put(space, key, value, false) }

// LogWhole keeps a key of the Data space, which the batch has written, from being logged as a patch. Its value then arrives
// whatever a member had before.
func (b *Batch) LogWhole(key []byte) {
	b.setKey(Data, key)
	if w := b.find(b.view.store.seed.Hash(b.key)); w != nil {
		w.whole = true
		delete(b.readValues, string(b.key)) // a copy of the new value must not depend on the old one either
	}
}

// Delete deletes a key.
func (b *Batch) Delete(space Space, key []byte) { b.put(space, key, nil, true) }

func (b *Batch) put(space Space, key, value []byte, deleted bool) *write {
	b.setKey(space, key)
	invariant.Must(withinLimits(b.key, len(value)), "a write is within the limits")
	hash := b.view.store.seed.Hash(b.key)
	w := b.find(hash)
	first := w == nil
	if first {
		w = b.add(hash)
	}
	b.journal = append(b.journal, undoRecord{value: w.value, recreatedAt: w.recreatedAt, slot: w.slot, deleted: w.deleted, first: first})
	b.writeCount++
	b.bytes += len(key) + len(value) + entry.WriteBytesMax
	if w.deleted && !deleted {
		w.recreatedAt = b.writeCount
	}
	if !deleted {
		b.lastSet = b.writeCount
		b.holes = b.holes.without(b.key)
	}
	// Clip it: a reader that appends to the value must not write into its memory.
	w.value, w.deleted, w.expired = slices.Clip(value), deleted, false
	return w
}

// Bytes returns an upper bound of the size of the writes in the log.
func (b *Batch) Bytes() int { return b.bytes }

// Accept makes the writes so far permanent: Rollback will not undo them.
func (b *Batch) Accept() {
	b.clearJournal()
	b.accepted = savepoint{bytes: b.bytes, expiryStats: b.expiryStats, holes: b.holes}
}

// Rollback undoes the writes since the last Accept.
func (b *Batch) Rollback() {
	b.rollbackTo(b.accepted)
	b.clearJournal()
}

// Savepoint returns a function that undoes the writes since the call of Savepoint. It must not be
// called after Accept or Rollback, or after the function of an earlier savepoint.
func (b *Batch) Savepoint() (restore func()) {
	to := b.position()
	return func() { b.rollbackTo(to) }
}

func (b *Batch) position() savepoint {
	return savepoint{writes: len(b.journal), bytes: b.bytes, expiryStats: b.expiryStats, holes: b.holes}
}

// Squasher returns a function that forgets the values which were both written and replaced since the call of Squasher,
// and returns their size in the Data space, with their keys. Savepoints that were made in between must not be restored afterwards.
func (b *Batch) Squasher() (squash func() int) {
	from := len(b.journal)
	return func() (freed int) {
		seen := make(map[int]bool)
		kept := slices.DeleteFunc(b.journal[from:], func(u undoRecord) bool {
			if !seen[u.slot] {
				seen[u.slot] = true
				return false
			}
			key := b.all[u.slot].key
			size := len(key) - 1 + len(u.value)
			b.bytes -= size + entry.WriteBytesMax
			if Space(key[0]) == Data {
				freed += size
			}
			return true
		})
		b.journal = b.journal[:from+len(kept)]
		return freed
	}
}

func (b *Batch) rollbackTo(to savepoint) {
	invariant.Must(to.writes <= len(b.journal), "a savepoint is not older than the last Accept")
	if to.writes < len(b.journal) {
		b.holes = to.holes
	}
	b.rollback(to.writes)
	b.bytes, b.expiryStats = to.bytes, to.expiryStats
}

// Shrinks reports whether the writes since the last Accept free at least as many bytes as they
// write. Nothing written is nothing freed, and true.
func (b *Batch) Shrinks() bool {
	// Only the first record of a key has what it was before.
	before := make(map[int]undoRecord, len(b.journal))
	written := 0
	for _, u := range b.journal {
		if _, seen := before[u.slot]; seen {
			continue
		}
		before[u.slot] = u
		if w := &b.all[u.slot]; !w.deleted {
			written += len(w.key) + len(w.value)
		}
	}
	missing := 2 * written // as many bytes are freed if half of what there was is left
	for slot, u := range before {
		if missing <= 0 {
			break // do not read more: a call may delete thousands of large values
		}
		if value, found := b.valueBefore(u); found {
			missing -= len(b.all[slot].key) + len(value)
		}
	}
	return missing <= 0
}

// Growth returns how many bytes the writes since the last Accept add to a space. It is negative if they
// free some.
func (b *Batch) Growth(space Space) (bytes int64) {
	seen := make(map[int]bool, len(b.journal))
	for _, u := range b.journal {
		w := &b.all[u.slot]
		if seen[u.slot] || Space(w.key[0]) != space {
			continue
		}
		seen[u.slot] = true
		if !w.deleted {
			bytes += int64(len(w.key) - 1 + len(w.value))
		}
		if value, found := b.valueBefore(u); found {
			bytes -= int64(len(w.key) - 1 + len(value))
		}
	}
	return bytes
}

// valueBefore returns the value that a write has replaced.
func (b *Batch) valueBefore(u undoRecord) (value []byte, found bool) {
	if u.first {
		return b.getBefore(b.all[u.slot].key, b.all[u.slot].hash)
	}
	return u.value, !u.deleted
}

// Err returns the error of the view. If it is not nil, what the batch returned may be wrong, and it
// must not be committed.
func (b *Batch) Err() error { return b.view.Err() }

// WrittenKeys yields the written keys of the Data space. A key whose expiry was changed is one of them.
func (b *Batch) WrittenKeys(yield func(key []byte) bool) {
	for i := range b.all {
		if w := &b.all[i]; changesData(w.key) && !yield(w.key[1:]) {
			return
		}
	}
}

// changesData reports whether a key with its space is of the Data space, or its expiry.
func changesData(key []byte) bool { return Space(key[0]) == Data || Space(key[0]) == Expiry }

// Changes returns the changes to the keys of the Data space that a function selects; nil if there are none. It reads the
// old values while it is iterated, and the batch must not be written meanwhile.
func (b *Batch) Changes(selects func(key []byte) bool) iter.Seq[core.KeyChange] {
	selected := func(w write) bool { return Space(w.key[0]) == Data && selects(w.key[1:]) }
	if !slices.ContainsFunc(b.all, selected) {
		return nil
	}
	return func(yield func(core.KeyChange) bool) {
		for _, w := range b.all {
			if !selected(w) {
				continue
			}
			change := core.KeyChange{Key: w.key[1:], New: w.value}
			if old, found := b.getBefore(w.key, w.hash); found {
				change.Old = old
			}
			if !yield(change) {
				return
			}
		}
	}
}

// AppendKeys appends the keys of WrittenKeys to dst, each after its length. It omits keys that only DeleteExpired has
// written: see ExpiredKeys.
func (b *Batch) AppendKeys(dst []byte) []byte {
	dst = slices.Grow(dst, len(b.keys)) // a length mostly takes the place of the space
	for i := range b.all {
		if w := &b.all[i]; changesData(w.key) && !w.expired {
			dst = append(binary.AppendUvarint(dst, uint64(len(w.key)-1)), w.key[1:]...)
		}
	}
	return dst
}

// Append appends the encoded writes to dst, for Merge. Commit will store exactly what was encoded,
// even if the memory of a value is reused in between.
func (b *Batch) Append(dst []byte) []byte {
	patches, size := b.patches()
	dst = slices.Grow(dst, size)
	var encoder entry.WriteEncoder
	for i := range b.all {
		w := &b.all[i]
		one := entry.Write{Key: w.key, Value: w.value, Deleted: w.deleted}
		if patches != nil {
			one.Patch = patches[i]
		}
		dst = encoder.Append(dst, &one)
		if one.Patch == nil {
			w.value = one.Value
		}
	}
	return dst
}

// Room returns how much room to leave in the argument of Append. It is 0 if Append may use patches: it then needs far
// less than the writes have, and allocates that itself.
func (b *Batch) Room() (size int) {
	if len(b.readValues) > 0 {
		return 0
	}
	for i := range b.all {
		size += b.all[i].bytesMax()
	}
	return size
}

// bytesMax returns the most that a write takes in the log.
func (w *write) bytesMax() int { return len(w.key) + len(w.value) + entry.WriteBytesMax }

// patches returns the patch of each write or nil, and about the size of all writes in the log. It returns nothing
// if no large value was read.
func (b *Batch) patches() (patches []*entry.Patch, size int) {
	if len(b.readValues) == 0 {
		return nil, 0
	}
	const patchBytesUsual = 16 // the checksums and lengths
	patches = make([]*entry.Patch, len(b.all))
	for i := range b.all {
		w := &b.all[i]
		size += w.bytesMax()
		if len(w.value) >= entry.PatchedBytesMin && !w.whole {
			w.value = bytes.Clone(w.value)
			patches[i] = b.patch(w)
		}
		if p := patches[i]; p != nil {
			size += patchBytesUsual + len(p.Source) - p.Prefix - p.Suffix
		}
	}
	return patches, size
}

// AppendUnpatched is Append without patches, for a receiver that may not have the state of the
// view.
func (b *Batch) AppendUnpatched(dst []byte) []byte {
	b.readValues = nil
	return b.Append(dst)
}

// patchSourcesMax is the maximum number of values that a written one is compared with. Few calls of
// an entry copy large values.
const patchSourcesMax = 64

// patch returns a patch that makes the value from one that was read: the old value of the key or,
// for a key that is copied or renamed, one with the same second half. It returns nil if there is no
// similar value.
func (b *Batch) patch(w *write) *entry.Patch {
	if p := entry.Diff(nil, b.readValues[string(w.key)], w.value); p != nil || len(b.readValues) > patchSourcesMax {
		return p
	}
	half := w.value[len(w.value)/2:]
	for name, old := range b.readValues {
		if bytes.HasSuffix(old, half) {
			return entry.Diff([]byte(name), old, w.value)
		}
	}
	return nil
}

// Commit makes the accepted writes part of the state, atomically with m. The current state must be
// the one on which the batch began. The batch cannot be used any more.
func (b *Batch) Commit(m Meta) error {
	if err := b.Err(); err != nil {
		return err
	}
	invariant.Must(b.revision == b.view.store.Meta().Revision, "a batch is committed to the state on which it was executed")
	invariant.Must(len(b.journal) == 0, "every write of a batch is accepted before the commit")
	w := b.writeSet
	b.earlier = nil
	if err := b.view.store.commit(w.all, m); err != nil {
		return err
	}
	b.view.store.current.Load().mutable().executed.Store(true)
	if b.owner.CompareAndSwap(ownedByBatch, recycled) {
		b.writeSet = nil
		w.clear()
		b.view.store.spareWriteSet.Store(w)
	}
	return nil
}

// BelongsTo reports whether the batch was begun on a view of s, and not of a store that a snapshot
// has replaced.
func (b *Batch) BelongsTo(s *Store) bool { return b.view.store == s }

// IsOfStoreOf reports whether a batch was begun on the store of the view.
func (v *View) IsOfStoreOf(b *Batch) bool { return b.BelongsTo(v.store) }

// Scan iterates over a range of a space; see Batch.Scan.
type Scan struct {
	batch     *Batch
	space     Space
	direction direction
	written   *writeSetIter
	before    beforeIter
	stored    keyValue // next key of before, if hasStored
	hasStored bool
	startedAt uint64
	last      lastKey
	steps     int64 // counts the deleted keys that Next has passed, and its jumps
}

// Scan returns the keys of a space from start up to, but without, end. Writes during the scan are
// visible if they change a key, but not if they add one, even if the key had existed and was
// deleted before.
//
// Close it if you do not read it to its end.
func (b *Batch) Scan(space Space, start, end []byte) *Scan {
	return b.scan(space, start, end, ascending)
}

// ScanBackward is like Scan in descending order, from the last key before end down to start.
func (b *Batch) ScanBackward(space Space, start, end []byte) *Scan {
	return b.scan(space, start, end, descending)
}

// Keys is like Scan, but reads no stored values. The caller must ignore the values that it yields.
func (b *Batch) Keys(space Space, start, end []byte) *Scan {
	s := b.scan(space, start, end, ascending)
	s.before.view.iter.keysOnly = true
	return s
}

// ScanAhead is like Scan, but a second goroutine reads the stored keys ahead. That pays if thousands of them are needed.
func (b *Batch) ScanAhead(space Space, start, end []byte) *Scan {
	s := b.scan(space, start, end, ascending)
	s.before.prefetcher = &prefetcher{iter: s.before.view}
	return s
}

func (b *Batch) scan(space Space, start, end []byte, d direction) *Scan {
	before := b.scanBefore(space, start, end, d)
	return &Scan{batch: b, space: space, direction: d, written: b.iter(before.view.lower, before.view.upper, d), before: before, startedAt: b.writeCount}
}

// Next returns the next key and its value.
func (s *Scan) Next() (key, value []byte, ok bool) {
	steps := s.steps
	key, value, ok = s.nextLive()
	// The scan does not see keys that were added after it began.
	if steps = s.steps - steps; steps >= holeStepsMin && s.batch.lastSet <= s.startedAt && !s.before.view.wasAborted() {
		s.batch.holes = s.batch.holes.add(holeBetween(s.direction, s.written.lower, s.written.upper, s.last.key, key, steps))
	}
	s.batch.lastScan = nil
	if ok {
		s.last.set(key)
	}
	if ok && s.before.prefetcher == nil {
		s.batch.lastScan = s.before.view
	}
	return key, value, ok
}

// nextLive returns the next key that is not deleted, and its value.
func (s *Scan) nextLive() (key, value []byte, ok bool) {
	b := s.batch
	for {
		one, ok := s.step()
		if !ok {
			return nil, nil, false
		}
		b.setKey(s.space, one.key)
		w := b.find(b.view.store.seed.Hash(b.key))
		switch {
		case one.deleted:
		case w == nil:
			b.keepForPatch(one.value)
			return one.key, one.value, true
		case !w.deleted && w.recreatedAt <= s.startedAt:
			return one.key, w.value, true
		}
		s.steps++
		if h := b.holes.find(b.key); h != nil && s.before.prefetcher == nil {
			s.jump(h)
		}
	}
}

// jump moves past a hole that the scan has reached.
func (s *Scan) jump(h *hole) {
	s.steps += jumpSteps
	s.written.jump(h)
	if !s.hasStored || !h.isBehind(fullKey(s.space, s.stored.key), s.direction) {
		s.hasStored = false
		s.before.jump(h)
	}
}

// step returns the next key from the written and the stored ones. The value is the stored one, nil
// if there is none.
func (s *Scan) step() (keyValue, bool) {
	if !s.hasStored {
		s.stored, s.hasStored = s.before.next()
	}
	name, own := s.written.peek()
	if !own && !s.hasStored {
		return keyValue{}, false
	}
	order := -1
	if !own {
		order = 1
	} else if s.hasStored {
		order = s.direction.compare(name, s.stored.key)
	}
	if order <= 0 {
		s.written.skip()
	}
	if order == 0 {
		s.stored.deleted = false // the batch had written it when the scan began
	}
	if order < 0 {
		return keyValue{key: slices.Clip(bytes.Clone(name))}, true
	}
	s.hasStored = false
	return s.stored, true
}

// Close closes the scan. Any goroutine may call it.
func (s *Scan) Close() { s.before.view.close() }

// All yields the remaining keys, then closes the scan.
func (s *Scan) All() iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		defer s.Close() // also when yield panics
		for key, value, ok := s.Next(); ok && yield(key, value); key, value, ok = s.Next() {
		}
	}
}

// DataState is the Data space of a batch as an core.State.
type DataState struct{ *Batch }

// Get returns the value of a key.
func (d DataState) Get(key []byte) ([]byte, bool) { return d.Batch.Get(Data, key) }

// Set sets a key that does not expire.
func (d DataState) Set(key, value []byte) {
	d.Batch.SetExpiry(key, 0)
	d.Batch.Set(Data, key, value)
}

// Replace sets a key and keeps its expiry.
func (d DataState) Replace(key, value []byte) { d.Batch.Set(Data, key, value) }

// Delete deletes a key and its expiry.
func (d DataState) Delete(key []byte) {
	d.Batch.SetExpiry(key, 0)
	d.Batch.Delete(Data, key)
}

// Expiry returns the time at which a key expires, 0 if it does not.
func (d DataState) Expiry(key []byte) logtime.Time { return d.Batch.Expiry(key) }

// SetExpiry sets the time at which a key expires; 0 means never.
func (d DataState) SetExpiry(key []byte, end logtime.Time) { d.Batch.SetExpiry(key, end) }

// Scan yields keys in ascending order.
func (d DataState) Scan(start, end []byte) iter.Seq2[[]byte, []byte] {
	return d.Batch.Scan(Data, start, end).All()
}

// ScanBackward yields keys in descending order.
func (d DataState) ScanBackward(start, end []byte) iter.Seq2[[]byte, []byte] {
	return d.Batch.ScanBackward(Data, start, end).All()
}
