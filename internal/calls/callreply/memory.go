package callreply

import (
	"errors"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/types/packed"
	"github.com/quorate/quorate/values"
)

// Errors of calls whose arguments or reply do not fit core.Raw.Memory.
var (
	// ErrNoMemory refuses a call.
	ErrNoMemory = quorate.Errorf(quorate.CodeOverloaded, noMemory)
	// ErrReplyLost answers a call that may have taken effect.
	ErrReplyLost = &quorate.Error{Code: quorate.CodeOverloaded, OutcomeUnknown: true, Message: "the reply was lost: " + noMemory}
)

const noMemory = "per-client memory limit exceeded: read pending replies, or request less at a time"

// deliveredBytesMax is the size up to which a reply fits an idle node with any memory budget. No larger result passes through
// a follower.
const deliveredBytesMax = 24 << 20

// Hold takes the memory of a reply from that of its call. It returns false if there is too
// little.
func Hold(call *quorate.Call, reply *quorate.Reply) bool {
	memory := bridge.Raw(call).Memory
	if memory == nil {
		return true
	}
	unpack(call, reply) // the tree is what this caller will hold
	size, ok := holdTexts(memory, reply.Value)
	if e, failed := errors.AsType[*quorate.Error](reply.Err); failed && ok {
		var more int
		more, ok = holdTexts(memory, e.Value)
		size += more + len(e.Message)
	}
	return ok && memory.Grow(Charge(memory, size, 1))
}

// Charge returns how much of its caller's memory a reply takes, of which the node keeps some copies.
//
// Even one row may need more than a small node has for a caller, and no page could ever get past that row. So a reply of up to
// deliveredBytesMax takes at most half of the pool. A caller gets three quarters of what is free, so the pool admits one
// such reply at a time.
func Charge(memory *share.Account, size, copies int) int {
	if memory == nil || size > deliveredBytesMax {
		return copies * size
	}
	return min(copies*size, memory.HalfPool())
}

// Refusal returns the error of a query whose reply Hold has refused. It invites a retry only if the reply could ever fit.
func Refusal(call *quorate.Call, reply *quorate.Reply) error {
	content, _ := packed.ContentOf(reply.Value) // its parts may be texts that count only once
	if size := len(content.Data); size > deliveredBytesMax && !bridge.Raw(call).Memory.CouldHold(int64(size)) {
		return quorate.Errorf(quorate.CodeTooLarge, "a result of %d bytes is over this node's memory for one client: request less at a time, or raise its memory budget", size)
	}
	return ErrNoMemory
}

// holdTexts takes the memory of the long texts in a value, and returns the size of the rest.
func holdTexts(memory *share.Account, v quorate.Value) (size int, ok bool) {
	size, ok = packed.ValueBytes, true
	text, elements := packed.Held(v)
	if len(text) < share.TextBytesMin || v.Kind() != values.KindBytes {
		size += len(text)
	} else {
		ok = memory.GrowText(text)
	}
	for _, element := range elements {
		if !ok {
			break
		}
		var more int
		more, ok = holdTexts(memory, element)
		size += more
	}
	return size, ok
}
