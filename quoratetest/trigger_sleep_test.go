package quoratetest_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
)

var (
	alarms = quorate.NewTable[Due, time.Duration]("alarms") // a row is the period of the alarm, or 0
	rings  = quorate.NewCounters[int64]("rings")
)

// onLocalAndCluster runs a test with a function that lets time pass.
func onLocalAndCluster(t *testing.T, service *quorate.Service, test func(t *testing.T, db quorate.DB, pass func(time.Duration))) {
	local := quoratetest.NewLocal(t, service)
	test(t, local, local.Advance)
	inBubble(t, func(t *testing.T) { test(t, quoratetest.NewCluster(t, service, 1), time.Sleep) })
}

func setAlarm(t *testing.T, db quorate.DB, id int64, in, period time.Duration) {
	t.Helper()
	if err := db.Update(t.Context(), func(tx *quorate.Tx) error { alarms.Put(tx, Due{tx.Now().Add(in), id}, period); return nil }); err != nil {
		t.Fatal(err)
	}
}

func ringsOf(t *testing.T, db quorate.DB, id int64) (count int64) {
	t.Helper()
	if err := db.View(t.Context(), func(view *quorate.View) error { count, _ = rings.Get(view, id); return nil }); err != nil {
		t.Fatal(err)
	}
	return count
}

func TestTrigger_ThatSleeps_CommitsItsWrites(t *testing.T) {
	for name, sleep := range map[string]func(until time.Time) error{
		"plain":   func(until time.Time) error { return quorate.BlockedUntil(until, nil) },
		"wrapped": func(until time.Time) error { return fmt.Errorf("alarm: %w", quorate.BlockedUntil(until, nil)) },
		"a code":  func(until time.Time) error { return quorate.Errorf("early", "%w", quorate.BlockedUntil(until, nil)) },
		"joined":  func(until time.Time) error { return errors.Join(nil, quorate.BlockedUntil(until, nil)) },
	} {
		var runs atomic.Int64
		service := quorate.Define("clock", alarms, rings, quorate.Trigger("ring", func(tx *quorate.Tx) error {
			runs.Add(1)
			for due, period := range alarms.Range(tx) {
				if due.At.After(tx.Now()) {
					return sleep(due.At)
				}
				alarms.Delete(tx, due)
				if rings.Add(tx, due.ID, 1); period > 0 {
					alarms.Put(tx, Due{due.At.Add(period), due.ID}, period) // the loop does not visit it
				}
			}
			return nil
		}))
		onLocalAndCluster(t, service, func(t *testing.T, db quorate.DB, pass func(time.Duration)) {
			runs.Store(0)
			setAlarm(t, db, 1, 24*time.Hour, 0)
			setAlarm(t, db, 2, time.Second, 0)
			setAlarm(t, db, 3, time.Second, 2*time.Second)
			pass(6 * time.Second)
			got := []int64{ringsOf(t, db, 1), ringsOf(t, db, 2), ringsOf(t, db, 3)}
			if !slices.Equal(got, []int64{0, 1, 3}) || runs.Load() > 16 {
				t.Errorf("%s: the alarms have rung %v times, in %d runs", name, got, runs.Load())
			}
		})
	}
}

// Each of these triggers writes in each run.
func TestTrigger_IsNotWokenByWritesThatItNeedNotSee(t *testing.T) {
	inAMinute := func(tx *quorate.Tx) error { return quorate.BlockedUntil(tx.Now().Add(time.Minute), nil) }
	for name, c := range map[string]struct {
		run  func(tx *quorate.Tx) error
		want int64
	}{
		"counts and sleeps": {func(tx *quorate.Tx) error { rings.Add(tx, 1, 1); return inAMinute(tx) }, 3},
		"counts and blocks": {func(tx *quorate.Tx) error { rings.Add(tx, 1, 1); return quorate.Blocked(nil) }, 1},
		"updates what it scans": {func(tx *quorate.Tx) error {
			rings.Add(tx, 1, 0)
			for id, count := range rings.Range(tx) {
				rings.Put(tx, id, count+1)
			}
			return inAMinute(tx)
		}, 3},
		"stores without a Get": {func(tx *quorate.Tx) error { rings.Put(tx, 1, 7); return nil }, 7},
		"undoes its writes": {func(tx *quorate.Tx) error {
			return tx.Savepoint(func() error {
				for range rings.Keys(tx) {
				}
				rings.Add(tx, 1, 1)
				return inAMinute(tx)
			})
		}, 0},
	} {
		var runs atomic.Int64
		service := quorate.Define("clock", alarms, rings, quorate.Trigger("run", func(tx *quorate.Tx) error {
			if _, started := alarms.Get(tx, Due{}); !started || runs.Add(1) > 10 {
				return nil
			}
			return c.run(tx)
		}))
		onLocalAndCluster(t, service, func(t *testing.T, db quorate.DB, pass func(time.Duration)) {
			runs.Store(0)
			err := db.Update(t.Context(), func(tx *quorate.Tx) error {
				alarms.PutWithExpiry(tx, Due{}, 0, tx.Now().Add(time.Hour)) // so that Put has expiries to check
				return nil
			})
			pass(150 * time.Second)
			if got := ringsOf(t, db, 1); err != nil || got != c.want || runs.Load() > 3 {
				t.Errorf("%s: the counter is %d after %d runs, want %d; %v", name, got, runs.Load(), c.want, err)
			}
		})
	}
}

// ringWhenAllowed is blocked until the counter 0 exists.
type ringWhenAllowed struct{ ID int64 }

func (r ringWhenAllowed) Apply(tx *quorate.Tx) (int64, error) {
	if _, allowed := rings.Get(tx, 0); !allowed {
		return 0, quorate.Blocked(nil)
	}
	return rings.Add(tx, r.ID, 1), nil
}

// A commit would delete an alarm that has not rung.
func TestTrigger_ThatHasNotDoneItsWork_IsUndoneAndReported(t *testing.T) {
	for name, ring := range map[string]func(tx *quorate.Tx, id int64) error{
		"a nested call is blocked": func(tx *quorate.Tx, id int64) error {
			_, err := quorate.DoIn(tx, ringWhenAllowed{id})
			return err
		},
		"a command gives a reason": func(tx *quorate.Tx, id int64) error {
			if _, err := (ringWhenAllowed{id}).Apply(tx); err != nil {
				return quorate.Blocked(errors.New("no bell"))
			}
			return nil
		},
		"Blocked is joined with a failure": func(tx *quorate.Tx, id int64) error {
			if _, err := (ringWhenAllowed{id}).Apply(tx); err != nil {
				return errors.Join(errors.New("no bell"), err)
			}
			return nil
		},
	} {
		service := quorate.Define("clock", alarms, rings, quorate.Write[ringWhenAllowed]("RING", ""), quorate.Trigger("ring", func(tx *quorate.Tx) error {
			for due := range alarms.Keys(tx) {
				alarms.Delete(tx, due)
				return ring(tx, due.ID)
			}
			return nil
		}))
		inBubble(t, func(t *testing.T) {
			c := quoratetest.NewCluster(t, service, 1)
			jobs := func() string { return fmt.Sprintf("%+v", c.Leader().Node().Status(t.Context()).Jobs) }
			setAlarm(t, c, 1, 0, 0)
			if !strings.Contains(jobs(), "return quorate.BlockedUntil(t, nil) to commit them") {
				t.Errorf("%s: the jobs are %s", name, jobs())
			}
			err := c.Update(t.Context(), func(tx *quorate.Tx) error { rings.Put(tx, 0, 1); return nil })
			if got := ringsOf(t, c, 1); err != nil || got != 1 || strings.Contains(jobs(), "undone") {
				t.Errorf("%s: the alarm has rung %d times, %v; the jobs are %s", name, got, err, jobs())
			}
		})
	}
}

// Due is a key that sorts by time.
type Due struct {
	At time.Time
	ID int64
}
