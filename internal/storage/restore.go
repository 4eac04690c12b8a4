package storage

import (
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"
)

// Restore creates a store in an empty directory from a snapshot. When it returns without an error,
// the store is complete and durable. It also returns the number of bytes that it read from r.
func Restore(o Options, group uint64, r io.Reader) (*Store, int64, error) {
	s, err := Open(o)
	if err != nil {
		return nil, 0, err
	}
	if s.Meta() != (Meta{}) {
		return nil, 0, errors.Join(fmt.Errorf("restore snapshot: %s already holds a state", o.Dir), s.Close())
	}
	in := newDecoder(r)
	defer in.close()
	if err := s.restore(in, group); err != nil {
		return nil, in.bytes, errors.Join(fmt.Errorf("restore snapshot: %w", err), s.Close())
	}
	return s, in.bytes, nil
}

func (s *Store) restore(in *decoder, group uint64) error {
	m, err := in.decode(group, func(raw []byte) error { return s.restoreBlock(in, raw) })
	if err != nil {
		return err
	}
	// Meta is last, because a store without it cannot be opened. The flush of the memtable also
	// replaces the snapshot of Pebble that views read.
	if err := s.commit(nil, m); err != nil {
		return err
	}
	return s.Flush()
}

// restoreBlock writes the records of a block directly to Pebble: they are sorted, and nothing reads
// them before the end.
func (s *Store) restoreBlock(in *decoder, raw []byte) error {
	batch := s.db.newBatch(0)
	for len(raw) > 0 {
		key, value, rest, err := in.record(raw)
		if err == nil {
			err = batch.Set(key, value, nil)
		}
		if err != nil {
			return errors.Join(err, batch.Close())
		}
		raw = rest
	}
	if err := s.acquire(); err != nil {
		return errors.Join(err, batch.Close())
	}
	return s.fail.runGuarded(func() error {
		defer s.users.Done()
		if err := batch.Commit(pebble.NoSync); err != nil {
			s.fail.set(fmt.Errorf("write state: %w", err))
			return s.Err()
		}
		return batch.Close()
	})
}
