package node_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
)

// dawdle takes some time on the leader.
type dawdle struct{ For time.Duration }

func (d dawdle) Apply(tx *quorate.Tx) (int64, error) {
	time.Sleep(d.For)
	return quorate.DoIn(tx, kv.Inc{Key: "dawdled"})
}

// Beside another caller, slow calls through each node become slower, but none fails within the default timeout.
func TestThrottle_SlowCallsAreRetried(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.service = quorate.Define("kv", kv.Service, quorate.Write[dawdle]("DAWDLE", ""))
		for i := range 3 {
			c.start(i)
		}
		c.ready()
		const length, each = 30 * time.Second, 50 * time.Millisecond
		end := time.Now().Add(length)
		var callers sync.WaitGroup
		repeat := func(on int, caller string, command quorate.Command[int64]) {
			callers.Go(func() {
				for ctx := quorate.WithCaller(context.Background(), caller); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
					if _, err := quorate.Do(ctx, c.nodes[on], command); err != nil {
						t.Errorf("%s through node %d: %v", caller, on, err)
						return
					}
				}
			})
		}
		repeat(0, "polite", kv.Inc{Key: "hits"})
		for i := range 6 {
			repeat(i%3, "loader", dawdle{each})
		}
		callers.Wait()
		if used := time.Duration(c.read(0, "dawdled")) * each; used < length/10 || used > length/3 {
			t.Errorf("the slow calls have taken %v of %v", used, length)
		}
	})
}
