package lease_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/values"
)

// The command line has copies of the types of these results. A field that only the original gets would be missing on the screen.
func TestCommandLine_GetsTheWholeResults(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		session := mustDo(t, db, lease.Open{})
		for number := range uint64(3) {
			mustDo(t, db, lease.Acquire{Name: "report", Session: session, Claim: 7 + number, Value: "v", Host: "h", Process: 42})
		}
		mustDo(t, db, lease.Acquire{Name: "nightly", Session: session, HoldMin: time.Hour})
		mustDo(t, db, lease.Release{Name: "nightly", Session: session})
		locks := extension.LocksOf(lease.Service)

		page, err := locks.List(t.Context(), db, "", "")
		if err != nil || len(page.Claims) != 4 {
			t.Fatalf("got %+v, %v, want 4 claims", page, err)
		}
		checkAnswers(t, db, lease.Locks{}, page)
		if kept, queued := page.Claims[0].State, page.Claims[3].State; kept != extension.ClaimKept || queued != extension.ClaimQueued {
			t.Errorf("got the states %s and %s, want %s and %s", kept, queued, extension.ClaimKept, extension.ClaimQueued)
		}

		summary, err := locks.Overview(t.Context(), db)
		if err != nil {
			t.Fatal(err)
		}
		checkAnswers(t, db, lease.Overview{}, summary)
	})
}

// checkAnswers checks that got has the same JSON as the result of a query.
func checkAnswers[R any](t *testing.T, on quorate.Executor, query quorate.Query[R], got any) {
	t.Helper()
	want, err := quorate.Ask(t.Context(), on, query)
	if err != nil {
		t.Fatal(err)
	}
	jsonOf := func(result any) string {
		value, err := values.Of(result)
		if err != nil {
			t.Fatal(err)
		}
		text, err := value.MarshalJSON()
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	if got, want := jsonOf(got), jsonOf(want); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
