package core

import (
	"github.com/quorate/quorate/internal/types/packed"
	"github.com/quorate/quorate/values"
)

// A Go value may refer to one large row many times, and so be far smaller than its encoding. The exact limits on a result are checked
// on the packed value. ApplyContext.ResultMax keeps a result that cannot meet them from taking the node's memory before that.

// ResultMaxMin is the lowest ApplyContext.ResultMax. It is above the exact limits of a transaction's results and of a cached reply.
const ResultMaxMin = 2 * ResultsBytesMax

// PackResult is packed.Of, but gives up beyond a size, unless that is 0.
func PackResult(result any, bytesMax int) (values.Value, error) {
	value, fits, err := packed.OfAtMost(result, bytesMax)
	if !fits {
		return value, ReasonResultTooLarge.Errorf(CodeTooLarge, "a result of more than %d bytes is over the limit: return less at a time", bytesMax)
	}
	return value, err
}

// IsResultTooLarge reports whether PackResult has given up. The error may be nil.
func IsResultTooLarge(err error) bool {
	return CodeOf(err) == CodeTooLarge && ReasonResultTooLarge.In(err)
}

// ResultMax returns ApplyContext.ResultMax, which never changes during a call.
func (h *Handle) ResultMax() int { return h.at.ResultMax }
