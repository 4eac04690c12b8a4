package quorate

import "fmt"

type sizeLimit int

func (l sizeLimit) addTo(s *Service) error {
	if l < ArgsBytesMax || l > SizeLimitMax {
		return fmt.Errorf("quorate.SizeLimit(%d): the limit must be from %d (1 MiB) to %d (8 MiB)", l, ArgsBytesMax, SizeLimitMax)
	}
	s.sizeLimit = max(s.sizeLimit, int(l))
	return nil
}

// checkSize implements the hook CheckSize.
func checkSize(size, limit int, advice string) error {
	if size > limit {
		return Errorf(CodeTooLarge, "arguments of %d bytes are over the limit of %d%s", size, limit, advice)
	}
	return nil
}

// leaveSizeToNode implements the hook LeaveSizeToNode.
func (s *Service) leaveSizeToNode(call *Call, refusal error) error {
	if call.raw.ArgsBytes() > s.SizeLimit() && !call.raw.Guessed {
		call.raw.Refusal = nil
		return nil
	}
	return refusal
}

// checkRowSize ends the transaction if a row is over the limit. what begins the message.
func (v *View) checkRowSize(what string, size int) {
	if limit, advice := v.at.RowLimit(v.service.SizeLimit()); size > limit {
		v.fail(Errorf(CodeTooLarge, "%s over the limit of %d%s", what, limit, advice))
	}
}
