package quoratetest_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
)

// Raft refuses entries during a leadership transfer. The leader must not execute its triggers again without a pause.
func TestTrigger_PausesWhileEntriesAreRefused(t *testing.T) {
	const runsMax = 20
	var runs atomic.Int64
	started := quorate.NewTable[string, time.Time]("started")
	// From a certain time on, the trigger has more work than fits one entry.
	service := quorate.Define("busy", started, quorate.Trigger("work", func(tx *quorate.Tx) error {
		from, found := started.Get(tx, "from")
		switch {
		case !found:
		case tx.Now().Before(from):
			return quorate.BlockedUntil(from, nil)
		case runs.Add(1) < runsMax:
			for i := range 600 {
				started.Put(tx, fmt.Sprintf("%d%4000d", i, runs.Load()), from)
			}
			started.Put(tx, "from", from.Add(-1))
		}
		return nil
	}))
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, service, 3)
		leader := c.Leader()
		err := leader.Node().Update(t.Context(), func(tx *quorate.Tx) error {
			started.Put(tx, "from", tx.Now().Add(20*time.Millisecond))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		c.Cut(leader)
		go leader.Node().TransferLeadership(t.Context())
		time.Sleep(90 * time.Millisecond)
		if got := runs.Swap(runsMax); got == 0 || got > 5 {
			t.Errorf("the trigger ran %d times in 70 ms", got)
		}
	})
}
