package storage

import (
	"bytes"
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
// that returns true, the patch is left out. The key then gets the unchanged value of the patch's source, which the entry may delete.
func (s *Store) MergeTolerating(data []byte, m Meta, tolerate func(key []byte) bool) error {
	w := s.spareWriteSet.Swap(nil)
	if w == nil {
		w = newWriteSet()
	}
	sources := patchSources{store: s, writes: data}
	defer sources.close()
	decoder := entry.NewWriteDecoder(data, w.keys)
	for one, ok := decoder.Next(); ok; one, ok = decoder.Next() {
		merged, err := s.resolve(&one, &sources)
		if err == entry.ErrSource && tolerate(one.Key) {
			own := entry.Write{Key: one.Key, Value: bytes.Clone(sources.get(&one))}
			if own.Value == nil {
				continue
			}
			merged, err = s.resolve(&own, &sources)
		}
		if err != nil {
			return err
		}
		w.all = append(w.all, merged)
	}
	if err := decoder.Err(); err != nil {
		return fmt.Errorf("read the writes of an entry: %w", err)
	}
	sources.close() // the commit may wait for a flush
	if err := s.commit(w.all, m); err != nil {
		return err
	}
	w.keys = decoder.Keys
	w.clear()
	s.spareWriteSet.Store(w)
	return nil
}

// resolve turns a write of an entry into one of the state: it applies the patch, if there is one.
func (s *Store) resolve(one *entry.Write, sources *patchSources) (write, error) {
	if p := one.Patch; p != nil {
		old := sources.get(one)
		if err := s.Err(); err != nil {
			return write{}, err // the disk failed, so old may be wrong
		}
		var err error
		if one.Value, err = p.Apply(old); err != nil {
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

// patchSources reads the values that the patches of a write set change.
type patchSources struct {
	store  *Store
	writes []byte
	// view is nil until the first patch.
	view    *View
	fetched bool
}

// get returns the current value of the source of a patch, nil if there is none.
func (p *patchSources) get(one *entry.Write) []byte {
	if p.view == nil {
		p.view = p.store.View()
		p.view.ReadAhead()
	}
	if !p.fetched && p.view.ahead.Cold() != nil {
		p.fetched = true
		p.view.ahead.Fetch(p.keys())
	}
	value, _ := p.view.getFullKey(sourceOf(one))
	return value
}

func (p *patchSources) keys() (keys [][]byte) {
	decoder := entry.SkimWrites(p.writes)
	for one, ok := decoder.Next(); ok; one, ok = decoder.Next() {
		if one.Patch != nil {
			keys = append(keys, bytes.Clone(sourceOf(&one)))
		}
	}
	return keys
}

func (p *patchSources) close() {
	if p.view != nil {
		p.view.Release()
	}
}

// sourceOf returns the key whose value a write with a patch changes.
func sourceOf(one *entry.Write) []byte {
	if len(one.Patch.Source) > 0 {
		return one.Patch.Source
	}
	return one.Key
}
