package storage

import (
	"fmt"

	"github.com/quorate/quorate/internal/calls/entry"
)

// Merge applies the write set of a log entry to the state, together with m. The current state must
// be the one on which the entry was executed. If a patch shows that it is not, the error is
// entry.ErrSource.
func (s *Store) Merge(data []byte, m Meta) error {
	return s.MergeTolerating(data, m, func([]byte) bool { return false })
}

// MergeTolerating is Merge, but calls tolerate with the key of each patch that does not fit, before anything is visible. If
// that returns true, the patch changes the value that this state has, or is left out if that value is too short.
func (s *Store) MergeTolerating(data []byte, m Meta, tolerate func(key []byte) bool) error {
	w := s.spareWriteSet.Swap(nil)
	if w == nil {
		w = newWriteSet()
	}
	decoder := entry.NewWriteDecoder(data, w.keys)
	for one, ok := decoder.Next(); ok; one, ok = decoder.Next() {
		merged, err := s.resolve(&one, (*entry.Patch).Apply)
		if err == entry.ErrSource && tolerate(one.Key) {
			if merged, err = s.resolve(&one, (*entry.Patch).ApplyUnchecked); err == entry.ErrSource {
				continue
			}
		}
		if err != nil {
			return err
		}
		w.all = append(w.all, merged)
	}
	if err := decoder.Err(); err != nil {
		return fmt.Errorf("read the writes of an entry: %w", err)
	}
	if err := s.commit(w.all, m); err != nil {
		return err
	}
	w.keys = decoder.Keys
	w.clear()
	s.spareWriteSet.Store(w)
	return nil
}

// resolve turns a write of an entry into one of the state: it applies the patch, if there is one.
func (s *Store) resolve(one *entry.Write, apply func(*entry.Patch, []byte) ([]byte, error)) (write, error) {
	if p := one.Patch; p != nil {
		source := p.Source
		if len(source) == 0 {
			source = one.Key
		}
		old := s.latest(source)
		if err := s.Err(); err != nil {
			return write{}, err // the disk failed, so old may be wrong
		}
		var err error
		if one.Value, err = apply(p, old); err != nil {
			return write{}, err
		}
	}
	if err := checkLimits(one.Key, len(one.Value)); err != nil {
		return write{}, err
	}
	return write{key: one.Key, value: one.Value, deleted: one.Deleted, hash: s.seed.Hash(one.Key)}, nil
}

func checkLimits(key []byte, valueBytes int) error {
	if !withinLimits(key, valueBytes) {
		return fmt.Errorf("an entry writes %d bytes to a key of %d bytes, %.64q, which the state cannot hold", valueBytes, len(key), key)
	}
	return nil
}

// CheckEntry returns an error if no state can merge a log entry.
func CheckEntry(data []byte) error {
	_, writes, err := entry.Read(data)
	if err != nil {
		return err
	}
	decoder := entry.SkimWrites(writes)
	for one, ok := decoder.Next(); ok; one, ok = decoder.Next() {
		valueBytes := len(one.Value)
		if one.Patch != nil {
			valueBytes = one.Patch.Len()
		}
		if err := checkLimits(one.Key, valueBytes); err != nil {
			return err
		}
	}
	return decoder.Err()
}

// latest returns the current value of a key with its space, nil if there is none.
func (s *Store) latest(name []byte) []byte {
	view := s.View()
	defer view.Release()
	value, _ := view.getFullKey(name)
	return value
}
