package httpapi

import (
	"context"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/internal/types/packed"
)

// bytesPerUnit is how much of a page is converted to JSON in one unit of share.Work.
const bytesPerUnit = 32

// watchSteps is the Executor of one feed. It makes the steps those of a client, whatever context a wrapper passes on, and
// charges each page to that client:
//
//  1. The node reserves memory for the page while it reads the rows.
//  2. Execute keeps that much for the conversion to JSON, and takes a turn for it.
//  3. holdText keeps only the JSON, until the next step begins.
//
// A step that finds no memory is refused as overloaded, and the watcher repeats it for a while. It holds nothing meanwhile.
type watchSteps struct {
	quorate.Executor
	origin acl.Origin
	memory *share.Account
	turns  share.Turns
	// work is the conversion of the last page.
	work share.Work
}

// Execute implements quorate.Executor for the one call of a step.
func (s *watchSteps) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	s.release()
	for i := range calls {
		bridge.SetOrigin(&calls[i], s.origin)
		bridge.Raw(&calls[i]).Memory = s.memory
	}
	replies := s.Executor.Execute(ctx, calls)
	s.memory.Clear()
	if len(replies) != 1 || replies[0].Err != nil {
		return replies
	}
	size := packed.Memory(replies[0].Value)
	if !s.memory.Grow(callreply.Charge(s.memory, size, watchstep.PageCopies)) {
		return []quorate.Reply{{Err: callreply.ErrNoMemory}}
	}
	s.work = s.turns.WorkFor(share.Owner{Address: s.origin.Address, Login: string(s.origin.Login)})
	s.work.Add(size / bytesPerUnit)
	return replies
}

// holdText ends the conversion of a page, and reports whether the client has the memory for its JSON.
func (s *watchSteps) holdText(text []byte) bool {
	s.work.Pause()
	more := callreply.Charge(s.memory, len(text), 1) - int(s.memory.Held())
	if more < 0 {
		s.memory.Shrink(-more)
		return true
	}
	return s.memory.Grow(more)
}

// release returns the turn and the memory of the last page.
func (s *watchSteps) release() {
	s.work.Pause()
	s.memory.Clear()
}
