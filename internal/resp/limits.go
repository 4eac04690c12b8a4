package resp

import (
	"math"

	"github.com/quorate/quorate/internal/base/share"
)

// Limits of Redis for all clients.
const (
	redisArgumentsMax = math.MaxInt32
	redisBulkBytesMax = 512 << 20
)

// nameBytesMax is the longest name that is passed to Limits.Many and Limits.Large.
const nameBytesMax = 64

const (
	// callBytesSmall is the size of a call that needs none of Limits.Memory. The largest call of upkeep fits.
	callBytesSmall = 32 << 10
	// argumentBytes is the memory of an argument besides its bytes.
	argumentBytes = 24
)

// Limits bounds what a Reader accepts. A connection uses at most CallBytes and a chunk of 32 KiB
// for an incomplete call.
type Limits struct {
	// Calls bounds one pipeline. It is 1 while a reply may change the limits: bytes after the call
	// are not parsed before the next Read.
	Calls int
	// CallBytes bounds the size of one call.
	CallBytes int
	// BulkBytes bounds one argument.
	BulkBytes int
	// Arguments bounds the number of arguments, including the name.
	Arguments int
	// ArgumentsMany replaces Arguments for the names for which Many, if not nil, returns true. Many
	// must not keep the name.
	ArgumentsMany int
	Many          func(name []byte) bool
	// BulkBytesLarge replaces BulkBytes after the names for which Large, if not nil, returns true,
	// except in inline calls. Large must not keep the name.
	BulkBytesLarge int
	Large          func(name []byte) bool
	// Memory, if not nil, has the memory of calls over callBytesSmall. One that does not fit is skipped.
	Memory *share.Account
	// SizeAdvice ends the errors for CallBytes and BulkBytes.
	SizeAdvice string
	// Unauthenticated selects the errors that Redis has before authentication.
	Unauthenticated bool
}

// LimitsBefore returns the limits before authentication. Ten arguments of 16 KiB are 160 KiB.
func LimitsBefore() Limits {
	return Limits{
		Calls:           1,
		CallBytes:       192 << 10,
		BulkBytes:       16 << 10,
		Arguments:       10,
		Unauthenticated: true,
	}
}

// LimitsAfter returns the limits after authentication. 1,024 arguments of 1 MiB would be 1 GiB, so
// the whole call is bounded too. A log entry of 256 KiB fits a pipeline of 1,024 calls of 256
// bytes. Commands that take a list of keys may have 64 Ki arguments: with 24 bytes of memory for
// each, 1.5 MiB.
func LimitsAfter(many func(name []byte) bool) Limits {
	return Limits{
		Calls:         1024,
		CallBytes:     8 << 20,
		BulkBytes:     1 << 20,
		Arguments:     1024,
		ArgumentsMany: 64 << 10,
		Many:          many,
	}
}

// checkCount checks the declared number of arguments before the name is known.
func (l *Limits) checkCount(n int64) error {
	most := l.Arguments
	if l.Many != nil {
		most = max(most, l.ArgumentsMany)
	}
	return l.checkArguments(n, most)
}

// checkCountFor checks it once the name is known.
func (l *Limits) checkCountFor(n int64, name []byte) error {
	if l.Many != nil && len(name) <= nameBytesMax && l.Many(name) {
		return l.checkArguments(n, max(l.Arguments, l.ArgumentsMany))
	}
	return l.checkArguments(n, l.Arguments)
}

func (l *Limits) checkArguments(n int64, most int) error {
	switch {
	case n <= int64(most):
		return nil
	case n > redisArgumentsMax:
		return protocolError("invalid multibulk length")
	case l.Unauthenticated:
		return protocolError("unauthenticated multibulk length")
	}
	return tooLarge("the command has %d arguments, and the limit is %d", n-1, most-1)
}

// bulkBytes returns the limit for arguments after a name.
func (l *Limits) bulkBytes(name []byte) int {
	if len(name) <= nameBytesMax && l.Large(name) {
		return max(l.BulkBytes, l.BulkBytesLarge)
	}
	return l.BulkBytes
}

// checkLength checks the declared length of an argument against its limit, and against the rest of
// CallBytes.
func (l *Limits) checkLength(n int64, most, arrived int) error {
	switch {
	case n < 0, n > redisBulkBytesMax:
		return protocolError("invalid bulk length")
	case n > int64(most) && l.Unauthenticated:
		return protocolError("unauthenticated bulk length")
	case n > int64(most):
		return tooLarge("an argument has %d bytes, and the limit is %d%s", n, most, l.SizeAdvice)
	case n > int64(l.CallBytes-arrived):
		return tooLarge("the command is over the limit of %d bytes%s", l.CallBytes, l.SizeAdvice)
	}
	return nil
}
