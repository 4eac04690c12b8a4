// Package watermark provides an index that never decreases, and lets callers wait until it has
// reached a value.
package watermark

import (
	"context"
	"sync"
	"sync/atomic"
)

// Mark is an index that never decreases. The zero value is ready for use and is at 0.
type Mark struct {
	// index never decreases.
	index atomic.Uint64

	// mu guards waiting.
	mu sync.Mutex
	// waiting holds a channel for each index that callers wait for. It is closed when the mark
	// reaches the index.
	waiting map[uint64]chan struct{}
}

// Index returns the current index.
func (m *Mark) Index() uint64 { return m.index.Load() }

// Advance raises the mark to index and wakes the callers that wait for it. It does nothing if the
// mark is higher.
func (m *Mark) Advance(index uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if index <= m.index.Load() {
		return
	}
	m.index.Store(index)
	for want, reached := range m.waiting {
		if want <= index {
			close(reached)
			delete(m.waiting, want)
		}
	}
}

// Wait waits until the mark is at least index. It returns the error of ctx if that is done first.
func (m *Mark) Wait(ctx context.Context, index uint64) error {
	if m.index.Load() >= index {
		return nil
	}
	select {
	case <-m.Reached(index):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Reached returns a channel that is closed once the mark is at least index. Callers that wait for
// the same index share one, so the number of channels is limited by the entries in flight, not by
// the callers.
func (m *Mark) Reached(index uint64) <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if ch, ok := m.waiting[index]; ok {
		return ch
	}
	ch := make(chan struct{})
	if m.index.Load() >= index {
		close(ch)
		return ch
	}
	if m.waiting == nil {
		m.waiting = make(map[uint64]chan struct{})
	}
	m.waiting[index] = ch
	return ch
}
