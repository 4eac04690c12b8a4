package statemachine

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// Each call gets a handle to the state: a quorate.Tx for a command, or a quorate.View for a query. To avoid an
// allocation for each call, this file allocates handles in blocks, and reuses them where that is safe.
//
// Invariant: a handle that user code has seen is never reused. User code may keep its handle after the call has
// ended, and that handle must stay ended instead of becoming the handle of another call. The built-in operations
// keep no handle, so only their handles are reused.
//
// Goroutines: a handles value belongs to the goroutine that runs one sequence of calls, and has no lock.

// handlesMax is the most handles that are allocated together. They take about 20 KiB, and user code that keeps one
// handle keeps its whole block in memory.
const handlesMax = 64

// handles provides the transactions or views of consecutive calls. The zero value is ready to use.
type handles[T any] struct {
	// unused is the rest of the newest block. No call has seen these handles.
	unused []T
	// builtin holds two reusable handles for operations without user code, the newer handle first. Opening a handle
	// reads the previous handle, to take over its buffers, so one is not enough.
	builtin [2]*T
}

// next returns a zero handle for a call of an operation. calls is the number of calls that are still expected,
// including this call, and only sets the size of a new block.
func (h *handles[T]) next(op *quorate.Operation, calls int) *T {
	runsUserCode := bridge.Operation(op).Info().UserCode != 0
	if !runsUserCode {
		return h.reuse()
	}
	if len(h.unused) == 0 {
		h.unused = make([]T, min(max(calls, 1), handlesMax))
	}
	handle := &h.unused[0]
	h.unused = h.unused[1:]
	return handle
}

// reuse clears and returns the older built-in handle. The newer one may be the previous handle, and stays intact.
func (h *handles[T]) reuse() *T {
	h.builtin[0], h.builtin[1] = h.builtin[1], h.builtin[0]
	if h.builtin[0] == nil {
		h.builtin[0] = new(T)
	} else {
		var zero T
		*h.builtin[0] = zero
	}
	return h.builtin[0]
}
