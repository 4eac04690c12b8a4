package callreply

import (
	"errors"
	"strconv"
	"unsafe"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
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

// DeliveredBytesMax is the size up to which a reply fits an idle node with any memory budget. No larger result passes through
// a follower.
const DeliveredBytesMax = 24 << 20

// Hold takes the memory of a reply from that of its call. It returns false if there is too
// little.
func Hold(call *quorate.Call, reply *quorate.Reply) bool {
	memory := bridge.Raw(call).Memory
	if memory == nil {
		return true
	}
	unpack(call, reply) // the tree is what this caller will hold
	f := footprintOf(reply)
	if total := f.total(); total <= DeliveredBytesMax && !memory.CouldHold(int64(total)) {
		return memory.Grow(Charge(memory, total, 1)) // its texts alone may be more than a caller can ever hold
	}
	for _, text := range f.texts {
		if !memory.GrowText(text) {
			return false
		}
	}
	return memory.Grow(Charge(memory, f.size, 1))
}

// Charge returns how much of its caller's memory a reply takes, of which the node keeps some copies.
//
// Even one row may need more than a small node has for a caller, and no page could ever get past that row. So a reply of up to
// DeliveredBytesMax takes at most half of the pool. A caller gets three quarters of what is free, so the pool admits one
// such reply at a time.
func Charge(memory *share.Account, size, copies int) int {
	if memory == nil || size > DeliveredBytesMax {
		return copies * size
	}
	return min(copies*size, memory.HalfPool())
}

// Refusal returns the error of a query whose reply Hold has refused. It invites a retry only if the reply could ever fit.
func Refusal(call *quorate.Call, reply *quorate.Reply) error {
	if size := footprintOf(reply).total(); size > DeliveredBytesMax && !bridge.Raw(call).Memory.CouldHold(int64(size)) {
		return overMemory(strconv.Itoa(size))
	}
	return ErrNoMemory
}

// ResultMax returns the size beyond which the result of a call surely cannot reach its caller, or 0 if any result can.
func ResultMax(call *quorate.Call, writes bool) (bytesMax int) {
	raw := bridge.Raw(call)
	if mustBeCached := writes && call.ID != "" && raw.AckedBelow == 0; mustBeCached {
		return core.ResultMaxMin
	}
	bytesMax = memoryMax(call)
	if raw.Budget != nil && (bytesMax == 0 || raw.Budget.Max < bytesMax) {
		return max(raw.Budget.Max, core.ResultMaxMin)
	}
	return bytesMax
}

// memoryMax returns the largest result that the memory of a call could hold, or 0 if it has no limit.
func memoryMax(call *quorate.Call) int {
	if memory := bridge.Raw(call).Memory; memory != nil {
		return max(DeliveredBytesMax, memory.BytesMax())
	}
	return 0
}

// ExplainResultMax returns the error of a result over ResultMax, with the remedy if the node's memory has set that limit.
func ExplainResultMax(call *quorate.Call, err error) error {
	if bytesMax := memoryMax(call); bytesMax > 0 && bytesMax == ResultMax(call, true) {
		return overMemory("more than " + strconv.Itoa(bytesMax))
	}
	return err
}

func overMemory(size string) error {
	return quorate.Errorf(quorate.CodeTooLarge, "a result of %s bytes is over this node's memory for one client: request less at a time, or raise its memory budget", size)
}

// footprint is the memory of a reply.
type footprint struct {
	// texts has the long texts, each once. They count once for all replies that share them. size is the rest.
	texts map[*byte]string
	size  int
}

func footprintOf(reply *quorate.Reply) (f footprint) {
	f.add(reply.Value)
	if e, failed := errors.AsType[*quorate.Error](reply.Err); failed {
		f.add(e.Value)
		f.size += len(e.Message)
	}
	return f
}

func (f *footprint) add(v quorate.Value) {
	f.size += packed.ValueBytes
	text, elements := packed.Held(v)
	if len(text) < share.TextBytesMin || v.Kind() != values.KindBytes {
		f.size += len(text)
	} else if memory := unsafe.StringData(text); len(text) > len(f.texts[memory]) {
		if f.texts == nil {
			f.texts = make(map[*byte]string)
		}
		f.texts[memory] = text
	}
	for _, element := range elements {
		f.add(element)
	}
}

func (f footprint) total() int {
	total := f.size
	for _, text := range f.texts {
		total += len(text)
	}
	return total
}
