package quorate

import (
	"fmt"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/engine"
)

// SizeLimitMax is the highest argument of SizeLimit.
const SizeLimitMax = 8 << 20

// Internal packages repeat these limits.
var _ = [...][0]int{[SizeLimitMax - engine.SizeLimitMax]int{}, [ArgsBytesMax - level.SizeLimitUsual]int{}}

// SizeLimit returns a part of a service that raises the limit on the arguments of a call, from ArgsBytesMax up to SizeLimitMax.
// A row, and a result that Once keeps, may be 1 KiB larger. If the parts of a service have several limits, the highest applies.
//
// A raised limit needs cluster level 3. A new cluster begins there. In an existing cluster, deploy the limit on all members and
// then finish the upgrade. If a later release lowers the limit, it can still read and delete the larger rows, but not migrate them.
func SizeLimit(bytes int) Part { return sizeLimit(bytes) }

type sizeLimit int

func (l sizeLimit) addTo(s *Service) error {
	if l < ArgsBytesMax || l > SizeLimitMax {
		return fmt.Errorf("quorate.SizeLimit(%d): the limit must be from %d (1 MiB) to %d (8 MiB)", l, ArgsBytesMax, SizeLimitMax)
	}
	s.sizeLimit = max(s.sizeLimit, int(l))
	return nil
}

// SizeLimit returns the limit on the arguments of a call: ArgsBytesMax, unless a part has raised it.
func (s *Service) SizeLimit() int {
	if s == nil {
		return ArgsBytesMax
	}
	return max(s.sizeLimit, ArgsBytesMax)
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
