package api_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/rows"
)

// split is two releases. The newer one keeps a copy of each row of a table in a second table.
type split struct {
	t              *testing.T
	source, copies quorate.Table[int, string]
	fill, prune    quorate.Backfill
	older, newer   *quorate.Service
	// fault is called after a row was copied, and visits counts those calls.
	fault  atomic.Pointer[func(key int, row string) error]
	visits atomic.Int64
}

func newSplit(t *testing.T, more ...quorate.Part) *split {
	s := &split{t: t, source: quorate.NewTable[int, string]("source"), copies: quorate.NewTable[int, string]("copies")}
	s.fill = quorate.NewBackfill(s.source, "fill", func(tx *quorate.Tx, key int, row string) error {
		s.copies.PutWithExpiry(tx, key, row, s.source.Expiry(tx, key))
		s.visits.Add(1)
		if fault := s.fault.Load(); fault != nil {
			return (*fault)(key, row)
		}
		return nil
	})
	s.prune = quorate.NewBackfill(s.copies, "prune", func(tx *quorate.Tx, key int, _ string) error {
		if _, found := s.source.Get(tx, key); !found {
			s.copies.Delete(tx, key)
		}
		return nil
	})
	s.older, s.newer = quorate.Define("split", s.source), quorate.Define("split", append(more, s.fill, s.prune)...)
	return s
}

func (s *split) setFault(fault func(key int, row string) error) { s.fault.Store(&fault) }

func (s *split) write(on quorate.DB, change func(tx *quorate.Tx)) {
	s.t.Helper()
	if err := on.Update(s.t.Context(), func(tx *quorate.Tx) error { change(tx); return nil }); err != nil {
		s.t.Fatal(err)
	}
}

// start returns a cluster of the older release, with some rows.
func (s *split) start(voters, count int) *quoratetest.Cluster {
	c := quoratetest.NewCluster(s.t, s.older, voters)
	s.write(c, func(tx *quorate.Tx) {
		for key := range count {
			s.source.Put(tx, key, "first")
		}
	})
	return c
}

// isComplete reports whether both backfills are complete, and fails the test if the copies then differ from the source.
func (s *split) isComplete(on quorate.DB) (complete bool) {
	s.t.Helper()
	err := on.View(s.t.Context(), func(view *quorate.View) error {
		complete = s.fill.Complete(view) && s.prune.Complete(view)
		if !complete {
			return nil
		}
		if source, copies := maps.Collect(s.source.Range(view)), maps.Collect(s.copies.Range(view)); !maps.Equal(source, copies) {
			return fmt.Errorf("the backfills are complete, but %d copies differ from %d rows", len(copies), len(source))
		}
		return nil
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return complete
}

func (s *split) mustComplete(c *quoratetest.Cluster) {
	s.t.Helper()
	s.isComplete(c.As(s.newer))
	c.WaitMigrated()
	if !s.isComplete(c.As(s.newer)) {
		s.t.Fatal("the backfills are not complete")
	}
}

func upgradeAll(c *quoratetest.Cluster, release *quorate.Service) {
	for _, n := range c.All() {
		c.Upgrade(n, release)
	}
}

func makeLeader(t *testing.T, n *quoratetest.Node) {
	t.Helper()
	if err := n.Node().MakeLeader(t.Context(), n.Node().Status(t.Context()).ID); err != nil {
		t.Fatal(err)
	}
}

func TestBackfill_RollBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSplit(t)
		c := s.start(3, 2500)
		observer := c.AddObserver()
		c.Upgrade(observer, s.newer)
		if status := observer.Node().Status(t.Context()); s.isComplete(observer) || len(status.Backfills) != 2 || status.Backfills[0].Phase != "waiting" {
			t.Fatalf("under a leader without them, the backfills are %+v", status.Backfills)
		}
		upgradeAll(c, s.newer)
		s.mustComplete(c)

		old := c.All()[0]
		if err := c.RollBack(old, s.older); err != nil {
			t.Fatal(err)
		}
		makeLeader(t, old)
		s.write(old, func(tx *quorate.Tx) {
			s.source.Put(tx, 1, "second")
			s.source.Delete(tx, 2)
		})
		if s.isComplete(observer) {
			t.Fatal("the backfills are complete under a leader without them")
		}
		c.Upgrade(old, s.newer)
		s.mustComplete(c)
	})
}

// The leader's Drop of the copies waits for the other voters, so it keeps the marks of that table's indexes. It does so by the
// same code as a release without backfills.
func TestBackfill_LeaderThatDropsTheTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSplit(t)
		c := s.start(3, 3)
		upgradeAll(c, s.newer)
		s.mustComplete(c)
		dropping := c.All()[0]
		c.Upgrade(dropping, quorate.Define("split", s.source, quorate.Drop("copies")))
		makeLeader(t, dropping)
		s.write(dropping, func(tx *quorate.Tx) { s.source.Delete(tx, 1) })
		c.Upgrade(dropping, s.newer)
		s.mustComplete(c)
	})
}

func TestBackfill_WriteOfOtherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSplit(t)
		c := s.start(1, 3)
		leader, old, upgraded := c.Leader(), c.AddObserver(), c.AddObserver()
		c.Upgrade(leader, s.newer)
		c.Upgrade(upgraded, s.newer)
		s.mustComplete(c)

		visits := s.visits.Load()
		s.write(upgraded, func(tx *quorate.Tx) {
			s.source.Put(tx, 3, "both")
			s.copies.Put(tx, 3, "both")
		})
		s.write(old, func(tx *quorate.Tx) { s.source.Get(tx, 3) })
		time.Sleep(time.Second)
		if !s.isComplete(upgraded) || s.visits.Load() != visits {
			t.Fatal("a write of the newer release, or a read of the older one, has restarted the backfills")
		}

		for _, change := range []func(*quorate.Tx){
			func(tx *quorate.Tx) { s.source.Put(tx, 1, "second") },
			func(tx *quorate.Tx) { s.source.Delete(tx, 2) },
			func(tx *quorate.Tx) { s.source.PutWithExpiry(tx, 3, "brief", tx.Now().Add(time.Minute)) },
			func(tx *quorate.Tx) { s.source.Delete(tx, 0); s.source.Delete(tx, 1) },
		} {
			s.write(old, change)
			s.mustComplete(c)
		}
		time.Sleep(time.Minute) // the last row expires
		s.mustComplete(c)

		for i, n := range []*quoratetest.Node{leader, upgraded} {
			key := rows.Key{Table: "source", Key: fmt.Append(nil, i)}
			if _, err := rows.New(n.Node(), nil).Put(t.Context(), "", key, rows.Change{Row: []byte(`"edited"`)}); err != nil {
				t.Fatal(err)
			}
			s.mustComplete(c)
		}
	})
}

// A write of the older release may be behind the position of a running pass.
func TestBackfill_WriteDuringPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSplit(t)
		c := s.start(1, 100)
		old := c.AddObserver()
		s.setFault(func(int, string) error { time.Sleep(10 * time.Millisecond); return nil })
		c.Upgrade(c.All()[0], s.newer)
		for s.visits.Load() < 10 {
			time.Sleep(10 * time.Millisecond)
		}
		s.write(old, func(tx *quorate.Tx) { s.source.Put(tx, 0, "second") })
		if b := c.Leader().Node().Status(t.Context()).Backfills; len(b) == 0 || b[0].Name != "fill" || b[0].Phase != "filling" {
			t.Errorf("the status has %+v", b)
		}
		s.mustComplete(c)
	})
}

func TestBackfill_Failover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 2000
		s := newSplit(t)
		c := s.start(3, count)
		s.setFault(func(int, string) error { time.Sleep(20 * time.Millisecond); return nil })
		upgradeAll(c, s.newer)
		for s.visits.Load() < count/20 {
			time.Sleep(10 * time.Millisecond)
		}
		leader := c.Leader()
		done := leader.Node().Status(t.Context()).Backfills[0].Done
		c.Kill(leader)
		time.Sleep(300 * time.Millisecond) // its goroutine finishes the step
		s.fault.Store(nil)
		s.visits.Store(0)
		s.mustComplete(c)
		if visits := uint64(s.visits.Load()); done == 0 || visits > count-done {
			t.Errorf("after %d of %d rows, the next leader has visited %d", done, count, visits)
		}
	})
}

func TestBackfill_FailingRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSplit(t)
		c := s.start(1, 1500)
		observer := c.AddObserver()
		s.setFault(func(key int, row string) error {
			switch {
			case row != "first":
			case key == 1:
				return errors.New("no good")
			case key == 2:
				panic("very bad")
			case key == 3:
				time.Sleep(10 * time.Second)
			case key == 1200:
				s.copies.Put(nil, 0, "")
			}
			return nil
		})
		upgradeAll(c, s.newer)
		time.Sleep(30 * time.Second)

		status := observer.Node().Status(t.Context())
		if len(status.Backfills) != 1 || status.Backfills[0].Phase != "retrying" || status.Backfills[0].Failed != 4 || len(status.Indexes) > 0 {
			t.Fatalf("the status has %+v and %+v", status.Backfills, status.Indexes)
		}
		for i, want := range []string{`row 1 of table "source": no good`, `row 2 of table "source": panic: very bad`, "took", "row 1200 "} {
			if got := status.Backfills[0].Errors[i]; !strings.Contains(got, want) || strings.Contains(got, "\n") {
				t.Errorf("error %d is %q, want %q", i, got, want)
			}
		}
		if !slices.ContainsFunc(status.Attention, func(c node.Concern) bool { return strings.Contains(c.Detail, "4 rows fail, such as row 1 ") }) {
			t.Errorf("the items of attention are %+v", status.Attention)
		}
		if redacted := fmt.Sprint(monitor.Redacted(status)); strings.Contains(redacted, "no good") {
			t.Errorf("the redacted status has the error of a row: %s", redacted)
		}
		s.write(observer, func(tx *quorate.Tx) {
			if copies := len(slices.Collect(s.copies.Keys(tx))); copies != 1496 || s.fill.Complete(tx) || !s.prune.Complete(tx) {
				t.Errorf("there are %d copies; fill is complete: %v, prune: %v", copies, s.fill.Complete(tx), s.prune.Complete(tx))
			}
			s.source.Delete(tx, 1)
			for _, key := range []int{2, 3, 1200} {
				s.source.Put(tx, key, "repaired") // without a copy, so that only a retry makes it
			}
		})
		time.Sleep(2 * time.Minute)
		s.mustComplete(c)
	})
}

// The function moves its row behind all others, where a pass without an end would find it again.
func TestBackfill_WritesItsOwnTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 2500
		s := newSplit(t)
		shift := quorate.NewBackfill(s.source, "shift", func(tx *quorate.Tx, key int, row string) error {
			s.source.Delete(tx, key)
			s.source.Put(tx, key+count, row)
			return nil
		})
		c := s.start(1, count)
		upgradeAll(c, quorate.Define("split", shift))
		c.WaitMigrated()
		s.write(c, func(tx *quorate.Tx) {
			if keys := slices.Collect(s.source.Keys(tx)); len(keys) != count || keys[0] != count || keys[count-1] != 2*count-1 || !shift.Complete(tx) {
				t.Errorf("the table has %d rows, from %d on", len(keys), keys[0])
			}
		})
	})
}

// awaitComplete is blocked until a backfill is complete.
type awaitComplete struct{}

var awaitedBackfill quorate.Backfill

func (awaitComplete) Read(view *quorate.View) (bool, error) {
	if !awaitedBackfill.Complete(view) {
		return false, quorate.Blocked(nil)
	}
	return true, nil
}

func TestBackfill_WakesWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSplit(t, quorate.Read[awaitComplete]("AWAIT", ""))
		awaitedBackfill = s.fill
		c := s.start(1, 300)
		s.setFault(func(int, string) error { time.Sleep(10 * time.Millisecond); return nil })
		upgradeAll(c, s.newer)
		began := time.Now()
		if _, err := quorate.Ask(t.Context(), c, awaitComplete{}, quorate.Wait(time.Minute)); err != nil || time.Since(began) > 30*time.Second {
			t.Errorf("the wait has ended after %v with %v", time.Since(began), err)
		}
	})
}

// The table of the backfill is empty until the rows of a Rename arrive.
func TestBackfill_AfterRename(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		former := quorate.NewTable[int, string]("former")
		s := newSplit(t)
		s.newer = quorate.Define("split", s.newer, quorate.Rename(former, s.source))
		c := quoratetest.NewCluster(t, quorate.Define("split", former), 3)
		s.write(c, func(tx *quorate.Tx) {
			for key := range 2500 {
				former.Put(tx, key, "first")
			}
		})
		var backup bytes.Buffer
		if err := c.Leader().Node().Backup(t.Context(), &backup); err != nil {
			t.Fatal(err)
		}
		upgradeAll(c, s.newer)
		s.mustComplete(c)

		s.visits.Store(0)
		if _, err := node.CheckBackup(t.Context(), s.newer, node.Config{Dir: t.TempDir()}, &backup); err != nil || s.visits.Load() != 2500 {
			t.Errorf("the check has visited %d rows: %v", s.visits.Load(), err)
		}
	})
}

func TestBackfill_CheckBackup(t *testing.T) {
	const export = `{"table":"source","key":1,"row":"good"}
{"table":"source","key":2,"row":"bad"}
{"table":"source","key":3,"row":"good"}
`
	s := newSplit(t)
	check := func() error {
		_, err := node.CheckBackup(t.Context(), s.newer, node.Config{Dir: t.TempDir(), CallTimeout: time.Hour}, strings.NewReader(export))
		return err
	}
	if err := check(); err != nil || s.visits.Load() != 3 {
		t.Errorf("the check has visited %d rows: %v", s.visits.Load(), err)
	}
	s.setFault(func(_ int, row string) error {
		if row == "bad" {
			panic("a bad row")
		}
		return nil
	})
	const want = `backfill "fill" would stay incomplete; failed rows: 1: row 2 of table "source": panic: a bad row`
	if err := check(); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the check returns %v, want %s", err, want)
	}
}

func TestBackfill_TestKit(t *testing.T) {
	s := newSplit(t)
	if tx := quoratetest.NewTx(t, s.newer); !s.fill.Complete(tx) {
		t.Error("the backfill is not complete in NewTx")
	}
	local := quoratetest.NewLocal(t, s.newer)
	if !s.isComplete(local) {
		t.Error("the backfills are not complete in NewLocal")
	}
	if _, err := rows.New(local, nil).Put(t.Context(), "", rows.Key{Table: "source", Key: []byte("1")}, rows.Change{Row: []byte(`"edited"`)}); err != nil {
		t.Fatal(err)
	}
	if !s.isComplete(local) {
		t.Error("the backfills are not complete after an edit")
	}
	err := quoratetest.NewLocal(t, s.older).View(t.Context(), func(view *quorate.View) error { s.fill.Complete(view); return nil })
	if err == nil || !strings.Contains(err.Error(), `backfill "fill" of table "source" is not part of service "split"`) {
		t.Errorf("in a service without the backfill, Complete fails with %v", err)
	}
}

func TestBackfill_BadDeclarations(t *testing.T) {
	s := newSplit(t)
	nothing := func(*quorate.Tx, int, string) error { return nil }
	for want, declare := range map[string]func(){
		"a name must have":           func() { quorate.NewBackfill(s.source, "", nothing) },
		"the function is nil":        func() { quorate.NewBackfill(s.source, "b", nil) },
		"the zero Table":             func() { quorate.NewBackfill(quorate.Table[int, string]{}, "b", nothing) },
		"the zero Backfill":          func() { quorate.Define("s", quorate.Backfill{}) },
		"two backfills are called":   func() { quorate.Define("s", s.newer, quorate.NewBackfill(s.copies, "fill", nothing)) },
		"backfills and watches from": func() { quorate.Define("s", s.fill, quorate.Drop("source")) },
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("the declaration panics with %q, want %q", got, want)
				}
			}()
			declare()
		}()
	}
}
