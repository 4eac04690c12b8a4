package batch_test

import (
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/batch"
	"github.com/quorate/quorate/lease"
)

// A caller has used up its share of the queue. Its upkeep is accepted, and does not wait for that backlog.
func TestBatcher_Do_UpkeepPassesTheBacklogOfItsCaller(t *testing.T) {
	inBubble(t, func(t *testing.T, l *raftLog, b *batch.Batcher) {
		for _, size := range []int{1 << 20, 100 << 10, 3 << 10, 1} {
			for len(start(t.Context(), b, from("greedy", large("x", size))...)) == 0 { // until one is refused
			}
		}
		renewal, err := lease.Service.Call(lease.Renew{Session: 1})
		if err != nil {
			t.Fatal(err)
		}
		mustFail(t, <-start(t.Context(), b, from("greedy", renewal, call("x"))...), quorate.CodeOverloaded, false)
		answered := start(t.Context(), b, from("greedy", renewal)...)
		close(l.gate)
		if reply := (<-answered)[0]; reply.Err != nil || reply.Revision > 3 {
			t.Errorf("the renewal is in entry %d, with %v", reply.Revision, reply.Err)
		}
		b.Close()
	})
}
