package engine

import "github.com/quorate/quorate/internal/base/level"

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
		return "; quorate.SizeLimit, node.Config.ArgsBytesMax and --size-limit allow no more"
	}
	return SizeAdvice
}

// LevelAdvice replaces SizeAdvice if the service has a higher limit than its cluster level allows.
const LevelAdvice = "; the size limit of the service needs cluster level 3: set it on every member, then run upgrade finish"

// ArgsBytes returns the size of the arguments of a call.
func (r *Raw) ArgsBytes() (size int) {
	for _, arg := range r.Args {
		size += len(arg)
	}
	return size
}

// RowLimit returns the size of the largest row that a service with a size limit may store in this context, and the advice for a larger row.
func (at *ApplyContext) RowLimit(sizeLimit int) (bytes int, advice string) {
	if at.Level != 0 && at.Level < level.LargeRows && sizeLimit > level.SizeLimitUsual {
		return level.SizeLimitUsual + RowFieldsBytes, LevelAdvice
	}
	return sizeLimit + RowFieldsBytes, SizeAdviceFor(sizeLimit)
}
