package lease_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
)

func TestRights(t *testing.T) {
	inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
		db := c.Leader().Node()
		users := auth.New(db, auth.Config{})
		for name, tables := range map[string]string{"locker": "~table(lease.*)", "other": "~table(workers)"} {
			if _, err := users.Command(t.Context(), "SETUSER", name, "on", "nopass", tables, "+@read", "+@write"); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := lease.Keep(auth.As(t.Context(), "other"), db, 0); quorate.CodeOf(err) != quorate.CodeForbidden {
			t.Errorf("a user without the tables got %v", err)
		}
		ctx := auth.As(t.Context(), "locker")
		session, err := lease.Keep(ctx, db, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer session.Close(ctx)
		err = db.Update(ctx, func(tx *quorate.Tx) error { return lease.Attach(tx, session.ID(), workers, 1) })
		if quorate.CodeOf(err) != quorate.CodeForbidden {
			t.Errorf("attaching a row that the user may not write: got %v", err)
		}
		hold := mustHold(t, startLock(t.Context(), session))
		if _, err := users.Command(t.Context(), "SETUSER", "locker", "resetkeys"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(4 * time.Second)
		if hold.Context().Err() == nil || quorate.CodeOf(session.Err()) != quorate.CodeForbidden {
			t.Errorf("after a refused renewal, the hold has %v and the session %v", hold.Context().Err(), session.Err())
		}
	})
}
