//go:build !race

// With the race detector, sync.Pool drops some items on purpose.

package batch_test

import (
	"testing"

	"github.com/quorate/quorate"
)

// A call allocates its replies; a batch allocates its list, a list in the queue for each caller, and a copy of
// all arguments, which is two pieces.
func TestBatcher_Do_Allocations(t *testing.T) {
	answers := make([]quorate.Reply, 1)
	b := newBatcher(func([]quorate.Call) ([]quorate.Reply, error) { return answers, nil })
	defer b.Close()
	one := calls("a")
	got := testing.AllocsPerRun(1000, func() {
		if r := b.Do(t.Context(), one); r[0].Err != nil {
			t.Error(r[0].Err)
		}
	})
	if got > 5 {
		t.Errorf("a call allocates %v times, want 5", got)
	}
}
