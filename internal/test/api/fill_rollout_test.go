package api_test

import (
	"fmt"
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
)

// mailRelease is a release with a unique index whose function other releases may change.
type mailRelease struct {
	*quorate.Service
	users  quorate.Table[int, string]
	byMail quorate.Index[string, int, string]
	key    func(string) string
}

func newMailRelease(key func(string) string) *mailRelease {
	r := &mailRelease{users: quorate.NewTable[int, string]("users"), key: key}
	r.byMail = quorate.NewUniqueIndex(r.users, "users.mail", func(_ int, mail string) (string, bool) { return key(mail), true })
	r.Service = quorate.Define("mail", r.byMail)
	return r
}

func (r *mailRelease) put(t *testing.T, on quorate.DB, id int, mail string) error {
	return on.Update(t.Context(), func(tx *quorate.Tx) error { r.users.Put(tx, id, mail); return nil })
}

// mustFindAll fails unless the index finds each row, and is ready or not.
func (r *mailRelease) mustFindAll(t *testing.T, n *quoratetest.Node, ready bool) {
	t.Helper()
	err := n.View(t.Context(), func(view *quorate.View) error {
		for id, mail := range r.users.Range(view) {
			if got, _, found := r.byMail.Get(view, r.key(mail)); !found || got != id {
				return fmt.Errorf("the index misses %q", mail)
			}
		}
		if r.byMail.Ready(view) != ready {
			return fmt.Errorf("the index is ready: %v", !ready)
		}
		return nil
	})
	if err != nil {
		t.Fatalf("%s: %v", n.Name(), err)
	}
}

// mustBeIdle fails if anything is written for a minute.
func mustBeIdle(t *testing.T, c *quoratetest.Cluster) {
	t.Helper()
	before := c.Leader().Node().Status(t.Context()).Revision
	time.Sleep(time.Minute)
	if after := c.Leader().Node().Status(t.Context()).Revision; after > before+3 {
		t.Fatalf("an idle cluster has made %d transactions", after-before)
	}
}

func TestIndex_TwoFunctionsInOneCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		exact, lower := newMailRelease(strings.TrimSpace), newMailRelease(strings.ToLower)
		c := quoratetest.NewCluster(t, exact.Service, 3)
		old, upgraded := c.Leader(), c.Follower()
		mustSucceed := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		mustSucceed(exact.put(t, old, 1, "bob@example.com"))
		c.Upgrade(upgraded, lower.Service)
		time.Sleep(time.Second)
		lower.mustFindAll(t, upgraded, true) // the functions agree so far

		mustSucceed(exact.put(t, old, 2, "Ann@example.com"))
		time.Sleep(3 * time.Second)
		for range 2 {
			exact.mustFindAll(t, old, true)
			lower.mustFindAll(t, upgraded, false)
			if x := upgraded.Node().Status(t.Context()).Indexes; len(x) != 1 || x[0].Phase != "waiting" {
				t.Errorf("the status has %+v", x)
			}
			mustBeIdle(t, c)

			makeLeader(t, upgraded)
			if err := lower.put(t, upgraded, 3, "ann@example.com"); quorate.CodeOf(err) != quorate.CodeConflict {
				t.Fatalf("the first write of the new leader, a duplicate, returns %v", err)
			}
			time.Sleep(time.Second)
			lower.mustFindAll(t, upgraded, true)
			exact.mustFindAll(t, old, false)
			mustBeIdle(t, c)
			makeLeader(t, old)
			time.Sleep(time.Second)
		}
		upgradeAll(c, lower.Service)
		time.Sleep(time.Second)
		for _, n := range c.All() {
			lower.mustFindAll(t, n, true)
		}
	})
}

// The first row that differs is deleted. The follower must not answer from the index while it searches for the next such row.
func TestIndex_FirstDifferenceVanishes_StaysNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 200
		exact := newMailRelease(strings.TrimSpace)
		lower := newMailRelease(func(mail string) string { time.Sleep(time.Millisecond); return strings.ToLower(mail) })
		c := quoratetest.NewCluster(t, exact.Service, 1)
		leader, observer := c.Leader(), c.AddObserver()
		update := func(change func(tx *quorate.Tx)) {
			if err := leader.Update(t.Context(), func(tx *quorate.Tx) error { change(tx); return nil }); err != nil {
				t.Fatal(err)
			}
		}
		update(func(tx *quorate.Tx) {
			for id := range count {
				exact.users.Put(tx, id, fmt.Sprint(id, "@example.com"))
			}
			exact.users.Put(tx, 0, "Ann@example.com")
			exact.users.Put(tx, count, "Bob@example.com")
		})
		c.Upgrade(observer, lower.Service)
		time.Sleep(5 * time.Second) // the first comparison may precede the rows
		update(func(tx *quorate.Tx) { exact.users.Delete(tx, 0) })
		for range 50 {
			time.Sleep(100 * time.Millisecond)
			var ready bool
			if err := observer.View(t.Context(), func(view *quorate.View) error { ready = lower.byMail.Ready(view); return nil }); err != nil || ready {
				t.Fatalf("the index is ready: %v (%v)", ready, err)
			}
		}
		update(func(tx *quorate.Tx) { exact.users.Delete(tx, count) })
		time.Sleep(time.Minute)
		lower.mustFindAll(t, observer, true)
	})
}

func TestIndex_Unchanged_StaysReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := newMailRelease(strings.ToLower), newMailRelease(strings.ToLower)
		c := quoratetest.NewCluster(t, first.Service, 3)
		observer := c.AddObserver()
		if err := first.put(t, c, 1, "Ann@example.com"); err != nil {
			t.Fatal(err)
		}
		var done, wasUnready atomic.Bool
		go func() {
			for ; !done.Load(); time.Sleep(time.Millisecond) {
				_ = observer.View(t.Context(), func(view *quorate.View) error {
					wasUnready.CompareAndSwap(false, !first.byMail.Ready(view))
					return nil
				}, quorate.Stale(time.Hour))
			}
		}()
		for _, n := range c.All()[:3] {
			c.Upgrade(n, second.Service)
			makeLeader(t, n)
			time.Sleep(time.Second)
		}
		done.Store(true)
		time.Sleep(time.Second)
		if wasUnready.Load() {
			t.Error("the index was not ready")
		}
	})
}

func TestIndex_FunctionThatNeverRepeats_IsFilledOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		first, impure := newMailRelease(strings.ToLower), newMailRelease(func(string) string { return fmt.Sprint(calls.Add(1)) })
		c := quoratetest.NewCluster(t, first.Service, 1)
		if err := first.put(t, c, 1, "ann@example.com"); err != nil {
			t.Fatal(err)
		}
		upgradeAll(c, impure.Service)
		time.Sleep(5 * time.Second)
		mustBeIdle(t, c)
		if items := fmt.Sprint(c.Leader().Node().Status(t.Context()).Attention); !strings.Contains(items, "depend only on the key and the row") {
			t.Errorf("the items are %s", items)
		}
		upgradeAll(c, first.Service)
	})
}

func TestFill_ShowsItsProgressOnce_WithATotal(t *testing.T) {
	const count = 300
	slowly := func() { time.Sleep(10 * time.Millisecond) }
	for kind, declare := range map[string]func(quorate.Table[int, string]) quorate.Part{
		"index": func(table quorate.Table[int, string]) quorate.Part {
			return quorate.NewIndex(table, "x", func(int, string) (int, bool) { slowly(); return 0, true })
		},
		"totals": func(table quorate.Table[int, string]) quorate.Part {
			return quorate.NewTotals(table, "t", func(int, string) (int, int64, bool) { slowly(); return 0, 1, true })
		},
		"backfill": func(table quorate.Table[int, string]) quorate.Part {
			return quorate.NewBackfill(table, "b", func(*quorate.Tx, int, string) error { slowly(); return nil })
		},
		"migration": func(table quorate.Table[int, string]) quorate.Part {
			return quorate.Migrate(table, func(int, string) int { slowly(); return 0 })
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newSplit(t).start(1, count)
			observer, next := c.AddObserver(), quorate.Define("split", declare(quorate.NewTable[int, string]("source")))
			c.Upgrade(observer, next)
			c.Upgrade(c.All()[0], next)
			var status node.Status
			isHalfway := func(job node.JobStatus) bool { return job.Kind == kind && job.Name != "" && job.Done > count/2 }
			for tries := 0; !slices.ContainsFunc(status.Jobs, isHalfway); tries++ {
				if tries == 300 {
					t.Fatalf("the jobs of the %s are %+v", kind, status.Jobs)
				}
				time.Sleep(100 * time.Millisecond)
				status = observer.Node().Status(t.Context())
			}
			listed := fmt.Sprintf("%+v %+v %+v", status.Indexes, status.Backfills, status.Migrations)
			if status.Jobs[0].Total != count || !strings.Contains(listed, fmt.Sprint("Total:", count)) || len(monitor.OtherJobs(status)) > 0 {
				t.Errorf("the status of the %s has %s and %+v", kind, listed, status.Jobs)
			}
			if strings.Contains(listed, "Kind:totals") != (kind == "totals") {
				t.Errorf("the %s is listed as %s", kind, listed)
			}
			c.WaitMigrated()
		})
	}
}

func TestMigration_WaitsForASilentVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSplit(t)
		c := s.start(3, 1)
		dropping, silent := quorate.Define("split", quorate.Drop("source"), s.copies), c.All()[2]
		id := silent.Node().Status(t.Context()).ID
		c.Upgrade(c.All()[0], dropping)
		c.Upgrade(c.All()[1], dropping)
		namesTheVoter := func(item node.Concern) bool {
			return item.Kind == "migration_waiting" && strings.Contains(item.Cause, silent.Name()) && strings.Contains(item.Next, "`quorate members remove "+id+"`")
		}
		c.Stop(silent)
		time.Sleep(time.Minute)
		status := c.Leader().Node().Status(t.Context())
		if m := status.Migrations; len(m) != 1 || m[0].Phase != "waiting" || !slices.ContainsFunc(status.Attention, namesTheVoter) {
			t.Fatalf("the status has %+v and %+v", m, status.Attention)
		}
		c.Start(silent)
		s.write(silent, func(tx *quorate.Tx) {
			if _, found := s.source.Get(tx, 0); !found {
				t.Error("the row is gone")
			}
		})
		c.Upgrade(silent, dropping)
		c.WaitMigrated()
	})
}
