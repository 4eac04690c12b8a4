package resp

import (
	"time"

	"github.com/quorate/quorate/internal/base/share"
)

// The calls of one read are answered before the next read. Where a commit is slow, chunkBytesMax would therefore be
// all that a pipeline writes in a round trip between the nodes. So reads widen while the client fills them and their
// answers are slow.
const (
	// wideAfter is how long the answers to a read may take for each chunkBytesMax of it.
	wideAfter = 2 * time.Millisecond
	// wideBytesMax bounds a read. Limits.Memory has what exceeds chunkBytesMax.
	wideBytesMax = 1 << 20
	// widenFactor is how much wider than a full read the next one may be.
	widenFactor = 8
)

// width is the state of wide reads. The zero value has none.
type width struct {
	// filledAt is when Read returned the calls of a read that filled its chunk; zero after another read.
	filledAt time.Time
	// held is how much of memory the chunk takes.
	held   int
	memory *share.Account
}

// noteReturned is called when Read returns so many calls.
func (r *Reader) noteReturned(calls int) {
	if r.buffer.filled && calls < r.limits.Calls && r.limits.Memory != nil && !r.limits.Unauthenticated {
		r.width.filledAt = time.Now()
	}
}

// fitWidth sets the size of the next read by the time that the answers to the last one took.
func (r *Reader) fitWidth() {
	w, b := &r.width, &r.buffer
	if w.filledAt.IsZero() {
		if w.held > 0 && b.empty() && b.lastBytes < b.chunkBytes/widenFactor {
			r.Shrink()
		}
		return
	}
	took := time.Since(w.filledAt)
	w.filledAt = time.Time{}
	bytes := min(int(min(took/wideAfter, wideBytesMax/chunkBytesMax))*chunkBytesMax, widenFactor*b.chunkBytes)
	more := max(bytes-chunkBytesMax, 0) - w.held
	if bytes < 2*b.chunkBytes || w.held > 0 && w.memory != r.limits.Memory || more > 0 && !r.limits.Memory.GrowSpare(more) {
		return
	}
	w.held, w.memory, b.chunkBytes = w.held+more, r.limits.Memory, bytes
}

// release returns the memory of wide reads.
func (w *width) release() {
	w.memory.Shrink(w.held)
	*w = width{}
}
