package statemachine

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
)

// Limits of one step of a rehearsal. It is a query, so no other call waits for it.
const (
	rehearsalKeysMax = 4096
	rehearsalTimeMax = 5 * time.Millisecond
)

// rehearsalStep rehearses some keys. It implements core.Rehearsal. If its query is abandoned, only
// current and running may be used.
type rehearsalStep struct {
	// The step takes the selected rows, or else the keys with a prefix, starting at from.
	selected []string
	prefix   string
	from     []byte
	// alone is as in storedRows.tables.
	alone bool
	// sought, if not nil, selects the claims for matches.
	sought *storage.KeyDigest

	// keys counts the keys that the step has taken. next is from for the following step; nil at the end.
	keys     uint64
	next     []byte
	claims   []storage.KeyDigest
	matches  []claim
	included []string
	// dependsOnOthers is set if a row cannot be judged without the other rows.
	dependsOnOthers bool
	// err is the error of the current row, with which the step has ended.
	err error

	running atomic.Bool
	// mu guards row, the key of the row that was entered last.
	mu  sync.Mutex
	row []byte
}

// claim is a key in a table or unique index, and the row that would get it.
type claim struct{ key, row []byte }

func (s *rehearsalStep) run(view *core.Handle) {
	s.running.Store(true)
	defer s.running.Store(false)
	began := time.Now()
	s.keys, s.next = 0, nil // a query is repeated if a snapshot replaces its state
	for key, value := range s.source(view.State()) {
		if value != nil {
			s.err = core.Rehearse(view, key, value, s)
		}
		s.keys++
		if s.err != nil || s.keys == rehearsalKeysMax || time.Since(began) >= rehearsalTimeMax {
			s.next = keyAfter(key)
			return
		}
	}
}

// source yields the keys of the step. The value is nil for a selected row that has been deleted.
func (s *rehearsalStep) source(state core.ReadState) keyValues {
	if s.selected == nil {
		end := []byte(s.prefix)
		end[len(end)-1]++
		return state.Scan(s.from, end)
	}
	return func(yield func([]byte, []byte) bool) {
		for _, key := range s.selected {
			if value, _ := state.Get([]byte(key)); !yield([]byte(key), value) {
				return
			}
		}
	}
}

// Enter implements core.Rehearsal.
func (s *rehearsalStep) Enter(rowKey []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.row = append(s.row[:0], rowKey...)
}

// current returns the key of the row that was entered last, or nil.
func (s *rehearsalStep) current() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return bytes.Clone(s.row)
}

// Claim implements core.Rehearsal.
func (s *rehearsalStep) Claim(key []byte, enforced bool) {
	s.dependsOnOthers = s.dependsOnOthers || !enforced
	if enforced && s.alone && key[0] != 0 { // only an index can have duplicates from before
		return
	}
	sum := sha256.Sum256(key)
	switch digest := storage.KeyDigest(sum[:]); {
	case s.sought == nil:
		s.claims = append(s.claims, digest)
	case digest == *s.sought && len(s.matches) < 2:
		s.matches = append(s.matches, claim{bytes.Clone(key), s.current()})
	}
}

// Include implements core.Rehearsal.
func (s *rehearsalStep) Include(prefix string) {
	s.dependsOnOthers = true
	if !slices.Contains(s.included, prefix) {
		s.included = append(s.included, prefix)
	}
}
