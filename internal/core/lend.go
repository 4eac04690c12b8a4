package core

import (
	"cmp"
	"context"
	"iter"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/types/index"
)

// A transaction lends its state to a read that its code makes through a node. The read gets a view of its own, because it has
// its own caller, rights and failures. Unlike a nested call, it locks the transaction only for each access to the state: the
// function of View may use the Tx too.

// CanLend reports whether the goroutine that runs a transaction may call Lend. It may not while it has locked the handle
// itself, as in an index function. That cannot be told from a use by another goroutine.
func (h *Handle) CanLend() bool {
	if !h.mu.TryLock() {
		return false
	}
	defer h.mu.Unlock()
	return !h.ended
}

// Lend calls read with a view on the state of a transaction, and returns its error. read must end the view. The view
// belongs to a service and an operation, and stops reading once ctx ends.
func (h *Handle) Lend(ctx context.Context, s *Service, operation string, read func(view *Handle) error) error {
	if err := h.descend(operation, stepDepthMax); err != nil {
		return err
	}
	defer h.ascend()
	view := new(Handle)
	h.use(func() { view.OpenView(new(Handle), s, lentState{h, ctx}, &h.at) })
	view.at.Operation = operation
	view.at.Database = 0
	view.at.Parent = ctx
	err := read(view)
	h.use(func() {
		h.at.Scanned = max(h.at.Scanned, view.at.Scanned)
		if index.Awaited(err) { // as after a nested call, the whole transaction must wait and run again
			h.err = cmp.Or(h.err, ReplicableError(err))
		}
	})
	return err
}

// lentState is the state of a transaction, for a view that does not share its lock.
type lentState struct {
	tx  *Handle
	ctx context.Context
}

// Get implements ReadState.
func (s lentState) Get(key []byte) ([]byte, bool) {
	StopIfEnded(s.ctx)
	s.tx.mu.Lock()
	defer s.tx.mu.Unlock()
	return s.tx.state.Get(key)
}

// Expiry implements ReadState.
func (s lentState) Expiry(key []byte) logtime.Time {
	s.tx.mu.Lock()
	defer s.tx.mu.Unlock()
	return s.tx.state.Expiry(key)
}

// NoteInput implements CheckedState.
func (s lentState) NoteInput(key []byte, valueBytes int) {
	s.tx.mu.Lock()
	defer s.tx.mu.Unlock()
	if checked, ok := s.tx.state.(CheckedState); ok {
		checked.NoteInput(key, valueBytes)
	}
}

// Scan implements ReadState.
func (s lentState) Scan(start, end []byte) iter.Seq2[[]byte, []byte] {
	return s.scan(ReadState.Scan, start, end)
}

// ScanBackward implements ReadState.
func (s lentState) ScanBackward(start, end []byte) iter.Seq2[[]byte, []byte] {
	return s.scan(ReadState.ScanBackward, start, end)
}

func (s lentState) scan(begin func(ReadState, []byte, []byte) iter.Seq2[[]byte, []byte], start, end []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		s.tx.mu.Lock()
		defer s.tx.mu.Unlock()
		begin(s.tx.state, start, end)(func(key, value []byte) bool {
			s.tx.mu.Unlock()
			defer s.tx.mu.Lock()
			StopIfEnded(s.ctx)
			return yield(key, value)
		})
	}
}
