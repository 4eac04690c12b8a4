package quorate

import (
	"time"

	"github.com/quorate/quorate/internal/core"
)

// Limits of one call. SizeLimit raises ArgsBytesMax and RowBytesMax.
const (
	TxTimeMax      = time.Second          // running time, during which other commands wait
	TxBytesMax     = 16 << 20             // all keys and rows written
	ArgsBytesMax   = 1 << 20              // all arguments
	CallIDBytesMax = 96                   // the CallID
	KeyBytesMax    = 4 << 10              // one key
	RowBytesMax    = ArgsBytesMax + 1<<10 // one row: the largest argument and some fields
	WaitMax        = 20 * time.Minute     // the option Wait; a call may be retried for 30 minutes in total
)

// SizeLimitMax is the highest argument of SizeLimit.
const SizeLimitMax = 8 << 20

// Internal packages repeat these limits. This compiles only if they agree.
var _ = [...][0]int{
	[TxBytesMax - core.TxBytesMax]int{}, [ArgsBytesMax - core.ArgsBytesMax]int{}, [CallIDBytesMax - core.CallIDBytesMax]int{},
	[KeyBytesMax - core.KeyBytesMax]int{}, [RowBytesMax - core.RowBytesMax]int{}, [WaitMax - core.WaitMax]int{},
	[SizeLimitMax - core.SizeLimitMax]int{},
}

// SizeLimit returns a part of a service that raises the limit on the arguments of a call, from ArgsBytesMax up to SizeLimitMax.
// A row, and a result that Once keeps, may be 1 KiB larger. If the parts of a service have several limits, the highest applies.
//
// If a later release lowers the limit, it can still read and delete the larger rows, but not migrate them.
func SizeLimit(bytes int) Part { return part{core.SizeLimit(bytes)} }

// SizeLimit returns the limit on the arguments of a call: ArgsBytesMax, unless a part has raised it.
func (s *Service) SizeLimit() int { return s.core().SizeLimit() }
