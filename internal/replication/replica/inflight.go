package replica

import (
	"context"
	"sync"
)

// inflight counts calls in flight, so that a replica that closes can wait for them.
type inflight struct {
	// forced is done when calls in flight are no longer awaited.
	forced context.Context
	force  context.CancelFunc
	// goroutines serve other nodes, or run beside a call.
	goroutines sync.WaitGroup

	// mu guards the fields below.
	mu     sync.Mutex
	count  int
	closed bool
	idle   chan struct{} // nil until wait is called; closed when count reaches 0
}

// add counts one more call. It returns false once wait was called.
func (f *inflight) add() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return false
	}
	f.count++
	return true
}

// remove counts one call less.
func (f *inflight) remove() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count--
	if f.idle != nil && f.count == 0 {
		close(f.idle)
	}
}

// run runs serve on a goroutine of its own and counts it as a call. It returns false
// if calls are refused.
func (f *inflight) run(serve func(ctx context.Context)) bool {
	if !f.add() {
		return false
	}
	f.goroutines.Go(func() {
		defer f.remove()
		serve(f.forced)
	})
	return true
}

// wait refuses new calls and waits until none is in flight or ctx ends. It returns true if
// none is.
func (f *inflight) wait(ctx context.Context) bool {
	f.mu.Lock()
	f.closed = true
	if f.count == 0 {
		f.mu.Unlock()
		return true
	}
	if f.idle == nil {
		f.idle = make(chan struct{})
	}
	idle := f.idle
	f.mu.Unlock()
	select {
	case <-idle:
		return true
	case <-ctx.Done():
		return false
	}
}
