package statemachine

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// handlesMax is how many handles are allocated together: about 20 KiB, which a kept handle keeps in memory.
const handlesMax = 64

// handles provides the transactions or views of consecutive calls. A handle that user code has seen is never reused.
type handles[T any] struct {
	unused []T
	// builtin is for the operations of this module. They take turns, because each handle is opened from the previous one.
	builtin [2]*T
}

// next returns a zero handle for an operation. So many calls are expected, including this one.
func (h *handles[T]) next(op *quorate.Operation, calls int) *T {
	if bridge.Info(op).UserCode == 0 {
		return h.reuse()
	}
	if len(h.unused) == 0 {
		h.unused = make([]T, min(max(calls, 1), handlesMax))
	}
	handle := &h.unused[0]
	h.unused = h.unused[1:]
	return handle
}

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
