// Package inflight counts the work that a replica does for callers and for other nodes, so that it closes its log and its state
// only after that work.
package inflight

import (
	"context"
	"runtime"
	"sync"

	"github.com/quorate/quorate"
)

// Calls counts calls in flight, so that a replica that closes can wait for them.
type Calls struct {
	closing context.Context
	// Forced is done when calls in flight are no longer awaited.
	Forced context.Context
	Force  context.CancelFunc
	// Goroutines serve other nodes, or run beside a call.
	Goroutines sync.WaitGroup

	// mu guards the fields below.
	mu     sync.Mutex
	count  int
	closed bool
	idle   chan struct{} // nil until Wait is called; closed when count reaches 0
}

// New returns the calls of a replica that begins to close when closing ends.
func New(closing context.Context) *Calls {
	c := &Calls{closing: closing}
	c.Forced, c.Force = context.WithCancel(context.Background())
	return c
}

// Add counts one more call. It returns false once Wait was called.
func (c *Calls) Add() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	c.count++
	return true
}

// Done counts one call less.
func (c *Calls) Done() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count--
	if c.idle != nil && c.count == 0 {
		close(c.idle)
	}
}

// Run runs serve on a goroutine of its own and counts it as a call. It returns false
// if calls are refused.
func (c *Calls) Run(serve func(ctx context.Context)) bool {
	if !c.Add() {
		return false
	}
	c.Goroutines.Go(func() {
		defer c.Done()
		GrowStack()
		serve(c.Forced)
	})
	return true
}

// GrowStack gives a new goroutine the stack that it needs to answer another node. The runtime would otherwise copy the stack at
// its deepest point, frame by frame, which is half the cost of a forwarded call.
//
//go:noinline
func GrowStack() {
	var frame [5 << 10]byte
	runtime.KeepAlive(&frame)
}

// RunUntilClosing is Run with a context that ends as soon as the replica begins to close.
func (c *Calls) RunUntilClosing(serve func(ctx context.Context)) bool {
	return c.Run(func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(c.closing, cancel)()
		serve(ctx)
	})
}

// Wait refuses new calls and waits until none is in flight or ctx ends. It returns true if
// none is.
func (c *Calls) Wait(ctx context.Context) bool {
	c.mu.Lock()
	c.closed = true
	if c.count == 0 {
		c.mu.Unlock()
		return true
	}
	if c.idle == nil {
		c.idle = make(chan struct{})
	}
	idle := c.idle
	c.mu.Unlock()
	select {
	case <-idle:
		return true
	case <-ctx.Done():
		return false
	}
}

// Closing returns the error of a call that is refused because the node closes.
func Closing() *quorate.Error {
	return quorate.Errorf(quorate.CodeUnavailable, "the node is closing")
}
