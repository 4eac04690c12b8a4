package node_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/node"
)

// Every node shows the backups of the member that makes them, and says so if none does.
func TestStatus_Backups_LeaderWithoutSchedule(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		var own [2]atomic.Pointer[node.BackupStatus]
		c.change = func(i int, config *node.Config) {
			config.Name = host(i)
			if i < len(own) {
				own[i].Store(&node.BackupStatus{})
				config.Backups = func() node.BackupStatus { return *own[i].Load() }
			}
		}
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		lead := func(i int) {
			t.Helper()
			if err := c.nodes[i].MakeLeader(t.Context(), host(i)); err != nil {
				t.Fatal(err)
			}
			c.inc(i, "hits")
		}
		check := func(member string, last time.Time, problem string) {
			t.Helper()
			for i, n := range c.nodes {
				if n == nil {
					continue
				}
				s := n.Status(t.Context())
				b := s.Backups
				if b == nil || b.Member != member || !b.Last.Equal(last) || !strings.Contains(b.Error, problem) || (problem == "") != (b.Error == "") {
					t.Errorf("node %d shows %+v, want member %q, last %v and error %q", i, b, member, last, problem)
				}
				for _, m := range s.Members {
					if m.Backups != (m.Name != host(2)) {
						t.Errorf("node %d shows member %+v", i, m)
					}
				}
			}
		}
		lead(2)
		first := time.Now()
		own[0].Store(&node.BackupStatus{Last: first})
		check("", first, "no member makes backups: ")

		second := first.Add(time.Hour)
		own[1].Store(&node.BackupStatus{Member: host(1), Last: second})
		check(host(1), second, "")
		lead(0)
		check(host(0), first, "")
		lead(2)

		own[1].Store(&node.BackupStatus{Member: host(1), Last: second, Archived: time.Now().Add(-4 * time.Minute)})
		check(host(1), second, "")
		own[1].Store(&node.BackupStatus{Member: host(1), Last: second, Archived: time.Now().Add(-time.Hour)})
		check(host(1), second, "the archived log is 1h0m0s behind")

		// An error that exceeds a frame must not make the member look lost.
		own[1].Store(&node.BackupStatus{Member: host(1), Last: second, Error: strings.Repeat("<", 1<<17)})
		check(host(1), second, "<<<…")
		c.stop(1)
		check("", second, "n1 has a schedule and does not answer")
	})
}

func TestStatus_ArchiveLagIgnoresOneWrongClock(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.change = func(i int, config *node.Config) {
			if i == 0 {
				platform.Of(config).Now = func() time.Time { return time.Now().Add(time.Hour) }
				config.Backups = func() node.BackupStatus { return node.BackupStatus{Member: addr(0), Archived: time.Now()} }
			}
		}
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		c.nodes[0].Status(t.Context()) // as a scheduler does in each round
		for i, n := range c.nodes {
			if b := n.Status(t.Context()).Backups; b == nil || b.Error != "" {
				t.Errorf("node %d shows %+v", i, b)
			}
		}
	})
}
