package migrate

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
)

// replayState is the state below the calls of one old entry.
type replayState struct {
	storage.DataState
	rows *rowConverter
	// revision is that of the running call.
	revision uint64
	// visits counts the keys that scans have shown, and writes the writes.
	visits, writes int
	// err is the first reason why the replay differs from what the old release did.
	err error
}

var _ core.ReplayState = (*replayState)(nil)

// Opened implements core.ReplayState.
func (s *replayState) Opened(table string, counters bool) {
	s.err = cmp.Or(s.err, s.rows.use(table, counters))
}

// Failed implements core.ReplayState.
func (s *replayState) Failed(err error) {
	switch quorate.CodeOf(err) {
	case quorate.CodeInvalid, quorate.CodeTooLarge, quorate.CodeOverflow: // the old release had the same limits
	default:
		s.err = cmp.Or(s.err, fmt.Errorf("%w; migrate with the tables that the log was written with, and without indexes", cmp.Or(errors.Unwrap(err), err)))
	}
}

// Scan implements core.State.
func (s *replayState) Scan(start, end []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		for key, value := range s.DataState.Scan(start, end) {
			s.visits++
			if !yield(key, value) {
				return
			}
		}
	}
}

// Set implements core.State.
func (s *replayState) Set(key, value []byte) {
	s.writes++
	s.DataState.Set(key, value)
}

// Replace implements core.State.
func (s *replayState) Replace(key, value []byte) {
	s.writes++
	s.DataState.Replace(key, value)
}

// Delete implements core.State.
func (s *replayState) Delete(key []byte) {
	s.writes++
	s.DataState.Delete(key)
}

// SetExpiry implements core.State. Keys of package kv expired at whole milliseconds, and today up to one later: a
// lock would still be held when the next call in the log has taken it.
func (s *replayState) SetExpiry(key []byte, end logtime.Time) {
	if bytes.HasPrefix(key, []byte(kvPrefix)) && s.isKV(key) {
		end -= end % logtime.Time(time.Millisecond)
	}
	s.DataState.SetExpiry(key, end)
}

// isKV reports whether the row under a key begins as those of package kv do. A service may have its own table "kv".
func (s *replayState) isKV(key []byte) bool {
	row, _ := s.Get(key)
	revision, _ := binary.Uvarint(bytes.TrimPrefix(row, []byte{rowVersion, kindUint}))
	return revision == s.revision
}
