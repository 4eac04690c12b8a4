package batch_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/batch"
)

// slowLog takes a second to execute an entry, and two to replicate it.
type slowLog struct{}

func (slowLog) Window() (int, time.Duration) { return 1, 0 }
func (slowLog) Accepted() bool               { return true }

func (slowLog) Submit([]quorate.Call, bool) (int, bool) {
	time.Sleep(time.Second)
	return 1, true
}

func (slowLog) Await() ([]quorate.Reply, error) {
	time.Sleep(2 * time.Second)
	return make([]quorate.Reply, 1), nil
}

func TestDoTimed_HasOnlyItsOwnEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := batch.New(slowLog{})
		defer b.Close()
		start := time.Now()
		at := func(seconds time.Duration) time.Time { return start.Add(seconds * time.Second) }
		var callers sync.WaitGroup
		for _, c := range []struct {
			name            string
			arrives, leaves time.Duration
			want            batch.Timing
		}{
			{"answered", 0, 9 * time.Second, batch.Timing{Began: at(0), Submitted: at(1)}},
			{"never executed", 500 * time.Millisecond, 2 * time.Second, batch.Timing{}},
			{"left during execution", 10 * time.Second, 10500 * time.Millisecond, batch.Timing{Began: at(10)}},
			{"left during replication", 20 * time.Second, 22 * time.Second, batch.Timing{Began: at(20), Submitted: at(21)}},
		} {
			callers.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), c.leaves)
				defer cancel()
				time.Sleep(c.arrives)
				var got batch.Timing
				b.DoTimed(ctx, calls(c.name), &got)
				if !got.Began.Equal(c.want.Began) || !got.Submitted.Equal(c.want.Submitted) {
					t.Errorf("%s: %v, want %v", c.name, got, c.want)
				}
			})
		}
		callers.Wait()
	})
}
