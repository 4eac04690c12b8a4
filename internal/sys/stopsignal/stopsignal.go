// Package stopsignal tells a call that the server which has received it is stopping.
//
// Canceling the context of the call would fail it, whereas a server that stops answers its calls. So the signal is a value in
// the context. Only the calls that have no end of their own heed it: waits, the steps of watches, and long queries.
//
// The context of a request of any http.Server has a signal too, which fires at Shutdown.
package stopsignal

import (
	"context"
	"net/http"
	"runtime"
	"weak"

	"github.com/quorate/quorate/internal/base/syncmap"
)

// signal is one signal of a context, and the list of the others.
type signal struct {
	stopping context.Context
	outer    *signal
}

// key is the context key of the innermost *signal.
type key struct{}

// With returns a context with one more signal, which fires when stopping ends.
func With(ctx, stopping context.Context) context.Context {
	outer, _ := ctx.Value(key{}).(*signal)
	return context.WithValue(ctx, key{}, &signal{stopping, outer})
}

// signalsOf returns the list of the signals of a context, which may be nil.
func signalsOf(ctx context.Context) *signal {
	first, _ := ctx.Value(key{}).(*signal)
	if server, ok := ctx.Value(http.ServerContextKey).(*http.Server); ok && server != nil {
		return &signal{shutdownOf(server), first}
	}
	return first
}

// Fired reports whether a signal of a context has fired.
func Fired(ctx context.Context) bool {
	for s := signalsOf(ctx); s != nil; s = s.outer {
		if s.stopping.Err() != nil {
			return true
		}
	}
	return false
}

// AfterFunc is context.AfterFunc for each signal of a context, so f may run several times.
func AfterFunc(ctx context.Context, f func()) (stop func()) {
	var stops []func() bool
	for s := signalsOf(ctx); s != nil; s = s.outer {
		stops = append(stops, context.AfterFunc(s.stopping, f))
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
	}
}

// Until returns a context that also ends when a signal of ctx fires. The caller must call cancel.
func Until(ctx context.Context) (_ context.Context, cancel func()) {
	ctx, end := context.WithCancel(ctx)
	stop := AfterFunc(ctx, end)
	if Fired(ctx) {
		end() // AfterFunc calls it on another goroutine, which the caller could overtake
	}
	return ctx, func() {
		stop()
		end()
	}
}

// shutdowns caches the result of shutdownOf by weak.Pointer[http.Server]. A server cannot forget a function of
// RegisterOnShutdown, so it must get only one.
var shutdowns syncmap.Map

// shutdownOf returns a context that ends when Shutdown is called on a server. A server does not tell whether that has
// happened already, so a Shutdown that overtakes the server's very first wait is missed.
func shutdownOf(server *http.Server) context.Context {
	id := weak.Make(server)
	if known, ok := shutdowns.Load(id); ok {
		return known.(context.Context)
	}
	stopping, stop := context.WithCancel(context.Background())
	server.RegisterOnShutdown(stop)
	known, loaded := shutdowns.LoadOrStore(id, stopping)
	if !loaded {
		runtime.AddCleanup(server, func(id weak.Pointer[http.Server]) { shutdowns.Delete(id) }, id)
	}
	return known.(context.Context)
}
