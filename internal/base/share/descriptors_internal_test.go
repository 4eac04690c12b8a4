package share

import (
	"math"
	"testing"
)

func TestDescriptors(t *testing.T) {
	for _, tt := range []struct{ limit, state, clients int }{
		{64, 16, 1},
		{256, 64, 24},
		{1024, 256, 288},
		{4096, 500, 1606},
		{1 << 20, 8192, 10_000},
		{math.MaxInt32, 8192, 10_000},
	} {
		if state, clients := stateFiles(tt.limit), connections(tt.limit, math.MaxInt64); state != tt.state || clients != tt.clients {
			t.Errorf("of %d descriptors the state gets %d and each server %d, want %d and %d", tt.limit, state, clients, tt.state, tt.clients)
		}
	}
	if clients := connections(1<<20, 256<<20); clients != 2048 {
		t.Errorf("with 256 MiB of memory each server gets %d connections", clients)
	}
	if StateFiles() < 16 || BudgetOf(0).Connections() < 1 {
		t.Errorf("here the state gets %d and each server %d", StateFiles(), BudgetOf(0).Connections())
	}
}
