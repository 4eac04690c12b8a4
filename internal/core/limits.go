package core

import (
	"fmt"
	"time"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/engine"
)

// Limits that package quorate publishes and documents.
const (
	TxBytesMax     = 16 << 20
	ArgsBytesMax   = level.SizeLimitUsual
	CallIDBytesMax = 96
	KeyBytesMax    = 4 << 10
	RowBytesMax    = ArgsBytesMax + engine.RowFieldsBytes
	WaitMax        = 20 * time.Minute
)

// SizeLimit is the part of quorate.SizeLimit.
type SizeLimit int

func (l SizeLimit) addTo(s *Service) error {
	if l < ArgsBytesMax || l > engine.SizeLimitMax {
		return fmt.Errorf("quorate.SizeLimit(%d): the limit must be from %d (1 MiB) to %d (8 MiB)", l, ArgsBytesMax, engine.SizeLimitMax)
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
	if limit, advice := h.at.RowLimit(h.service.SizeLimit()); size > limit {
		h.fail(Errorf(CodeTooLarge, "%s over the limit of %d%s", what, limit, advice))
	}
}

// SizeLimit returns the limit on the arguments of a call. The service may be nil.
func (s *Service) SizeLimit() int {
	if s == nil {
		return ArgsBytesMax
	}
	return max(s.sizeLimit, ArgsBytesMax)
}
