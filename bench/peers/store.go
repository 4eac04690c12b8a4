package main

import (
	"context"

	"github.com/quorate/quorate/bench/internal/fill"
)

// store is one node of a system, as the scenes use it.
type store interface {
	ordered
	fill(ctx context.Context, keys fill.Load) error
	// connect returns the connection of a caller. end closes it, and may be nil.
	connect(ctx context.Context, caller int) (on connection, end func(), err error)
	close()
}

// connection makes the calls of one caller.
type connection interface {
	put(ctx context.Context, key string, data []byte) error
	// get is linearizable. It returns an empty string for a missing key.
	get(ctx context.Context, key string) (string, error)
}

// ordered contains the calls of a queue.
type ordered interface {
	push(ctx context.Context, key string) error
	// first returns the first key with a prefix, or an empty string. It is linearizable.
	first(ctx context.Context, prefix string) (string, error)
	// remove deletes keys, which are sorted and have no other keys between them.
	remove(ctx context.Context, keys []string) error
}
