package node_test

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/node"
)

// startScaled starts a cluster whose first nodes are in Config.Join. The others join one by one.
func startScaled(t *testing.T, first, all int, options node.InitOptions, change func(*node.Config)) *cluster {
	t.Helper()
	c := newCluster(t, all)
	c.change = func(i int, config *node.Config) {
		config.Name, config.Join = host(i), config.Join[:first]
		if change != nil {
			change(config)
		}
	}
	for i := range first {
		c.start(i)
	}
	if _, err := c.nodes[0].Init(t.Context(), options); err != nil {
		t.Fatal(err)
	}
	for i := first; i < all; i++ {
		c.start(i)
		c.ready()
	}
	c.ready()
	return c
}

func (c *cluster) setVoters(through, count int) {
	c.t.Helper()
	if err := c.nodes[through].SetVoters(c.t.Context(), count); err != nil {
		c.t.Fatalf("set %d voters: %v", count, err)
	}
}

// mustVote checks the number of voters, and the names of the voters, as the leader knows them.
func (c *cluster) mustVote(number int, names string) {
	c.t.Helper()
	s := c.nodes[c.leader()].Status(c.t.Context())
	var voters []string
	for _, m := range s.Members {
		if m.Voter {
			voters = append(voters, m.Name)
		}
	}
	slices.Sort(voters)
	if got := strings.Join(voters, " "); s.Voters != number || got != names {
		c.t.Errorf("the number of voters is %d, and %s vote; want %d, and %s", s.Voters, got, number, names)
	}
}

func TestVoters_ScalingDownStopsNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startScaled(t, 3, 7, node.InitOptions{}, func(config *node.Config) { config.ReplaceAfter = 20 * time.Second })
		defer c.close()
		time.Sleep(5 * time.Second)
		c.voters(3, 4)
		for i := 6; i >= 3; i-- {
			c.stop(i)
		}
		c.inc(0, "hits")
		if u := c.nodes[0].Status(t.Context()).Upgrade(); len(u.Silent) > 0 {
			t.Errorf("an upgrade would wait for %v", u.Silent)
		}
		if err := c.nodes[0].RemoveMember(t.Context(), host(6)); err != nil {
			t.Errorf("remove a stopped standby: %v", err)
		}
		c.voters(3, 0) // the others are forgotten
		n, err := node.Open(t.Context(), c.service, c.config(3))
		if err != nil {
			t.Fatalf("a forgotten standby returns: %v", err)
		}
		c.nodes[3] = n
		c.voters(3, 1)
		c.mustVote(3, "n0 n1 n2")
	})
}

func TestVoters_UpAndDown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startScaled(t, 3, 6, node.InitOptions{}, nil)
		defer c.close()
		time.Sleep(5 * time.Second) // a standby that has not caught up would be passed over
		c.setVoters(5, 5)
		c.mustVote(5, "n0 n1 n2 n3 n4")
		if err := c.nodes[0].MakeLeader(t.Context(), host(4)); err != nil {
			t.Fatal(err)
		}
		c.setVoters(4, 3) // the leader is in excess
		c.mustVote(3, "n0 n1 n2")
		c.setVoters(0, 9)
		c.mustVote(9, "n0 n1 n2 n3 n4 n5")
		c.stop(1)
		c.stop(5)
		time.Sleep(10 * time.Second)
		c.setVoters(0, 3) // stopped voters go first
		c.mustVote(3, "n0 n2 n3")
		c.setVoters(0, 1)
		c.mustVote(1, "n0")
		for _, i := range []int{2, 3, 4} {
			c.stop(i)
		}
		c.inc(0, "hits")
		for _, count := range []int{-1, 0, 10} {
			if err := c.nodes[0].SetVoters(t.Context(), count); quorate.CodeOf(err) != quorate.CodeInvalid || !strings.Contains(err.Error(), "from 1 to 9") {
				t.Errorf("%d voters: %v", count, err)
			}
		}
	})
}

func TestVoters_OfInit(t *testing.T) {
	for _, tt := range []struct {
		first, all, option, number int
		voters                     string
	}{
		{1, 4, 0, 3, "n0 n1 n2"}, {4, 5, 0, 4, "n0 n1 n2 n3"}, {5, 5, 3, 3, "n0 n1 n2"}, {3, 6, 5, 5, "n0 n1 n2 n3 n4"}, {3, 3, 1, 1, "n0"},
	} {
		inBubble(t, func(t *testing.T) {
			c := startScaled(t, tt.first, tt.all, node.InitOptions{Voters: tt.option}, nil)
			defer c.close()
			c.voters(tt.number, tt.all-tt.number)
			c.mustVote(tt.number, tt.voters)
		})
	}
}

// What init has left on the first nodes does not undo a later number when they lead again.
func TestVoters_OutlastRestarts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startScaled(t, 5, 5, node.InitOptions{}, nil)
		defer c.close()
		c.setVoters(0, 3)
		c.close()
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		c.inc(0, "hits")
		time.Sleep(5 * time.Second)
		c.mustVote(3, "n0 n1 n2")
	})
}

func TestVoters_LostDisk_GetsItsVoteBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startScaled(t, 3, 5, node.InitOptions{}, nil)
		defer c.close()
		c.stop(1)
		c.disks[1] = vfs.NewMem()
		time.Sleep(10 * time.Second)
		c.start(1)
		c.ready()
		c.voters(3, 2)
		c.mustVote(3, "n0 n1 n2")
	})
}

func TestVoters_RemovalPromotesOneStandby(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startScaled(t, 3, 5, node.InitOptions{}, nil)
		defer c.close()
		leader := c.leader()
		leaving := c.nodes[leader]
		if err := c.nodes[4].RemoveMember(t.Context(), host(leader)); err != nil {
			t.Fatal(err)
		}
		c.gone(leader, leaving)
		c.voters(3, 1)
	})
}

func TestVoters_AfterUpgrade(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		supported := level.WrittenMin
		c := startScaled(t, 3, 6, node.InitOptions{}, func(config *node.Config) { supportLevel(config, supported) })
		defer c.close()
		c.voters(5, 1) // in pairs
		supported = level.Max
		for i := range c.nodes {
			c.startAgain(i)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := c.nodes[0].SetVoters(ctx, 3); quorate.CodeOf(err) != quorate.CodeFailed || !strings.Contains(err.Error(), "upgrade finish") {
			t.Errorf("before the upgrade is finished: %v", err)
		}
		c.mustVote(0, "n0 n1 n2 n3 n4")
		if err := c.nodes[0].FinishUpgrade(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		c.mustVote(5, "n0 n1 n2 n3 n4")
	})
}

func TestVoters_AfterRestore(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startScaled(t, 3, 3, node.InitOptions{Voters: 5}, nil)
		defer c.close()
		c.inc(0, "hits")
		backup := c.mustBackup(0)
		c.close()
		c.disks[0] = vfs.NewMem()
		var rows bytes.Buffer
		if err := node.ExportRows(c.service, c.config(0), bytes.NewReader(backup), &rows); err != nil {
			t.Fatal(err)
		}
		for _, source := range [][]byte{backup, rows.Bytes()} {
			c.restoreFirst(source)
			c.start(0)
			c.ready()
			c.mustVote(5, "n0")
		}
	})
}

func TestVoters_AfterRecovery(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startScaled(t, 3, 3, node.InitOptions{}, nil)
		defer c.close()
		c.setVoters(0, 5)
		c.converged()
		c.stop(1)
		c.stop(2)
		time.Sleep(3 * time.Second)
		c.recover(0)
		if stopped := c.restart(); len(stopped) > 0 {
			t.Fatal(stopped)
		}
		c.inc(0, "hits")
		c.mustVote(5, "n0")
	})
}
