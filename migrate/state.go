package migrate

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
)

// The spaces of the old state have today's letters. Old log time is unix time, so it stays as it is, with the offset 0.
// The space "a" has the operations that all members know, which nothing needs any more.

// batchBytesMax bounds the memory of a batch.
const batchBytesMax = 1 << 20

// record is a key of the new state.
type record struct {
	space storage.Space
	row
	expiry logtime.Time
}

// eachRecord calls fn with the new records for all keys of the old state.
func eachRecord(ctx context.Context, old *source, rows *rowConverter, fn func(record) error) (err error) {
	keys, err := old.db.NewIter(nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, keys.Close()) }()
	ends, err := old.db.NewIter(&pebble.IterOptions{LowerBound: []byte{byte(storage.Expiry)}, UpperBound: []byte{byte(storage.Expiry) + 1}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ends.Close()) }()
	found := make(map[storage.Space]uint64)
	const step = "copying the state"
	total, unreported := old.bytesUpTo([]byte{0xff}), 0
	old.progress(step, 0, total)
	ends.First()
	for keys.First(); keys.Valid(); keys.Next() {
		space, key := storage.Space(keys.Key()[0]), keys.Key()[1:]
		value, err := keys.ValueAndErr()
		if err != nil {
			return err
		}
		unreported += len(key) + len(value)
		if unreported >= batchBytesMax {
			old.progress(step, old.bytesUpTo(keys.Key()), total)
			unreported = 0
		}
		var expiry logtime.Time
		if space == storage.Data && ends.Valid() && bytes.Equal(ends.Key()[1:], key) { // both spaces have the same order
			expiry = storage.ExpiryOf(ends.Value())
			found[storage.Expiry]++
			ends.Next()
		}
		converted, err := convertKey(rows, space, key, value)
		for _, r := range converted {
			err = errors.Join(err, fn(record{space, r, expiry}))
			found[space]++
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}
	if err := errors.Join(keys.Error(), ends.Error()); err != nil {
		return err
	}
	if s := old.state; found[storage.Expiry] != s.expiring || found[storage.Replies] != s.replies || found[storage.Sessions] != s.sessions {
		return fmt.Errorf("the old state is damaged: it has %d expiries, %d replies and %d keys of sessions, but has counted %d, %d and %d",
			found[storage.Expiry], found[storage.Replies], found[storage.Sessions], s.expiring, s.replies, s.sessions)
	}
	return nil
}

// convertKey returns the new keys for an old one, in the same space. They share no memory with the arguments.
func convertKey(rows *rowConverter, space storage.Space, key, value []byte) ([]row, error) {
	ok := true
	switch space {
	case storage.Data:
		return rows.convert(key, value)
	case storage.Replies:
		value, ok = convertReply(value)
	case storage.RepliesByAge:
		key, ok = convertAge(key)
	case storage.Sessions:
		if ok = len(key) > 8; ok && binary.BigEndian.Uint64(key[len(key)-8:]) == 0 {
			value, ok = convertSession(value)
		} else if ok {
			value, ok = convertReply(value)
		}
	default:
		return nil, nil
	}
	if !ok {
		return nil, fmt.Errorf("a key of the space %c is not in the format of release v0.1.0", space)
	}
	return []row{{bytes.Clone(key), bytes.Clone(value)}}, nil
}

// copyState writes the old state to an empty store, durably, and verifies it.
func copyState(ctx context.Context, old *source, rows *rowConverter, store *storage.Store) error {
	w := newWriter(store)
	defer w.release()
	// Terms begin anew. Log time is never 0, so that even the node with an empty state has a note of it.
	w.meta = storage.Meta{Index: 1, Term: 1, Clock: logtime.State{Time: max(old.state.time, 1), Term: 1}}
	w.meta.CachedReplies, w.meta.Sessions = old.state.replies, old.state.sessions
	var written digest
	err := eachRecord(ctx, old, rows, func(r record) error {
		if core.CountedKeyBytes(r.key) > quorate.KeyBytesMax || len(r.value) > quorate.RowBytesMax {
			return fmt.Errorf("the key %.64q or its value is over the limit", r.key)
		}
		w.batch.Set(r.space, r.key, r.value)
		written.add(r.space, r.key, r.value)
		if r.expiry != 0 {
			w.batch.SetExpiry(r.key, r.expiry)
			written.add(storage.Expiry, r.key, binary.BigEndian.AppendUint64(nil, uint64(r.expiry)))
		}
		if w.batch.Bytes() < batchBytesMax {
			return nil
		}
		return w.commit()
	})
	if err != nil {
		return err
	}
	if err := errors.Join(w.commit(), store.Flush()); err != nil {
		return err
	}
	return verifyState(ctx, store, written, old.progress)
}

// digest is a hash over a set of keys and values, in any order.
type digest struct {
	keys, sum uint64
	bytes     int64
}

func (d *digest) add(space storage.Space, key, value []byte) {
	var h xxhash.Digest
	h.ResetWithSeed(xxhash.Sum64(key) + uint64(space))
	_, _ = h.Write(value) // a Digest never fails to write
	d.keys++
	d.bytes += int64(len(key) + len(value))
	d.sum += h.Sum64()
}

// verifyState returns an error unless a store has exactly the keys and values that were converted. It also finds two old
// keys that have become one.
func verifyState(ctx context.Context, store *storage.Store, want digest, progress func(string, int64, int64)) error {
	view := store.View()
	defer view.Release()
	var got digest
	var nextReport int64
	for _, space := range []storage.Space{storage.Data, storage.Expiry, storage.Replies, storage.RepliesByAge, storage.Sessions} {
		for key, value := range view.Begin().Scan(space, nil, nil).All() {
			if err := ctx.Err(); err != nil {
				return err
			}
			if got.bytes >= nextReport {
				progress("verifying the state", got.bytes, want.bytes)
				nextReport = got.bytes + batchBytesMax
			}
			got.add(space, key, value)
		}
	}
	if err := view.Err(); err != nil || got == want {
		return err
	}
	return fmt.Errorf("the new state has %d keys with the hash %016x, and the old one %d with %016x", got.keys, got.sum, want.keys, want.sum)
}

// writer writes one batch after the other to a store.
type writer struct {
	store *storage.Store
	view  *storage.View
	batch *storage.Batch
	// meta is committed with the batch.
	meta storage.Meta
}

func newWriter(store *storage.Store) *writer {
	view := store.View()
	return &writer{store: store, view: view, batch: view.Begin(), meta: view.Meta()}
}

// commit commits the batch and begins the next one.
func (w *writer) commit() error {
	w.batch.Accept()
	w.meta.ExpiryStats = w.batch.ExpiryStats()
	err := w.batch.Commit(w.meta)
	w.view.Release()
	w.view = w.store.View()
	w.batch = w.view.Begin()
	return err
}

func (w *writer) release() { w.view.Release() }
