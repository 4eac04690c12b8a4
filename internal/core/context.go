package core

import (
	"context"
	"errors"
	"log/slog"

	"github.com/quorate/quorate/internal/engine"
)

// The keys of the values that package quorate reads from a context.
type (
	// CallKey has an engine.CallInfo.
	CallKey struct{}
	// CallerKey has the name of a user.
	CallerKey struct{}
	// TraceKey has a result of engine.TraceParent.
	TraceKey struct{}
)

// callContext is the result of Handle.Context.
type callContext struct {
	context.Context
	cancel context.CancelFunc
}

func newCallContext(at *engine.ApplyContext) *callContext {
	ctx := context.WithValue(context.Background(), CallKey{}, at.CallInfo())
	ctx = context.WithValue(ctx, CallerKey{}, at.Caller)
	ctx = context.WithValue(ctx, TraceKey{}, engine.TraceParent(at.TraceParent))
	c := new(callContext)
	if at.Began.IsZero() {
		c.Context, c.cancel = context.WithCancel(ctx)
	} else {
		c.Context, c.cancel = context.WithDeadline(ctx, at.Began.Add(at.TimeMax))
	}
	return c
}

// hasTimedOut reports whether an error is that of the deadline. c may be nil.
func (c *callContext) hasTimedOut(err error) bool {
	return c != nil && c.Err() == context.DeadlineExceeded && errors.Is(err, context.DeadlineExceeded)
}

// Context is quorate.View.Context.
func (h *Handle) Context() context.Context {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.context == nil {
		h.context = newCallContext(&h.at)
	}
	if h.ended {
		h.context.cancel()
	} else {
		h.at.ReadCaller = true
	}
	return h.context
}

// Caller is quorate.View.Caller.
func (h *Handle) Caller() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.ended {
		h.at.ReadCaller = true
	}
	return h.at.Caller
}

// Log is quorate.View.Log.
func (h *Handle) Log() *slog.Logger {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.at.Log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return h.at.CallInfo().Log(h.at.Log)
}
