package lease_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
)

func listClaims(t *testing.T, ctx context.Context, on quorate.Executor, prefix string) (claims []lease.Claim) {
	t.Helper()
	for query := (lease.Locks{Prefix: prefix}); ; {
		page, err := quorate.Ask(ctx, on, query)
		if err != nil {
			t.Fatal(err)
		}
		claims = append(claims, page.Claims...)
		if !page.More {
			return claims
		}
		query.After = page.Next
	}
}

func TestLocks_NameHoldersAndQueues(t *testing.T) {
	inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
		var sessions []*lease.Session
		for _, user := range []string{"ann", "bob"} {
			s, err := lease.Keep(quorate.WithCaller(t.Context(), user), c, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close(t.Context())
			sessions = append(sessions, s)
		}
		host, _ := os.Hostname()
		mustList := func(want string) {
			t.Helper()
			var lines []string
			for _, claim := range listClaims(t, t.Context(), c, "lo") {
				if claim.Host != host || claim.Process != os.Getpid() {
					t.Errorf("%+v is not from this process", claim)
				}
				lines = append(lines, fmt.Sprint(claim.Name, " ", claim.State, " ", claim.User, " ", claim.Age.Round(time.Second)))
			}
			if got := strings.Join(lines, "; "); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		hold := mustAcquire(t, sessions[0], kinds["lock"])
		mustAcquire(t, sessions[0], lease.Acquire{Name: "other"})
		time.Sleep(5 * time.Second)
		next := startLock(t.Context(), sessions[1])
		time.Sleep(2 * time.Second)
		mustList("lock held ann 7s; lock queued bob 2s")
		mustRelease(t, hold)
		mustHold(t, next)
		time.Sleep(time.Second)
		mustList("lock held bob 1s")
	})
}

func TestLocks_Pages(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		var want, got []string
		for _, name := range []string{"a", "a:true:1", "b"} {
			id := mustDo(t, db, lease.Open{})
			for claim := range uint64(700) {
				mustDo(t, db, lease.Acquire{Name: name, Session: id, Claim: claim, Limit: 400})
				if name != "b" {
					want = append(want, fmt.Sprint(name, claim))
				}
			}
		}
		for _, c := range listClaims(t, t.Context(), db, "a") {
			got = append(got, fmt.Sprint(c.Name, c.Claim))
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("got %d claims, want %d in the order of their queues", len(got), len(want))
		}
		if _, err := quorate.Ask(t.Context(), db, lease.Locks{After: "a"}); quorate.CodeOf(err) != quorate.CodeInvalid {
			t.Errorf("a name as the cursor: got %v", err)
		}
	})
}

func TestBreak(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		var tokens []uint64
		for _, value := range []string{"a", "b", "c", "d", "e"} {
			tokens = append(tokens, mustDo(t, db, lease.Acquire{Name: "lock", Session: mustDo(t, db, lease.Open{}), Value: value, Limit: 2}))
		}
		for _, step := range []struct {
			token uint64
			want  string
		}{{tokens[1], "broke b, left ac"}, {0, "broke ac, left de"}, {0, "broke de, left "}} {
			got := "broke "
			for _, c := range mustDo(t, db, lease.Break{Name: "lock", Token: step.token}) {
				got += c.Value
			}
			got += ", left "
			for _, h := range holders(t, db, "lock") {
				got += h.Value
			}
			if got != step.want {
				t.Errorf("got %q, want %q", got, step.want)
			}
			if _, err := quorate.Do(t.Context(), db, lease.Break{Name: "lock", Token: tokens[1]}); quorate.CodeOf(err) != quorate.CodeNotFound {
				t.Errorf("a token that holds nothing: got %v", err)
			}
		}
	})
}

func auditTrail(t *testing.T, users *auth.Users) (lines []string) {
	t.Helper()
	events, err := users.Command(t.Context(), "AUDIT")
	if err != nil {
		t.Fatal(err)
	}
	for _, event := range events.List() {
		lines = append(lines, event.Field("user").Text()+": "+event.Field("action").Text())
	}
	return lines
}

// Another user's Reconcile is a forced release, and does not tell the owner of a break.
func TestReconcile_ByAnotherUser(t *testing.T) {
	inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
		db, ops := c.Leader().Node(), auth.As(t.Context(), "ops")
		users := auth.New(db, auth.Config{})
		if _, err := users.Command(t.Context(), "SETUSER", "ops", "on", "nopass", "~*", "+@write"); err != nil {
			t.Fatal(err)
		}
		id := mustDo(t, db, lease.Open{})
		for i, name := range []string{"own", "taken", "broken"} {
			mustDo(t, db, lease.Acquire{Name: name, Session: id, Claim: uint64(i + 1), Reconciled: true})
		}
		mustDo(t, db, lease.Reconcile{Session: id, Through: 1})
		mustDo(t, db, lease.Break{Name: "broken"})
		if _, err := quorate.Do(ops, db, lease.Reconcile{Session: id, Through: 2}); err != nil {
			t.Fatal(err)
		}
		if got := auditTrail(t, users); len(got) != 3 || !strings.HasPrefix(got[2], `ops: release lock "taken"`) {
			t.Errorf("the trail is %q", got)
		}
		if _, err := quorate.Do(t.Context(), db, lease.Renew{Session: id}); !errors.Is(err, lease.ErrEnded) {
			t.Errorf("the owner has renewed after a break: %v", err)
		}
	})
}

func TestAudit(t *testing.T) {
	inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
		db := c.Leader().Node()
		users := auth.New(db, auth.Config{})
		// These rules are from a release without the table of events.
		rules := []string{"SETUSER", "ops", "on", "nopass", "+@write"}
		for _, table := range strings.Fields("numbers clock tick sessions deadlines attachments owners locks claims queue withdrawn entries") {
			rules = append(rules, "~table(lease."+table+")")
		}
		if _, err := users.Command(t.Context(), rules...); err != nil {
			t.Fatal(err)
		}
		ids := make(map[string]lease.ID)
		for _, name := range []string{"broken", "released", "closed", "expired", "own"} {
			ids[name] = mustDo(t, db, lease.Open{})
			mustDo(t, db, lease.Acquire{Name: name, Session: ids[name], Host: "web1", Process: 7})
		}
		mustDo(t, db, lease.Acquire{Name: "expired", Session: ids["expired"], Claim: 1}) // it never holds the lock for its caller
		mustDo(t, db, lease.Release{Name: "own", Session: ids["own"]})
		ops := auth.As(t.Context(), "ops")
		_, broken := quorate.Do(ops, db, lease.Break{Name: "broken"})
		_, released := quorate.Do(ops, db, lease.Release{Name: "released", Session: ids["released"]})
		_, closed := quorate.Do(ops, db, lease.Close{Session: ids["closed"]})
		if err := errors.Join(broken, released, closed); err != nil {
			t.Fatal(err)
		}
		time.Sleep(15 * time.Second)
		want := []string{": ACL SETUSER", `ops: break lock "broken"`, `ops: release lock "released"`, "ops: close session", `: expire lock "expired"`}
		got := auditTrail(t, users)
		if len(got) != len(want) || !strings.Contains(got[4], `host "web1", process 7`) {
			t.Fatalf("the trail is %q", got)
		}
		for i := 1; i < len(want); i++ {
			if !strings.HasPrefix(got[i], want[i]) {
				t.Errorf("event %d is %q, want %q", i, got[i], want[i])
			}
		}

		err := db.Update(t.Context(), func(tx *quorate.Tx) (err error) {
			for i := 0; i < 1100 && err == nil; i++ {
				id, _ := lease.Open{TTL: time.Second}.Apply(tx)
				_, err = lease.Acquire{Name: fmt.Sprint(i), Session: id, Limit: 1}.Apply(tx)
			}
			return err
		})
		time.Sleep(5 * time.Second)
		if after := auditTrail(t, users); err != nil || len(after) != 1004 || fmt.Sprint(after[:4]) != fmt.Sprint(got[:4]) {
			t.Errorf("after many expiries, the trail has %d events and begins with %q: %v", len(after), after[:4], err)
		}
	})
}
