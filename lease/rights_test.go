package lease_test

import (
	"strings"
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

func TestRights_RefusedRelease_KeepsTheSession(t *testing.T) {
	inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
		db := c.Leader().Node()
		rules := strings.Fields("SETUSER locker on nopass ~* +@read +@write -lease.release")
		if _, err := auth.New(db, auth.Config{}).Command(t.Context(), rules...); err != nil {
			t.Fatal(err)
		}
		ctx := auth.As(t.Context(), "locker")
		session, err := lease.Keep(ctx, db, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer session.Close(ctx)
		kept := mustHold(t, startLock(ctx, session))
		other := mustHold(t, start(func() (*lease.Hold, error) { return session.Lock(ctx, "other") }))
		if err := other.Release(ctx); quorate.CodeOf(err) != quorate.CodeForbidden {
			t.Fatalf("the release returns %v", err)
		}
		time.Sleep(time.Minute)
		if kept.Context().Err() != nil {
			t.Errorf("the other hold has ended: %v", session.Err())
		}
	})
}

func TestRights_ByLockName(t *testing.T) {
	inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
		db := c.Leader().Node()
		users := auth.New(db, auth.Config{})
		for name, rules := range map[string]string{
			"limited":  "lock=Jobs:* LOCK=one +@read +@write",
			"wide":     "~* &* +@all lock=Jobs:* lock=one",
			"default":  "lock=Jobs:* lock=one",
			"reset":    "~table(lease.*) +@read +@write lock=one resetlocks",
			"explicit": "~table(lease.*) +lease.open +lease.renew +lease.acquire +lease.release +lease.close",
			"careful":  "~table(lease.*) +@write -lease.release",
		} {
			if _, err := users.Command(t.Context(), append([]string{"SETUSER", name, "on", "nopass"}, strings.Fields(rules)...)...); err != nil {
				t.Fatal(err)
			}
		}
		foreign := mustDo(t, db, lease.Open{TTL: time.Hour})
		mustDo(t, db, lease.Acquire{Name: "Jobs:foreign", Session: foreign})
		mustDo(t, db, lease.Acquire{Name: "other", Session: foreign, Claim: 1, Reconciled: true})
		want := func(user string, code quorate.Code, operations ...any) {
			t.Helper()
			for _, operation := range operations {
				call, err := service.Call(operation)
				if err == nil {
					err = db.Execute(auth.As(t.Context(), user), []quorate.Call{call})[0].Err
				}
				if (err == nil) != (code == "") || err != nil && quorate.CodeOf(err) != code {
					t.Errorf("%s: %T%+[2]v: got %v, want %q", user, operation, err, code)
				}
			}
		}
		for _, user := range []string{"limited", "wide", "default"} {
			own, err := quorate.Do(auth.As(t.Context(), user), db, lease.Open{})
			if err != nil {
				t.Fatal(err)
			}
			want(user, quorate.CodeForbidden,
				lease.Acquire{Name: "other", Session: own}, lease.Acquire{Name: "jobs:a", Session: own}, lease.Acquire{Name: "one more", Session: own},
				lease.Await{Name: "other", Session: foreign}, lease.Holders{Name: "other"}, lease.Break{Name: "other"}, lease.Break{Name: "Jobs:foreign"},
				lease.Acquire{Name: "one", Session: foreign}, lease.Acquire{Name: "Jobs:foreign", Session: foreign}, lease.Put{Key: "k", Session: foreign},
				lease.Release{Name: "Jobs:foreign", Session: foreign}, lease.Release{Name: "one", Session: foreign, Final: true},
				lease.Renew{Session: foreign}, lease.Reconcile{Session: foreign}, lease.Remaining{Session: foreign}, lease.Close{Session: foreign})
			want(user, "",
				lease.Acquire{Name: "Jobs:a", Session: own}, lease.Acquire{Name: "one", Session: own}, lease.Await{Name: "one", Session: own},
				lease.Holders{Name: "Jobs:foreign"}, lease.Renew{Session: own}, lease.Reconcile{Session: own}, lease.Remaining{Session: own},
				lease.Release{Name: "one", Session: own})
			if got := listClaims(t, auth.As(t.Context(), user), db, ""); len(got) != 2 || got[0].User != user || got[1].Name != "Jobs:foreign" {
				t.Errorf("%s sees %+v", user, got)
			}
			want(user, "", lease.Break{Name: "Jobs:a"}, lease.Close{Session: own})
		}
		want("limited", quorate.CodeForbidden, lease.List{}, lease.Delete{Key: "k"})
		want("careful", quorate.CodeForbidden, lease.Break{Name: "other"}, lease.Reconcile{Session: foreign, Through: 1})
		want("explicit", "", lease.Reconcile{Session: foreign, Through: 1})
		want("reset", "", lease.Holders{Name: "other"}, lease.Close{Session: foreign})
	})
}
