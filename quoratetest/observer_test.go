package quoratetest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
)

func mustCount(t *testing.T, on quorate.Executor, want int64) {
	t.Helper()
	if got, err := quorate.Do(t.Context(), on, kv.Inc{Key: "hits"}); got != want || err != nil {
		t.Fatalf("got %d, %v, want %d", got, err, want)
	}
}

func TestCluster_AddObserver_CountsTowardsNoMajority(t *testing.T) {
	for _, voters := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := quoratetest.NewCluster(t, kv.Service, voters)
			for i := range int64(4) {
				mustCount(t, c.AddObserver(), i+1)
			}
			time.Sleep(5 * time.Second) // other nodes would be promoted
			observers := c.All()[voters:]
			if got := inner.Of(observers[0].Node()).Voters(); got != voters || len(observers) != 4 {
				t.Fatalf("there are %d voters and %d observers", got, len(observers))
			}
			c.Kill(observers[0])
			c.Stop(observers[1])
			c.Cut(observers[2:]...)
			c.Leader()
			for i := range int64(10) {
				mustCount(t, c, i+5)
			}
		})
	}
}

func TestCluster_AddObserver_ReturnsAfterItWasForgotten(t *testing.T) {
	testkit.Long(t)
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, kv.Service, 1)
		leader, killed, cut, upgraded := c.Leader(), c.AddObserver(), c.AddObserver(), c.AddObserver()
		c.Stop(upgraded)
		c.Kill(killed)
		c.Cut(cut)
		time.Sleep(11 * time.Minute)
		if members := leader.Node().Members(); len(members) != 1 {
			t.Fatalf("the cluster still has %d members", len(members))
		}
		mustCount(t, c, 1)
		c.Start(killed)
		c.Upgrade(upgraded, kv.Service)
		c.Heal()
		c.WaitConverged()
		mustCount(t, killed, 2)
		mustCount(t, cut, 3)
		mustCount(t, upgraded, 4)
	})
}
