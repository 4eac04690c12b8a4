package node_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// numbers is the highest numbers that any history has shown.
type numbers struct{ revision, index, token uint64 }

// token returns the fencing token that RunOnLeader gives on the leader.
func (c *cluster) token() (token uint64) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Minute)
	defer cancel()
	err := c.nodes[c.leader()].RunOnLeader(ctx, func(_ context.Context, term uint64) error {
		token = term
		return nil
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return token
}

// rise checks that a new history has begun above all earlier numbers. Then it uses some more, in a burst.
func (seen *numbers) rise(c *cluster, history string) {
	c.t.Helper()
	c.ready()
	leader := c.leader()
	s := c.nodes[leader].Status(c.t.Context())
	if s.Revision <= seen.revision || s.AppliedIndex <= seen.index || s.Revision >= 1<<53 {
		c.t.Errorf("%s begins with revision %d after %d, and index %d after %d", history, s.Revision, seen.revision, s.AppliedIndex, seen.index)
	}
	if token := c.token(); token <= seen.token || token > 1<<32 { // an empty node refuses higher terms
		c.t.Errorf("%s begins with token %d after %d", history, token, seen.token)
	}
	for range 2 {
		c.stop(leader)
		c.start(leader)
		c.ready()
		c.inc(leader, "hits")
	}
	token := c.token()
	s = c.nodes[leader].Status(c.t.Context())
	*seen = numbers{s.Revision, s.AppliedIndex, token}
}

// restoreFirst stops all nodes, and gives the first one a restored directory and the others empty ones.
func (c *cluster) restoreFirst(backup []byte) {
	c.t.Helper()
	c.close()
	for i := range c.disks {
		c.disks[i] = vfs.NewMem()
	}
	if _, err := node.Restore(c.service, c.config(0), bytes.NewReader(backup)); err != nil {
		c.t.Fatal(err)
	}
}

func TestHistory_NumbersOnlyRise(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		defer c.close()
		var seen numbers
		c.inc(0, "hits")
		backup, first := c.mustBackup(0), c.nodes[0].Cluster()
		seen.rise(c, "the first cluster")

		c.restoreFirst(backup)
		early, copied := c.disks[0], vfs.NewMem()
		if _, err := vfs.Clone(early, copied, "data", "data"); err != nil {
			t.Fatal(err)
		}
		ids := []string{first}
		start := func(history string) {
			t.Helper()
			c.start(0)
			seen.rise(c, history)
			for range 6 { // more terms than a first start takes seconds
				c.stop(0)
				c.start(0)
				c.ready()
			}
			seen.token = c.token()
			lineage := inner.Of(c.nodes[0]).Lineage()
			if id := c.nodes[0].Cluster(); slices.Contains(ids, id) || len(lineage) != 1 || lineage[0].Cluster != first {
				t.Errorf("%s has the id %s after %s, and the lineage %+v", history, id, ids, lineage)
			}
			ids = append(ids, c.nodes[0].Cluster())
		}
		c.restoreFirst(backup)
		start("a restore")
		c.restoreFirst(backup)
		start("a second restore")
		c.stop(0)
		c.disks[0] = early
		start("a directory that was restored earlier")
		if testkit.Size(true, false) {
			return
		}
		c.stop(0)
		c.disks[0] = copied
		start("a copy of that directory")
		c.restoreFirst([]byte(exportRows(t, kv.Service, backup)))
		start("a restore of rows")
		if !inner.Of(c.nodes[0]).Lineage()[0].Rows {
			t.Error("the lineage does not show that the cluster began with rows")
		}
	})
}

func TestHistory_RecoveriesAndRestores(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		var seen numbers
		c.inc(0, "hits")
		backup := c.mustBackup(0)
		for range 2 {
			c.converged()
			c.stop(1)
			c.stop(2)
			time.Sleep(3 * time.Second)
			c.recover(0)
			c.restart()
			seen.rise(c, "a recovery")

			c.restoreFirst(backup)
			c.start(0)
			seen.rise(c, "a restore from before a recovery")
			c.start(1)
			c.start(2)
			c.voters(3, 0)
			c.nodes[0].TransferLeadership(t.Context())
			seen.token = c.token()
		}
	})
}

func TestHistory_WrongClock(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		defer c.close()
		var seen numbers
		c.inc(0, "hits")
		c.restoreFirst(c.mustBackup(0))
		c.start(0)
		c.ready()
		backup := c.mustBackup(0)
		seen.rise(c, "a restore")

		var log testkit.Buffer
		shift := func(years int, by time.Duration) {
			c.change = func(_ int, config *node.Config) {
				config.Log = slog.New(slog.NewTextHandler(&log, nil))
				platform.Of(config).Now = func() time.Time { return time.Now().AddDate(years, 0, 0).Add(by) }
			}
		}
		parent := seen
		for _, years := range []int{0, -30, -40} {
			seen = parent
			shift(years, -time.Hour)
			warnings := strings.Count(log.String(), "behind the data")
			for range 2 {
				c.restoreFirst(backup)
				c.start(0)
				seen.rise(c, fmt.Sprintf("a restore with a clock that is %d years and an hour behind", -years))
				if years < 0 {
					break // before 1970 the clock does not separate two restores
				}
				time.Sleep(5 * time.Second)
			}
			if strings.Count(log.String(), "behind the data") == warnings {
				t.Errorf("there is no warning of a clock that is behind:\n%s", log.String())
			}
		}

		shift(10, 0)
		c.restoreFirst(backup)
		if !strings.Contains(log.String(), "over a year old") {
			t.Errorf("there is no warning of a clock that is ahead:\n%s", log.String())
		}
		shift(300, 0)
		if _, err := node.Start(kv.Service, c.config(0)); err == nil || !strings.Contains(err.Error(), "set the clock") {
			t.Fatalf("a first start in the year 2300: %v", err)
		}
		shift(10, 0)
		c.start(0)
		seen.rise(c, "a start after the clock was set")
		c.stop(0)
		shift(300, 0)
		c.disks[0] = vfs.NewMem()
		if _, err := node.Restore(kv.Service, c.config(0), bytes.NewReader(backup)); err == nil || !strings.Contains(err.Error(), "set the clock") {
			t.Errorf("a restore in the year 2300: %v", err)
		}
	})
}

// The clock is fast during the restore, and is set before the first start.
func TestHistory_ClockSetAfterTheRestore(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		defer c.close()
		c.inc(0, "hits")
		backup := c.mustBackup(0)
		var seen numbers
		for _, fast := range []time.Duration{30 * time.Second, 0, time.Hour} {
			c.change = func(_ int, config *node.Config) {
				platform.Of(config).Now = func() time.Time { return time.Now().Add(fast) }
			}
			c.restoreFirst(backup)
			var log testkit.Buffer
			c.change = func(_ int, config *node.Config) { config.Log = slog.New(slog.NewTextHandler(&log, nil)) }
			c.start(0)
			seen.rise(c, fmt.Sprintf("a restore with a clock that is %v fast", fast))
			if warned := strings.Contains(log.String(), "behind the data"); warned != (fast == time.Hour) {
				t.Errorf("after a clock that was %v fast, the log is:\n%s", fast, log.String())
			}
		}
	})
}

func TestRestore_RowsHeader_Refused(t *testing.T) {
	testkit.Long(t)
	const ancestor = `{"cluster":"875a7b9134ec69e85d064c3e5e047820"}`
	for header, want := range map[string]string{
		`{"revision":9007199254740992}`:                                                               "exact in JSON",
		`{"revision":1,"lineage":[{"cluster":"x"}]}`:                                                  "line 1: lineage",
		`{"revision":1,"lineage":[{"when":"2027-01-04 01:08:20"}]}`:                                   "has no time zone",
		`{"revision":1,"lineage":[{"cluster":"875a7b9134ec69e85d064c3e5e047820","term":4294967297}]}`: "the term 4294967297",
		`{"revision":1,"lineage":[{"cluster":"875a7b9134ec69e85d064c3e5e047820","term":4294967296}]}`: "too close to the highest term",
		`{"revision":1,"lineage":[` + strings.Repeat(ancestor+",", 16) + ancestor + `]}`:              "17 ancestors",
	} {
		if _, err := node.Restore(kv.Service, onDisk(vfs.NewMem()), strings.NewReader(header)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", header, err, want)
		}
	}
}

// A survivor has installed a snapshot, whose state is ahead of its index, and none of the entries after it. In the
// larger cluster, another survivor has a longer log and an older state.
func TestRecover_StateAheadOfTheLog(t *testing.T) {
	for _, size := range testkit.Size([]int{3}, []int{3, 5}) {
		inBubble(t, func(t *testing.T) {
			c := newCluster(t, size)
			defer c.close()
			c.change = func(_ int, config *node.Config) {
				config.SnapshotEntries, config.TrailingEntries = 40, 1
			}
			for i := range c.nodes {
				c.start(i)
			}
			c.ready()
			leader := c.leader()
			ahead, longer := (leader+1)%size, (leader+2)%size
			c.stop(ahead)
			write := func(count int) (hits int64) {
				for range count {
					hits = c.inc(leader, "hits")
				}
				return hits
			}
			write(50)
			// The leader takes a snapshot. It also stops resending its last append, which may hold all of these entries.
			time.Sleep(11 * time.Second)
			write(10)
			if size == 5 {
				c.read(longer, "hits")
				c.stop(longer)
			}
			kept := write(20)
			c.net.Delay(host(leader), host(ahead), func() time.Duration { return 10 * time.Millisecond })
			c.net.Delay(host(ahead), host(leader), func() time.Duration { return 10 * time.Millisecond })
			c.start(ahead)
			for c.nodes[ahead].Status(ended()).SnapshotIndex < 10 { // its own is from its stop
				time.Sleep(time.Millisecond)
			}
			c.isolate(ahead)
			write(5)
			seen := c.nodes[leader].Status(t.Context()).Revision
			for i, n := range c.nodes {
				if i != ahead && n != nil {
					c.net.Break(host(ahead), host(i))
					c.stop(i)
				}
			}
			c.heal()
			if size == 5 {
				c.start(longer)
			}
			time.Sleep(3 * time.Second)
			s := c.nodes[ahead].Status(t.Context())
			if s.AppliedIndex < s.LastIndex+30 {
				t.Fatalf("the state is at entry %d and the log at %d", s.AppliedIndex, s.LastIndex)
			}

			began := time.Now()
			found := c.recover(ahead)
			if at := slices.IndexFunc(found.Members, func(m node.Survivor) bool { return m.ID == s.ID }); found.Members[at].Index != s.AppliedIndex {
				t.Errorf("the survivor is said to end with entry %d, and its state is at %d", found.Members[at].Index, s.AppliedIndex)
			}
			if stopped := c.restart(); len(stopped) > 0 {
				t.Fatal(stopped)
			}
			if got, took := c.inc(ahead, "hits"), time.Since(began); got != kept+1 || took > 5*time.Second {
				t.Errorf("after %v the counter is %d, not %d", took, got, kept+1)
			}
			if revision := c.nodes[ahead].Status(t.Context()).Revision; revision <= seen {
				t.Errorf("the recovered cluster is at revision %d, and the old one has acknowledged %d", revision, seen)
			}
		})
	}
}
