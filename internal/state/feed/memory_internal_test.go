package feed

import (
	"testing"

	"github.com/quorate/quorate/internal/base/share"
)

// A step that is refused on an idle node would be refused at each retry.
func TestReservation_CoversAnyPageOnAnIdleNode(t *testing.T) {
	for _, pool := range []int{8 << 20, 38 << 20, 256 << 20} {
		r := reservation{account: share.NewPool(int64(pool)).Account("caller")}
		for size := 1; size < 2*resolvedBytesMax; size += size/16 + 1 {
			if !r.cover(size) {
				t.Fatalf("a pool of %d bytes refuses a page of %d", pool, size)
			}
		}
		r.release()
	}
}
