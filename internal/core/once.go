package core

import (
	"context"

	"github.com/quorate/quorate/values"
)

// Once is one call of quorate.UpdateOnce. It reaches the DB in the context of Update, so that it passes wrappers and
// the interface DB needs no method for it.
type Once struct {
	ID string
	// Accepted is set by a DB that knows this type, before it runs the function.
	Accepted bool
	// Produced is set by each run of the function that succeeds. Only the goroutine of that run may read it.
	Produced values.Value
	// Result is the first result under the id. The DB sets it before Update returns nil.
	Result values.Value
}

// onceKey is the context key of a *Once.
type onceKey struct{}

// WithOnce returns a context in which Update runs its function under an id.
func WithOnce(ctx context.Context, once *Once) context.Context {
	return context.WithValue(ctx, onceKey{}, once)
}

// AcceptOnce returns the Once of a context, or nil. The caller must then run the function under its id.
func AcceptOnce(ctx context.Context) *Once {
	once, _ := ctx.Value(onceKey{}).(*Once)
	if once != nil {
		once.Accepted = true
	}
	return once
}
