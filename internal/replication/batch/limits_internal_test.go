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

func TestLimits_Batch_ShrinksOnlyIfCommitsStaySlow(t *testing.T) {
	const fast = 1 << 20
	for _, c := range []struct {
		name        string
		commits     int
		each        time.Duration
		least, most int
	}{
		{"a flush", 4, 4 * bulkTime, fast * 3 / 4, fast},
		{"a lasting delay", 100, 4 * bulkTime, BytesMax, BytesMax},
		{"a slow link", 1, bulkMemory, BytesMax, BytesMax},
	} {
		var l limits
		l.observe([]*proposal{{calls: make([]quorate.Call, 4), bytes: fast}}, 4, 0, bulkTime)
		for range c.commits {
			l.observe([]*proposal{{calls: make([]quorate.Call, 4), bytes: l.batch()}}, 4, 0, c.each)
		}
		if l.batch() < c.least || l.batch() > c.most {
			t.Errorf("after %s: %d bytes, want %d to %d", c.name, l.batch(), c.least, c.most)
		}
	}
}
