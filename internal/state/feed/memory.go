package feed

import (
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/core/watchstep"
)

// reservationStep is the unit in which a reservation grows, so that most rows need no lock.
const reservationStep = 1 << 10

// reservation is the memory that a step has taken from its caller for the page that it is reading. Thousands of steps may read
// at the same time, so a charge for the finished page would come too late.
type reservation struct {
	// account is nil for a caller without a limit.
	account *share.Account
	// covered is the size of a page for which held is enough.
	covered, held int
}

// cover reserves the memory for a page of a size, and reports whether the caller has it.
func (r *reservation) cover(size int) bool {
	// Up to that size, a page fits an idle node. A larger one is charged when it is complete, or gives way to a listing. It must not
	// look like a lack of memory before that, or each retry would fail in the same way.
	size = min(size, callreply.DeliveredBytesMax-reservationStep)
	if r.account == nil || size <= r.covered {
		return true
	}
	size += reservationStep
	wanted := callreply.Charge(r.account, size, watchstep.PageCopies)
	if !r.account.Grow(wanted - r.held) {
		return false
	}
	r.covered, r.held = size, wanted
	return true
}

// release returns all of the memory.
func (r *reservation) release() {
	r.account.Shrink(r.held)
	r.covered, r.held = 0, 0
}
