package loghold

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestHolds_Limit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var progress time.Time
		h := New(slog.New(slog.DiscardHandler), nil, func(raft.ServerID) time.Time { return progress })
		want := func(when string, to, limit uint64) {
			t.Helper()
			if got := h.Limit(to, 0); got != limit {
				t.Errorf("%s: the log is truncated up to %d of %d, want %d", when, got, to, limit)
			}
		}
		h.Advance("a", 5)
		want("no snapshot is sent", 100, 100)

		h.Begin("a", 10)
		h.Begin("b", 30)
		time.Sleep(time.Hour)
		want("enough entries stay anyway", 8, 8)
		want("two members receive one", 100, 9)
		h.Release("a")
		want("the first one has failed", 100, 29)

		h.Advance("b", 30)
		h.Advance("b", 60)
		h.Advance("b", 20) // a late answer
		want("the member follows", 100, 59)
		time.Sleep(holdTimeout + 1)
		progress = time.Now()
		want("a slow append is arriving", 100, 59)
		time.Sleep(holdTimeout + 1)
		want("the member has stopped", 100, 100)

		h.Begin("b", 100)
		h.Advance("b", 201)
		want("the member has caught up", 200, 200)
		h.Advance("b", 298)
		want("the member is slightly behind again", 300, 297)
		time.Sleep(followTimeout + 1)
		want("the member has caught up, and then stopped", 300, 300)
	})
}
