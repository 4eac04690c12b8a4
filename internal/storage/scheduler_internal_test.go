package storage

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/test/testkit"
)

// waiting is a database with one waiting compaction.
type waiting struct{ started int }

func (*waiting) GetAllowedWithoutPermission() int { return 1 }

func (w *waiting) GetWaitingCompaction() (bool, pebble.WaitingCompaction) {
	return w.started == 0, pebble.WaitingCompaction{}
}

func (w *waiting) Schedule(pebble.CompactionGrantHandle) bool {
	w.started++
	return true
}

func TestDelayedScheduler_NoCompactionDuringOpen(t *testing.T) {
	db, g := &waiting{}, newDelayedScheduler(func() bool { return false })
	g.Register(2, db)
	if ok, _ := g.TrySchedule(); ok || db.started > 0 {
		t.Fatal("a compaction runs while Pebble opens")
	}
	g.start()
	if db.started != 1 {
		t.Fatalf("%d compactions were started, want 1", db.started)
	}
	if ok, _ := g.TrySchedule(); ok {
		t.Fatal("a second compaction was started")
	}
	g.Unregister()
}

// offering is a database that always has a waiting compaction.
type offering struct{ started atomic.Int32 }

func (*offering) GetAllowedWithoutPermission() int { return 1 }

func (o *offering) GetWaitingCompaction() (bool, pebble.WaitingCompaction) {
	return true, pebble.WaitingCompaction{}
}

func (o *offering) Schedule(pebble.CompactionGrantHandle) bool {
	o.started.Add(1)
	return true
}

func TestDelayedScheduler_Postpones(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var postpones atomic.Bool
		db, g := new(offering), newDelayedScheduler(postpones.Load)
		g.Register(2, new(waiting{started: 1}))
		g.start()
		g.Register(2, db)
		expect := func(when string, want int32) {
			t.Helper()
			time.Sleep(10 * pollInterval)
			if got := db.started.Load(); got != want {
				t.Fatalf("%s, %d compactions were started, want %d", when, got, want)
			}
		}
		postpones.Store(true)
		if ok, _ := g.TrySchedule(); ok {
			t.Fatal("a compaction was allowed during a burst")
		}
		expect("during a burst", 0)
		postpones.Store(false)
		expect("after the burst", 1)
		postpones.Store(true)
		g.Done()
		expect("during the next burst", 1)
		postpones.Store(false)
		expect("after the next burst", 2)

		postpones.Store(true)
		g.Done()
		g.Unregister()
		postpones.Store(false)
		expect("after the end", 2)
	})
}

// TestOpen_FailsBeforePebbleReturns makes the store fail while Pebble opens.
func TestOpen_FailsBeforePebbleReturns(t *testing.T) {
	fs, damage := vfs.NewMem(), errors.New("damage")
	goOn, opened := make(chan struct{}), make(chan struct{})
	s := &Store{fail: newFailure(nil)}
	err := s.openPebble(func() (database, error) {
		defer close(opened)
		s.fail.set(damage)
		<-goOn
		db, err := pebble.Open("state", &pebble.Options{FS: fs})
		return dbAdapter{db}, err
	})
	if !errors.Is(err, damage) {
		t.Fatalf("open = %v", err)
	}
	close(goOn)
	<-opened
	// Pebble locks the directory until it is closed.
	for until := time.Now().Add(testkit.Timeout); ; time.Sleep(10 * time.Millisecond) {
		db, err := pebble.Open("state", &pebble.Options{FS: fs})
		if err == nil {
			if err := db.Close(); err != nil {
				t.Fatal(err)
			}
			return
		}
		if time.Now().After(until) {
			t.Fatalf("the store is still open: %v", err)
		}
	}
}
