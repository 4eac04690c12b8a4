package engine

import "sync/atomic"

// ReplyBudget is the space in the one message that carries the replies to some calls. A command whose result does not fit
// is rolled back. It is safe for concurrent use.
type ReplyBudget struct {
	// Max is the size of the largest reply.
	Max int
	// Full refuses the first call whose reply needs another message, and all later calls, so that their sender retries them
	// in order.
	Full error

	used atomic.Int64
}

// refusalBytes is reserved for each call, for an error in place of its reply.
const refusalBytes = 256

// Init sets the budget of a message of some size for so many calls.
func (b *ReplyBudget) Init(messageBytes, calls int, full error) {
	b.Max = messageBytes - refusalBytes*(calls+1)
	b.Full = full
}

// Left returns the remaining bytes. It is negative once a reply has not fit.
func (b *ReplyBudget) Left() int { return b.Max - int(b.used.Load()) }

// Take counts a reply, and reports whether it fits.
func (b *ReplyBudget) Take(bytes int) bool { return int(b.used.Add(int64(bytes))) <= b.Max }
