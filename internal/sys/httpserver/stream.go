package httpserver

import "net/http"

// BeginStream sends the header of a response whose pieces must reach the client as they are written.
func BeginStream(w http.ResponseWriter, contentType string) {
	w.Header().Set("Content-Type", contentType)
	// A proxy that compresses collects many pieces first, unless it is told not to. nginx has a header of its own.
	w.Header().Set("Cache-Control", "no-store, no-transform")
	w.Header().Set("X-Accel-Buffering", "no")
	w.WriteHeader(http.StatusOK) // a router may have preset another status
}

// wrappersMax bounds a chain of Unwrap, which may be a cycle.
const wrappersMax = 100

// Unflushable returns the wrapper that keeps a response from being flushed, or nil. It sends nothing.
//
// That is the last writer in the chain of Unwrap, if it cannot flush. Whether the writers before it can is irrelevant: they pass
// a flush on at best, and those of routers ignore it or panic if they cannot.
func Unflushable(w http.ResponseWriter) http.ResponseWriter {
	for range wrappersMax {
		wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter })
		if !ok {
			break
		}
		w = wrapper.Unwrap()
	}
	switch w.(type) {
	case http.Flusher, interface{ FlushError() error }:
		return nil
	}
	return w
}
