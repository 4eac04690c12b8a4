package quoratetest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/test/wallets"
	"github.com/quorate/quorate/node"
)

// A rolling upgrade migrates a table while callers of both releases use it, and the leader loses power in the
// middle. No call waits longer than its budget, and a release without the migration finds every row right.
// internal/test/chaos does the same with real processes and in real time.
func TestMigration_RollingUpgrade_UnderLoad(t *testing.T) {
	testkit.Concurrent(t)
	synctest.Test(t, func(t *testing.T) {
		rows := testkit.Size[int64](4000, 10_000, 1_000_000)
		c := NewCluster(t, wallets.Old, 3)
		load := wallets.Fill(t, c, rows)
		// Calls and the kill come between the steps of the migration only if these take time.
		c.delay(func(*Node, *Node) func() time.Duration { return func() time.Duration { return 2 * time.Millisecond } })
		load.Start(5*time.Millisecond, c.As(wallets.Old), c.As(wallets.Migrating))
		defer load.Stop()

		// The leader is not the last, so that a node of the new release may lead among old ones.
		first, last := c.Leader(), c.Follower()
		c.Upgrade(first, wallets.Migrating)
		for _, n := range c.all() {
			if n != first && n != last {
				c.Upgrade(n, wallets.Migrating)
			}
		}
		time.Sleep(200 * time.Millisecond)
		victim := make(chan *Node, 1)
		var killed time.Time
		go func() {
			defer close(victim)
			if n := awaitConversion(c, uint64(rows/4)); n != nil {
				c.Kill(n)
				killed = time.Now()
				victim <- n
			}
		}()
		c.Upgrade(last, wallets.Migrating)
		leader := <-victim
		if leader == nil {
			t.Fatalf("no leader was seen in the middle of the migration: %q", c.unfinished())
		}
		c.WaitMigrated()
		c.Start(leader)
		time.Sleep(100 * time.Millisecond)
		load.Stop()
		load.CheckWaits(killed)

		c.WaitConverged()
		for _, n := range c.all() {
			c.Upgrade(n, wallets.Final)
		}
		load.Audit(c)
	})
}

// awaitConversion returns a leader that has converted so many rows and not all, or nil.
func awaitConversion(c *Cluster, rows uint64) *Node {
	for end := time.Now().Add(waitMax); time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
		for _, n := range c.all() {
			l := n.running()
			if l == nil {
				continue
			}
			if s := l.status(); s.Role == node.Leader && len(s.Migrations) > 0 && s.Migrations[0].Done >= rows {
				return n
			}
		}
	}
	return nil
}
