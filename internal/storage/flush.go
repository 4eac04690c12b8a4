package storage

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/quorate/quorate/internal/storage/memtable"
)

// When the mutable memtable is full, an empty one takes its place, and a goroutine writes the full
// one to Pebble as one batch, in the order of its keys, together with its Meta. So at any time the
// content of Pebble is the effect of the log up to the index that is stored with it.

// memtableBytes is the default size at which a memtable is flushed. A larger one merges more writes of a
// key into one, and makes Pebble rewrite its data less often. A small write takes about 60 bytes,
// so a full memtable holds half a million. There are at most two memtables, a copy of the full one
// as a batch, and what one commit adds: about 100 MiB while writes never pause. A leader adds up to two row caches of
// that size. In a state of 8 GiB or more, the sizes of deleted keys can add up to 30 MiB.
const memtableBytes = 32 << 20

// makeRoomForWrite rotates the memtable if it is full. It waits if the previous one is still being
// flushed. The caller holds writeMu.
func (s *Store) makeRoomForWrite() error {
	current := s.current.Load()
	if current.mutable().Bytes() < s.memtableBytes {
		return nil
	}
	if m := current.immutable(); m != nil {
		if err := s.waitFlushed(m.flushed); err != nil {
			return err
		}
	}
	s.rotateMemtable()
	return nil
}

// waitFlushed waits for the end of a flush, if the channel is not nil.
func (s *Store) waitFlushed(flushed <-chan struct{}) error {
	if flushed == nil {
		return nil
	}
	select {
	case <-flushed:
		return nil
	case <-s.fail.failed:
		return s.Err()
	}
}

// rotateMemtable makes the mutable memtable immutable and starts its flush. The caller holds
// writeMu and has acquired the store; no other memtable is being flushed.
func (s *Store) rotateMemtable() {
	var full *flushable
	s.updateState(func(next *state) {
		full = next.mutable()
		full.meta, full.sequence, full.end = next.meta, next.sequence, next.end
		empty := newFlushable(s.seed)
		empty.writesBefore = next.end.writes
		next.memtables = []*flushable{empty, full}
	})
	s.users.Add(1)
	go func() {
		// flushMemtable reports its errors to s.fail.
		_ = s.fail.runGuarded(func() error {
			defer s.users.Done()
			return s.flushMemtable(full)
		})
	}()
}

// flushMemtable writes an immutable memtable to Pebble.
func (s *Store) flushMemtable(m *flushable) error {
	s.newlyDeletedBytes.Add(m.deleted.estimate(s))
	rows := s.newRowCacheBuilder(m)
	batch, err := s.pebbleBatch(m, rows)
	if err == nil {
		s.bufferedBytes.Add(int64(batch.Len() - batchHeaderBytes))
		err = batch.Commit(pebble.NoSync)
	}
	if err != nil {
		s.fail.set(fmt.Errorf("write state: %w", err))
		return errors.Join(err, batch.Close())
	}
	s.ageHoles(m)
	before, after := s.current.Load().pebble, newPebbleSnapshot(s, m.sequence)
	rows.finish(&before.cache, &after.cache, m.Table)
	s.updateState(func(next *state) {
		// A new slice: a part of the old one would keep the flushed memtable in memory.
		next.memtables, next.pebble, next.lastFlush = []*flushable{next.mutable()}, after, m.flushed
	})
	s.updateBacklog()
	defer close(m.flushed)
	return errors.Join(before.unref(), batch.Close())
}

// noteTablesWritten is called by Pebble after each of its flushes, one at a time. InputBytes may exceed the batches, since it
// includes the index of Pebble's memtable.
func (s *Store) noteTablesWritten(info pebble.FlushInfo) {
	s.bufferedBytes.Add(-min(int64(info.InputBytes), s.bufferedBytes.Load()))
}

const (
	// batchHeaderBytes and batchRecordBytes bound what Pebble adds to a batch and to each record.
	batchHeaderBytes = 12
	batchRecordBytes = 1 + 2*binary.MaxVarintLen32
)

// pebbleBatch returns a memtable and its Meta as a batch of Pebble, and adds its writes to rows.
func (s *Store) pebbleBatch(m *flushable, rows *rowCacheBuilder) (writeBatch, error) {
	keys, bytes := m.NewestSize()
	batch := s.db.newBatch(batchHeaderBytes + (keys+1)*batchRecordBytes + bytes + len(metaKey) + metaBytes)
	throttle, pauseAt := newThrottle(s.flushUrgent), copyPieceBytes
	for r := range m.Newest() {
		rows.add(r)
		if err := addToBatch(batch, r, &m.deleted); err != nil {
			return batch, err
		}
		if batch.Len() >= pauseAt {
			throttle.pause()
			pauseAt = batch.Len() + copyPieceBytes
		}
	}
	return batch, batch.Set(metaKey, m.meta.append(nil), nil)
}

func addToBatch(batch writeBatch, r memtable.Record, sample *deletedSample) error {
	if !r.Deleted() {
		return batch.Set(r.Key, r.Value, nil)
	}
	if size := sample.valueBytes(r.Key); size > 0 {
		return batch.DeleteSized(r.Key, size, nil)
	}
	return batch.Delete(r.Key, nil)
}

// flushUpTo waits until Pebble has all commits up to a sequence number, and the store has released its older snapshot.
// A compaction would otherwise keep the deleted data for that snapshot.
func (s *Store) flushUpTo(sequence uint64) error {
	for {
		current := s.current.Load()
		if current.pebble.sequence >= sequence {
			return s.waitFlushed(current.lastFlush)
		}
		if current.immutable() == nil {
			s.rotateIfIdle()
			continue
		}
		if err := s.waitFlushed(current.immutable().flushed); err != nil {
			return err
		}
	}
}

// rotateIfIdle rotates the memtable unless another one is being flushed.
func (s *Store) rotateIfIdle() {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if s.current.Load().immutable() == nil {
		s.rotateMemtable()
	}
}
