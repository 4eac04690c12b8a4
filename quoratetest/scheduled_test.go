package quoratetest_test

import (
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
)

// The scheduled call of docs/build/watches.md.

type Due struct {
	At time.Time
	ID int64
}

type Remind struct{ Who string }

var reminded = quorate.NewCounters[string]("reminded")

func (r Remind) Apply(tx *quorate.Tx) (int64, error) {
	count := reminded.Add(tx, r.Who, 1)
	if r.Who == "nobody" {
		return 0, errors.New("there is no such user")
	}
	return count, nil
}

var scheduled = quorate.NewTable[Due, Remind]("scheduled")

var remind = quorate.Trigger("remind", func(tx *quorate.Tx) error {
	for due, call := range scheduled.Range(tx) {
		if due.At.After(tx.Now()) {
			return quorate.BlockedUntil(due.At, nil)
		}
		scheduled.Delete(tx, due)
		if _, err := quorate.DoIn(tx, call); err != nil {
			tx.Log().Warn("a scheduled call failed", "error", err) // returning it would block all later calls
		}
		return nil
	}
	return nil
})

func TestScheduledCall_RunsOnceAcrossAnOutage(t *testing.T) {
	service := quorate.Define("reminders", reminded, scheduled, remind, quorate.Write[Remind]("REMIND", "Remind a user."))
	inBubble(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, service, 3)
		expect := func(when string, want map[string]int64) {
			t.Helper()
			var got map[string]int64
			err := c.View(t.Context(), func(view *quorate.View) error {
				got = maps.Collect(reminded.Range(view))
				return nil
			})
			if err != nil || !maps.Equal(got, want) {
				t.Errorf("%s, the reminders are %v (%v), want %v", when, got, err, want)
			}
		}
		err := c.Update(t.Context(), func(tx *quorate.Tx) error {
			for i, who := range []string{"first", "nobody", "second", "third"} {
				scheduled.Put(tx, Due{At: tx.Now().Add(time.Duration(i+1) * 10 * time.Second)}, Remind{who})
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(9 * time.Second)
		expect("before the first is due", nil)
		leader := c.Leader()
		c.Kill(leader)
		time.Sleep(24 * time.Second)
		expect("after a failover and a failed call", map[string]int64{"first": 1, "second": 1})
		c.Kill(c.Leader())
		time.Sleep(20 * time.Second)
		c.Start(leader)
		time.Sleep(10 * time.Second)
		expect("after an outage", map[string]int64{"first": 1, "second": 1, "third": 1})
	})
}
