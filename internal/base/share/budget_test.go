package share_test

import (
	"math"
	"runtime/debug"
	"testing"

	"github.com/quorate/quorate/internal/base/share"
)

func TestBudget_FollowsTheLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	const none = math.MaxInt64
	for _, tt := range []struct {
		configured, limit, disk int64
		// want is the block cache, the memtable, the log cache and the calls, in MiB.
		want [4]int64
	}{
		{0, none, none, [4]int64{64, 32, 32, 512}},
		{0, none, 256 << 20, [4]int64{64, 8, 32, 512}},
		{0, 16 << 20, none, [4]int64{4, 1, 1, 4}},
		{0, 128 << 20, none, [4]int64{16, 4, 4, 32}},
		{128 << 20, none, none, [4]int64{16, 4, 4, 32}},
		{1 << 30, 128 << 20, none, [4]int64{16, 4, 4, 32}},
		{0, 1 << 30, none, [4]int64{128, 32, 32, 256}},
		{0, 64 << 30, none, [4]int64{min(8192, math.MaxInt>>23), 64, 32, 512}},
		{0, 64 << 30, 2 << 30, [4]int64{min(8192, math.MaxInt>>23), 32, 32, 512}},
	} {
		debug.SetMemoryLimit(tt.limit)
		b := share.BudgetOf(tt.configured)
		if got := [4]int64{b.BlockCache() >> 20, int64(b.Memtable(tt.disk)) >> 20, b.LogCache() >> 20, b.Calls() >> 20}; got != tt.want {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}
