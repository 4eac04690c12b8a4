package lease_test

import (
	"context"
	"fmt"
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
