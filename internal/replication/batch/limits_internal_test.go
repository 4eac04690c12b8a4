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
