//go:build long

package chaos

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/test/wallets"
	"github.com/quorate/quorate/node"
)

var migrationRows = flag.Int64("rows", 1_000_000, "the rows that the test of a migration converts")

// releases is the services that this test binary can run instead of the built-in one, by nodeConfig.Release.
var releases = map[string]*quorate.Service{"old": wallets.Old, "migrating": wallets.Migrating, "final": wallets.Final}

// A rolling upgrade migrates a million rows while clients of both releases use them, and the leader gets SIGKILL
// in the middle. No call waits longer than its budget, and a release without the migration finds every row right.
func TestMigration_RollingUpgrade_LeaderKilled(t *testing.T) {
	if !testkit.Soaking() {
		t.Skip("measures real time, and so runs with -tags=long,soak; package quoratetest has it on virtual time")
	}
	c := newCluster(t, settings{own: true, release: "old", resp: true, election: time.Second})
	old := c.dial(wallets.Old)
	load := wallets.Fill(t, old, *migrationRows)
	load.Start(time.Millisecond, old, c.dial(wallets.Migrating))
	defer load.Stop()

	first := c.leader()
	for i := range clusterSize - 1 {
		c.restartAs((first+i)%clusterSize, "migrating")
		c.waitReady((first + i) % clusterSize)
		time.Sleep(time.Second) // so that the two releases serve together
	}
	began := time.Now()
	c.restartAs((first+clusterSize-1)%clusterSize, "migrating")
	leader, left := c.migrationProgress(nil)
	for len(left) > 0 && left[0].Done < uint64(*migrationRows/4) {
		leader, left = c.migrationProgress(left)
	}
	if len(left) == 0 {
		t.Fatal("the migration has finished before the leader could be killed: use more rows")
	}
	c.kill(leader)
	killed := time.Now()
	_, left = c.migrationProgress(left)
	c.start(leader)
	for len(left) > 0 {
		_, left = c.migrationProgress(left)
	}
	t.Logf("the migration finished %v after the last node was stopped", time.Since(began))
	c.waitReady(leader)
	load.Stop()
	load.CheckWaits(killed)

	c.waitConverged()
	for i := range clusterSize {
		c.restartAs(i, "final")
		c.waitReady(i)
	}
	load.Audit(c.dial(wallets.Final))
}

// migrationProgress waits until the leader has other unfinished migrations than before, and returns it and them.
func (c *cluster) migrationProgress(before []node.MigrationStatus) (leader int, now []node.MigrationStatus) {
	c.t.Helper()
	testkit.WaitFor(c.t, "the migration makes progress", func() error {
		leader = c.leader()
		s, err := c.status(leader, "")
		if now = s.Migrations; err == nil && slices.Equal(now, before) {
			return fmt.Errorf("it stays at %+v", now)
		}
		return err
	})
	return leader, now
}

// restartAs restarts a node with one of releases. It does not wait until the node is ready.
func (c *cluster) restartAs(i int, release string) {
	c.t.Helper()
	c.stop(i)
	c.nodes[i].config.Release = release
	c.start(i)
}

// dial returns a Go client of all nodes.
func (c *cluster) dial(service *quorate.Service) *client.Client {
	c.t.Helper()
	var addrs []string
	for _, p := range c.nodes {
		addrs = append(addrs, p.config.RESP)
	}
	dialed, err := client.Dial(service, addrs...)
	c.must(err)
	c.t.Cleanup(func() { _ = dialed.Close() })
	return dialed
}
