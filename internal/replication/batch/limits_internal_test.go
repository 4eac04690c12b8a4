package batch

import (
	"testing"
	"time"

	"github.com/quorate/quorate"
)

// An entry of slow calls ends early. The bytes that it has left over did not take its time.
func TestLimits_Observe_CountsOnlyTheCallsOfTheEntry(t *testing.T) {
	const commit = 40 * time.Millisecond
	l := limits{commit: commit}
	batch := []*proposal{{calls: make([]quorate.Call, 32), bytes: 256 << 10}, {calls: make([]quorate.Call, 32), bytes: 256 << 10}}
	l.observe(batch, 16, commit, commit)
	if got, want := l.long(), 16*(8<<10)/delayShare; got != want {
		t.Errorf("the room is %d bytes, want %d", got, want)
	}
}

func TestLimits_Batch_FollowsTheRate(t *testing.T) {
	for took, want := range map[time.Duration]int{time.Second: BytesMax, bulkTime / 3: 3 * BytesMax, 0: bytesCeiling} {
		var l limits
		l.observe([]*proposal{{calls: make([]quorate.Call, 4), bytes: BytesMax}}, 4, 0, took)
		if l.batch() != want || l.long() != longBytesMin {
			t.Errorf("after %v: %d bytes, and %d beside short calls; want %d and %d", took, l.batch(), l.long(), want, longBytesMin)
		}
	}
}
