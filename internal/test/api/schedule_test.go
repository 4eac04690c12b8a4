package api_test

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/quoratetest"
)

// alarmRun is a run of a schedule that was committed.
type alarmRun struct {
	Key     int
	Due, At time.Time
}

// alarmClock is a service whose schedule logs each run, and then calls act.
type alarmClock struct {
	t       *testing.T
	alarms  quorate.Table[int, time.Time]
	log     quorate.Table[int64, alarmRun]
	count   quorate.Counters[bool]
	service *quorate.Service
	// calls also counts the runs that were undone.
	calls atomic.Int64
}

// newAlarmClock returns a release without a schedule if act is nil. Otherwise the alarm is deleted before act is called.
func newAlarmClock(t *testing.T, act func(a *alarmClock, tx *quorate.Tx, key int, due time.Time) error) *alarmClock {
	a := &alarmClock{t: t, alarms: quorate.NewTable[int, time.Time]("alarms"), log: quorate.NewTable[int64, alarmRun]("log"), count: quorate.NewCounters[bool]("count")}
	parts := []quorate.Part{a.alarms, a.log, a.count}
	dueAt := func(key int, due time.Time) (time.Time, bool) {
		if key < 0 {
			panic("a mistake in due")
		}
		return due, !due.IsZero()
	}
	if act != nil {
		parts = append(parts, quorate.Schedule(a.alarms, "ring", dueAt, func(tx *quorate.Tx, key int, due time.Time) error {
			a.calls.Add(1)
			a.log.Put(tx, a.count.Add(tx, true, 1), alarmRun{key, due, tx.Now()})
			a.alarms.Delete(tx, key)
			return act(a, tx, key, due)
		}))
	}
	a.service = quorate.Define("clock", quorate.Define("inner", parts...))
	return a
}

func justRing(*alarmClock, *quorate.Tx, int, time.Time) error { return nil }

// set sets the alarms from first to before end.
func (a *alarmClock) set(on quorate.DB, first, end int, after time.Duration) {
	a.t.Helper()
	for ; first < end; first += 5000 {
		mustUpdate(a.t, on, func(tx *quorate.Tx) {
			for key := first; key < min(end, first+5000); key++ {
				a.alarms.Put(tx, key, tx.Now().Add(after))
			}
		})
	}
}

// rung returns the keys of the runs in their order, and fails the test if one was early.
func (a *alarmClock) rung(on quorate.DB) (keys []int) {
	a.t.Helper()
	err := on.View(a.t.Context(), func(view *quorate.View) error {
		for _, run := range a.log.Range(view) {
			if run.At.Before(run.Due) {
				return fmt.Errorf("an alarm is early: %+v", run)
			}
			keys = append(keys, run.Key)
		}
		return nil
	})
	if err != nil {
		a.t.Fatal(err)
	}
	return keys
}

func (a *alarmClock) wantRung(on quorate.DB, want ...int) {
	a.t.Helper()
	if got := a.rung(on); !slices.Equal(got, want) {
		a.t.Fatalf("%d alarms have rung, want %d: %v, want %v", len(got), len(want), got[:min(len(got), 20)], want[:min(len(want), 20)])
	}
}

func keysUpTo(first, end int) (keys []int) {
	for key := first; key < end; key++ {
		keys = append(keys, key)
	}
	return keys
}

func scheduleJob(c *quoratetest.Cluster, t *testing.T) node.JobStatus {
	for _, job := range c.Follower().Node().Status(t.Context()).Jobs {
		if job.Kind == "schedule" {
			return job
		}
	}
	return node.JobStatus{}
}

// Functions delete, add and move other alarms. A model runs the earliest alarm, again and again.
func TestSchedule_OrderOfTime(t *testing.T) {
	for seed := range uint64(testkit.Size(10, 200)) {
		const keys = 300
		// effect depends only on the alarm, and sets no time before that of the alarm.
		effect := func(key int, due time.Time) (other int, at time.Time) {
			random := rand.New(rand.NewPCG(seed, uint64(key)+uint64(due.UnixNano())))
			other = random.IntN(keys)
			if random.IntN(3) == 0 {
				other = key
			}
			if random.IntN(3) == 0 {
				return other, time.Time{}
			}
			return other, due.Add(time.Duration(1+random.IntN(50)) * time.Second)
		}
		a := newAlarmClock(t, func(a *alarmClock, tx *quorate.Tx, key int, due time.Time) error {
			other, at := effect(key, due)
			a.alarms.Put(tx, other, at)
			return nil
		})
		db, random := quoratetest.NewLocal(t, a.service), rand.New(rand.NewPCG(seed, 0))
		model := make(map[int]time.Time)
		for key := range keys { // many are overdue, as after an outage
			model[key] = db.Now().Add(time.Duration(random.IntN(200)-150)*time.Second - time.Millisecond)
		}
		mustUpdate(t, db, func(tx *quorate.Tx) {
			for key, due := range model {
				a.alarms.Put(tx, key, due)
			}
		})
		db.Advance(time.Minute)
		var want []int
		for len(model) > 0 {
			key := slices.MinFunc(slices.Sorted(maps.Keys(model)), func(a, b int) int { return model[a].Compare(model[b]) })
			if model[key].After(db.Now()) {
				break
			}
			want = append(want, key)
			other, at := effect(key, model[key])
			delete(model, key)
			delete(model, other)
			if !at.IsZero() {
				model[other] = at
			}
		}
		if !slices.Equal(a.rung(db), want) {
			t.Fatalf("seed %d: got %v, want %v", seed, a.rung(db), want)
		}
	}
}

func TestSchedule_NeverEarlyAndIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAlarmClock(t, justRing)
		c := quoratetest.NewCluster(t, a.service, 3)
		a.set(c, 1, 1000, 200*365*24*time.Hour)
		a.set(c, 0, 1, time.Minute)
		revision := func() uint64 { return c.Leader().Node().Status(t.Context()).Revision }
		before := revision()
		time.Sleep(59 * time.Second)
		a.wantRung(c)
		if after := revision(); after != before {
			t.Errorf("rows that are not due have caused %d transactions", after-before)
		}
		time.Sleep(time.Second + 20*time.Millisecond)
		a.wantRung(c, 0)
	})
}

func TestSchedule_BadRowsHoldUpNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var healed atomic.Bool
		a := newAlarmClock(t, func(a *alarmClock, tx *quorate.Tx, key int, due time.Time) error {
			switch {
			case healed.Load():
			case key == 1:
				return errors.New("no luck")
			case key == 2:
				panic("a mistake")
			case key == 3:
				a.alarms.Put(tx, key, due)
			case key == 5, key == 7:
				time.Sleep(1200 * time.Millisecond)
			case key == 8:
				return quorate.Blocked(errors.New("not yet"))
			}
			return nil
		})
		c := quoratetest.NewCluster(t, a.service, 3)
		a.set(c, -1, 10, time.Second)
		time.Sleep(2500 * time.Millisecond)
		a.wantRung(c, 0, 4) // the second slow row is running
		time.Sleep(5 * time.Minute)
		a.wantRung(c, 0, 4, 6, 9)
		job := scheduleJob(c, t)
		for _, text := range []string{"no luck", "panic: a mistake", "a mistake in due", "still due", "not yet", `row 5 of table "alarms"`, "row 7 "} {
			if !strings.Contains(job.Error, text) {
				t.Errorf("the status lacks %q: %+v", text, job)
			}
		}
		if job.Name != "ring" || job.Failed != 7 || job.Backlog != 7 || job.FailedTable != "alarms" || job.FailedKey != "-1" || job.Failures < 10 {
			t.Errorf("the job is %+v", job)
		}
		if a.calls.Load() > 90 {
			t.Errorf("%d calls in five minutes", a.calls.Load())
		}
		mustUpdate(t, c, func(tx *quorate.Tx) { a.alarms.Delete(tx, -1) })
		if job := scheduleJob(c, t); job.Failed != 6 || job.FailedKey != "1" {
			t.Errorf("after a deletion, the job is %+v", job)
		}
		healed.Store(true)
		time.Sleep(3 * time.Minute)
		if got := slices.Sorted(slices.Values(a.rung(c))); !slices.Equal(got, keysUpTo(0, 10)) || scheduleJob(c, t).Name != "" {
			t.Errorf("rung: %v, job: %+v", got, scheduleJob(c, t))
		}
	})
}

// No node starts a function again that still hangs, even if the leadership moves because of that.
func TestSchedule_RowsThatHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hanging atomic.Int64
		a := newAlarmClock(t, func(_ *alarmClock, _ *quorate.Tx, key int, _ time.Time) error {
			if key < 2 {
				hanging.Add(1)
				<-t.Context().Done()
			}
			return nil
		})
		c := quoratetest.NewCluster(t, a.service, 3)
		a.set(c, 0, 3, time.Second)
		time.Sleep(3 * time.Minute)
		a.wantRung(c, 2)
		if job := scheduleJob(c, t); job.Failed != 2 || hanging.Load() > 6 {
			t.Errorf("%d functions hang, and the job is %+v", hanging.Load(), job)
		}
	})
}

func TestSchedule_ManyFailingRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failing := testkit.Size(5000, 100_000)
		var healed atomic.Bool
		a := newAlarmClock(t, func(_ *alarmClock, _ *quorate.Tx, key int, _ time.Time) error {
			if key < failing && !healed.Load() {
				return errors.New("no luck")
			}
			return nil
		})
		c := quoratetest.NewCluster(t, a.service, 3)
		a.set(c, 0, failing+1, 0)
		time.Sleep(900 * time.Millisecond)
		a.wantRung(c, failing)
		a.set(c, failing+1, failing+2, -time.Hour)
		time.Sleep(1100 * time.Millisecond)
		a.wantRung(c, failing, failing+1)
		if job := scheduleJob(c, t); job.Failed != uint64(failing) || !strings.Contains(job.Error, " more") || a.calls.Load() > int64(3*failing) {
			t.Errorf("after %d calls, the job is %+v", a.calls.Load(), job)
		}
		healed.Store(true)
		time.Sleep(10 * time.Second)
		if rung := a.rung(c); len(rung) != failing+2 || scheduleJob(c, t).Name != "" {
			t.Errorf("%d rows have run, and the job is %+v", len(rung), scheduleJob(c, t))
		}
	})
}

// A row that gets the time Now continues after the others.
func TestSchedule_WorkInParts(t *testing.T) {
	a := newAlarmClock(t, func(a *alarmClock, tx *quorate.Tx, key int, _ time.Time) error {
		if runs, _ := a.count.Get(tx, true); key == 0 && runs < 5 {
			a.alarms.Put(tx, key, tx.Now())
		}
		return nil
	})
	db := quoratetest.NewLocal(t, a.service)
	a.set(db, 0, 2, 0)
	a.wantRung(db, 1, 0, 0, 0, 0)
}

// The entries that failed functions have written are no work of the run, which must still wake for its retries and for later rows.
func TestSchedule_UndoneEntries(t *testing.T) {
	a := newAlarmClock(t, func(a *alarmClock, tx *quorate.Tx, key int, _ time.Time) error {
		if key == 200 {
			return nil
		}
		a.alarms.Put(tx, key, tx.Now())
		return errors.New("no luck")
	})
	db := quoratetest.NewLocal(t, a.service)
	a.set(db, 200, 201, time.Second/2)
	a.set(db, 0, 200, -time.Second)
	db.Advance(time.Second)
	a.wantRung(db, 200)
}

// A copy of the data directory from during a function is what a process leaves that the function ends.
func TestSchedule_RowThatEndsTheProcess(t *testing.T) {
	testkit.Long(t)
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	var starts atomic.Int64
	copied := make(chan error, 10)
	a := newAlarmClock(t, func(_ *alarmClock, _ *quorate.Tx, key int, _ time.Time) error {
		if start := starts.Load(); key == 0 && start < 2 && len(copied) == 0 {
			copied <- os.CopyFS(dirs[start+1], os.DirFS(dirs[start]))
		}
		return nil
	})
	for i, dir := range dirs {
		starts.Store(int64(i))
		n, err := node.Start(a.service, node.Config{Dir: dir, Alone: true, Peer: "127.0.0.1:0", CallTimeout: time.Minute, Log: slog.New(slog.DiscardHandler)})
		if err == nil {
			err = n.Ready(testkit.Context(t))
		}
		if err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			a.set(n, 0, 2, time.Second)
		}
		testkit.WaitFor(t, "the second row has run", func() error {
			if !slices.Contains(a.rung(n), 1) {
				return errors.New("not yet")
			}
			return nil
		})
		if i < 2 {
			err = <-copied
		} else if jobs := fmt.Sprint(n.Status(t.Context()).Jobs); !strings.Contains(jobs, "ended twice") || len(a.rung(n)) != 1 {
			err = fmt.Errorf("the rows %v have run, and the jobs are %s", a.rung(n), jobs)
		}
		if err := errors.Join(err, n.Close(testkit.Context(t))); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSchedule_RowThatStaysDueHasNoEffect(t *testing.T) {
	a := newAlarmClock(t, func(a *alarmClock, tx *quorate.Tx, key int, due time.Time) error {
		a.alarms.Put(tx, key, due)
		return nil
	})
	db := quoratetest.NewLocal(t, a.service)
	a.set(db, 0, 1, time.Second)
	db.Advance(time.Minute)
	a.wantRung(db)
	if calls := a.calls.Load(); calls < 2 || calls > 10 {
		t.Errorf("%d calls in a minute", calls)
	}
}

// The schedule is new on a table that is too large to be scanned, is rolled back, and returns while leaders die.
func TestSchedule_ReleasesAndFailovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		count := testkit.Size(5000, 100_000)
		older := newAlarmClock(t, nil)
		newer := newAlarmClock(t, func(*alarmClock, *quorate.Tx, int, time.Time) error {
			time.Sleep(time.Millisecond / 2)
			return nil
		})
		c := quoratetest.NewCluster(t, older.service, 3)
		older.set(c, 0, count, 0)
		for _, release := range []*alarmClock{newer, older, newer} {
			for _, n := range c.All() {
				c.Upgrade(n, release.service)
			}
			time.Sleep(200 * time.Millisecond)
			leader := c.Leader()
			c.Kill(leader)
			c.Leader()
			c.Start(leader)
		}
		time.Sleep(time.Duration(count) * time.Millisecond)
		newer.wantRung(c, keysUpTo(0, count)...)
	})
}

func TestSchedule_BacklogRunsBesideCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAlarmClock(t, func(*alarmClock, *quorate.Tx, int, time.Time) error {
			time.Sleep(time.Millisecond)
			return nil
		})
		c := quoratetest.NewCluster(t, a.service, 3)
		a.set(c, 0, 3000, 0)
		leader := c.Leader()
		for began := time.Now(); time.Since(began) < 2*time.Second; time.Sleep(time.Millisecond) {
			called := time.Now()
			mustUpdate(t, leader, func(tx *quorate.Tx) { a.count.Add(tx, false, 1) })
			if took := time.Since(called); took > 50*time.Millisecond {
				t.Fatalf("a call took %v", took)
			}
		}
		if job := scheduleJob(c, t); job.Phase != "running" || job.Backlog < 2000 || job.Done < 100 || job.Done > 700 {
			t.Errorf("the job is %+v", job)
		}
		time.Sleep(5 * time.Second)
		a.wantRung(c, keysUpTo(0, 3000)...)
	})
}

func TestSchedule_Declarations(t *testing.T) {
	due := func(int, int) (time.Time, bool) { return time.Time{}, false }
	run := func(*quorate.Tx, int, int) error { return nil }
	table := func() quorate.Table[int, int] { return quorate.NewTable[int, int]("numbers") }
	wantUndefined(t, "a function is nil", quorate.Schedule(table(), "s", nil, run))
	wantUndefined(t, "a function is nil", quorate.Schedule(table(), "s", due, nil))
	wantUndefined(t, "a name must have", quorate.Schedule(table(), "", due, run))
	wantUndefined(t, "zero Table", quorate.Schedule(quorate.Table[int, int]{}, "s", due, run))
	wantUndefined(t, "two triggers or schedules", quorate.Schedule(table(), "s", due, run), quorate.Trigger("s", func(*quorate.Tx) error { return nil }))
	indexed, unlisted := table(), table()
	wantUndefined(t, "two indexes", quorate.NewIndex(indexed, "s", due), quorate.Schedule(indexed, "s", due, run))
	quorate.Schedule(unlisted, "s", due, run)
	wantUndefined(t, `schedule "s" of table "numbers" is not part`, unlisted)
	migrated := quorate.Migrate(unlisted, func(_, row int) int { return row })
	wantUndefined(t, `schedule "s" belongs to the old form`, migrated)
	quorate.Define("carried", quorate.Schedule(migrated, "s", due, run))
}
