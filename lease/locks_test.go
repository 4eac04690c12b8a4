package lease_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
)

// Random claims, releases and closed sessions, against a list whose first claims are the holders.
func TestSemaphore_Model(t *testing.T) {
	for seed := range uint64(testkit.Size(3, 20)) {
		inLocal(t, func(t *testing.T, db *quoratetest.Local) {
			random := rand.New(rand.NewPCG(seed, 0))
			limit := 1 + int(seed%3)
			ids := make([]lease.ID, 5)
			var model []lease.Acquire
			tokens := make(map[lease.Acquire]uint64)
			var newest uint64
			for step := range 200 {
				id := &ids[random.IntN(len(ids))]
				if *id == 0 {
					*id = mustDo(t, db, lease.Open{})
				}
				claim := lease.Acquire{Name: "s", Session: *id, Limit: limit, Claim: random.Uint64N(3)}
				switch draw := random.IntN(10); {
				case draw < 5:
					mustDo(t, db, claim)
					if !slices.Contains(model, claim) {
						model = append(model, claim)
						delete(tokens, claim)
					}
				case draw < 9:
					if existed := mustDo(t, db, lease.Release{Name: "s", Session: *id, Claim: claim.Claim}); existed != slices.Contains(model, claim) {
						t.Fatalf("seed %d, step %d: the release returned %t", seed, step, existed)
					}
					model = slices.DeleteFunc(model, func(other lease.Acquire) bool { return other == claim })
				default:
					mustDo(t, db, lease.Close{Session: *id})
					model = slices.DeleteFunc(model, func(other lease.Acquire) bool { return other.Session == *id })
					*id = 0
				}
				var want []lease.Holder
				for place, claim := range model {
					token, err := quorate.Ask(t.Context(), db, lease.Await{Name: "s", Session: claim.Session, Claim: claim.Claim})
					if holds := place < limit; holds != (err == nil) || holds && cmp.Or(tokens[claim], max(token, newest+1)) != token {
						t.Fatalf("seed %d, step %d: place %d of %d has the token %d, %v; the newest is %d", seed, step, place, limit, token, err, newest)
					}
					if err == nil {
						tokens[claim], newest = token, max(newest, token)
						want = append(want, lease.Holder{Session: claim.Session, Token: token})
					}
				}
				if got := holders(t, db, "s"); !slices.Equal(got, want) {
					t.Fatalf("seed %d, step %d: the holders are %v, want %v", seed, step, got, want)
				}
			}
			db.Advance(time.Minute)
			if got := holders(t, db, "s"); len(got) > 0 {
				t.Errorf("seed %d: expired sessions hold the lock: %v", seed, got)
			}
		})
	}
}

func TestHolds(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		id := mustDo(t, db, lease.Open{})
		token := mustDo(t, db, lease.Acquire{Name: "lock", Session: id})
		mustDo(t, db, lease.Acquire{Name: "lock", Session: id, Claim: 1})
		holds := func(token uint64) (holds bool) {
			if err := db.View(t.Context(), func(view *quorate.View) error { holds = lease.Holds(view, "lock", token); return nil }); err != nil {
				t.Fatal(err)
			}
			return holds
		}
		if !holds(token) || holds(0) {
			t.Errorf("the holder holds: %t; a queued claim: %t", holds(token), holds(0))
		}
		mustDo(t, db, lease.Release{Name: "lock", Session: id})
		if holds(token) {
			t.Error("a released token holds the lock")
		}
	})
}
