package callreply

import (
	"errors"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
)

// Errors of calls whose arguments or reply do not fit core.Raw.Memory.
var (
	// ErrNoMemory refuses a call.
	ErrNoMemory = quorate.Errorf(quorate.CodeOverloaded, noMemory)
	// ErrReplyLost answers a call that may have taken effect.
	ErrReplyLost = &quorate.Error{Code: quorate.CodeOverloaded, OutcomeUnknown: true, Message: "the reply was lost: " + noMemory}
)

const noMemory = "per-client memory limit exceeded: read pending replies, or request less at a time"

// Hold takes the memory of a reply from that of its call. It returns false if there is too
// little.
func Hold(call *quorate.Call, reply *quorate.Reply) bool {
	memory := bridge.Raw(call).Memory
	if memory == nil {
		return true
	}
	size, ok := holdTexts(memory, reply.Value)
	if e, failed := errors.AsType[*quorate.Error](reply.Err); failed && ok {
		var more int
		more, ok = holdTexts(memory, e.Value)
		size += more + len(e.Message)
	}
	return ok && memory.Grow(size)
}

// holdTexts takes the memory of the long texts in a value, and returns the size of the rest.
func holdTexts(memory *share.Account, v quorate.Value) (size int, ok bool) {
	const valueBytes = 56
	size, ok = valueBytes, true
	if text := v.Text(); len(text) < share.TextBytesMin {
		size += len(text)
	} else {
		ok = memory.GrowText(text)
	}
	for _, element := range v.List() {
		if !ok {
			break
		}
		var more int
		more, ok = holdTexts(memory, element)
		size += more
	}
	return size, ok
}
