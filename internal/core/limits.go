package core

import (
	"fmt"
	"time"
)

// Limits that package quorate publishes and documents.
const (
	TxBytesMax     = 16 << 20
	ArgsBytesMax   = 1 << 20
	CallIDBytesMax = 96
	KeyBytesMax    = 4 << 10
	RowBytesMax    = ArgsBytesMax + RowFieldsBytes
	WaitMax        = 20 * time.Minute
)

// SizeLimit is the part of quorate.SizeLimit.
type SizeLimit int

func (l SizeLimit) addTo(s *Service) error {
	if l < ArgsBytesMax || l > SizeLimitMax {
		return fmt.Errorf("quorate.SizeLimit(%d): the limit must be from %d (1 MiB) to %d (8 MiB)", l, ArgsBytesMax, SizeLimitMax)
	}
	s.sizeLimit = max(s.sizeLimit, int(l))
	return nil
}

// CheckSize refuses arguments over a limit.
func CheckSize(size, limit int, advice string) error {
	if size > limit {
		return Errorf(CodeTooLarge, "arguments of %d bytes are over the limit of %d%s", size, limit, advice)
	}
	return nil
}

// LeaveSizeToNode returns the refusal of a call, which may be nil. But a call over the size limit of the service loses
// its refusal, because its node may have a higher limit. The Executor checks it again.
func (s *Service) LeaveSizeToNode(call *Call, refusal error) error {
	if call.Raw.ArgsBytes() > s.SizeLimit() && !call.Raw.Guessed {
		call.Raw.Refusal = nil
		return nil
	}
	return refusal
}

// checkRowSize ends the transaction if a row is over the limit. what begins the message.
func (h *Handle) checkRowSize(what string, size int) {
	if limit := h.service.RowLimit(); size > limit {
		h.fail(Errorf(CodeTooLarge, "%s over the limit of %d%s", what, limit, SizeAdviceFor(h.service.SizeLimit())))
	}
}

// SizeLimit returns the limit on the arguments of a call. The service may be nil.
func (s *Service) SizeLimit() int {
	if s == nil {
		return ArgsBytesMax
	}
	return max(s.sizeLimit, ArgsBytesMax)
}

// RowLimit returns the size of the largest row that the service, which may be nil, may store.
func (s *Service) RowLimit() int { return s.SizeLimit() + RowFieldsBytes }

// NameBytesMax bounds the name of an operation, which is part of every call.
const NameBytesMax = 64

// CallerBytesMax bounds the name of a caller.
const CallerBytesMax = 128

// ResultsBytesMax bounds the total size of the results of the calls in a transaction, so that one
// message between nodes can hold them.
const ResultsBytesMax = 12 << 20

// ReplyWaitMin is how long a caller without a deadline waits for a reply at least.
const ReplyWaitMin = 5 * time.Second

// ReplyWait returns that wait for a time limit of calls. It leaves 4 s for an election and for the commit.
func ReplyWait(callTimeout time.Duration) time.Duration {
	return max(ReplyWaitMin, callTimeout+ReplyWaitMin-time.Second)
}

const (
	// SizeLimitMax is the highest size limit of a service. A row of that size, and the previous row as a result, fit the limits of
	// one transaction.
	SizeLimitMax = 8 << 20
	// RowFieldsBytes is how much larger than the size limit a row may be.
	RowFieldsBytes = 1 << 10
	// StoredBytesMax bounds a value in any state. Every node can store and send it, whatever its own size limit.
	StoredBytesMax = SizeLimitMax + RowFieldsBytes
)

// SizeAdvice ends the message of a refusal for the size limit.
const SizeAdvice = "; quorate.SizeLimit, node.Config.ArgsBytesMax or --size-limit can raise the size limit to 8 MiB"

// SizeAdviceFor returns SizeAdvice, unless a size limit cannot be raised.
func SizeAdviceFor(sizeLimit int) string {
	if sizeLimit >= SizeLimitMax {
		return "; quorate.SizeLimit, node.Config.ArgsBytesMax and --size-limit allow no more: store a larger value in chunks (docs/reference/limits.md)"
	}
	return SizeAdvice
}
