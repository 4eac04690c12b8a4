package lease_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
)

// report is the program of docs/LEASES.md.
func report(ctx context.Context, db quorate.Executor, writeReport func(ctx context.Context, token uint64) error) error {
	session, err := lease.Keep(ctx, db, 10*time.Second)
	if err != nil {
		return err
	}
	defer session.Close(ctx)

	hold, err := session.Lock(ctx, "report")
	if err != nil {
		return err
	}
	defer hold.Release(ctx)
	return writeReport(hold.Context(), hold.Token())
}

func TestReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := quoratetest.NewLocal(t, service)
		var last uint64
		for range 3 {
			err := report(t.Context(), db, func(ctx context.Context, token uint64) error {
				if token <= last {
					return fmt.Errorf("token %d follows %d", token, last)
				}
				last = token
				return ctx.Err()
			})
			if err != nil {
				t.Error(err)
			}
		}
	})
}

type runningKey struct {
	Worker lease.ID
	Job    string
}

var (
	running = quorate.NewTable[runningKey, string]("running")
	pending = quorate.NewTable[string, string]("pending")
)

var requeue = lease.OnEnd("requeue", func(tx *quorate.Tx, ending lease.Ending) error {
	for key, job := range running.Range(tx, quorate.PrefixFields(runningKey{Worker: ending.Session}, 1)) {
		running.Delete(tx, key)
		pending.Put(tx, key.Job, job)
	}
	return nil
})

func TestRequeue(t *testing.T) {
	db := quoratetest.NewLocal(t, quorate.Define("jobs", lease.Service, running, pending, requeue))
	dead, alive := mustDo(t, db, lease.Open{}), mustDo(t, db, lease.Open{TTL: time.Hour})
	err := db.Update(t.Context(), func(tx *quorate.Tx) error {
		running.Put(tx, runningKey{dead, "a"}, "")
		running.Put(tx, runningKey{alive, "b"}, "")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	db.Advance(time.Minute)
	var jobs []string
	err = db.View(t.Context(), func(view *quorate.View) error {
		jobs = slices.Collect(pending.Keys(view))
		return nil
	})
	if err != nil || !slices.Equal(jobs, []string{"a"}) {
		t.Errorf("the pending jobs are %v, %v", jobs, err)
	}
}
