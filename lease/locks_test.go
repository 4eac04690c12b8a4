package lease_test

import (
	"cmp"
	"errors"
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

// However its holder ends, a lock stays taken for the minimum hold time, and at most a second longer.
func TestAcquire_HoldMin(t *testing.T) {
	ends := map[string]func(lease.ID) quorate.Command[bool]{
		"release": func(id lease.ID) quorate.Command[bool] { return lease.Release{Name: "lock", Session: id} },
		"close":   func(id lease.ID) quorate.Command[bool] { return lease.Close{Session: id} },
		"expiry":  func(lease.ID) quorate.Command[bool] { return lease.Delete{Key: "nothing"} },
	}
	for name, end := range ends {
		t.Run(name, func(t *testing.T) {
			inLocal(t, func(t *testing.T, db *quoratetest.Local) {
				first, id, next := mustDo(t, db, lease.Open{}), mustDo(t, db, lease.Open{}), mustDo(t, db, lease.Open{TTL: time.Hour})
				mustDo(t, db, lease.Acquire{Name: "lock", Session: first})
				mustDo(t, db, lease.Acquire{Name: "lock", Session: id, HoldMin: time.Minute})
				mustDo(t, db, lease.Acquire{Name: "lock", Session: next})
				db.Advance(5200 * time.Millisecond) // the time in the queue does not count
				mustDo(t, db, lease.Close{Session: first})
				mustDo(t, db, end(id))
				db.Advance(time.Minute - 1)
				kept := listClaims(t, t.Context(), db, "")[0]
				if kept.State != lease.StateKept || len(holders(t, db, "lock")) > 0 {
					t.Fatalf("just before the end of the minimum: %+v", kept)
				}
				err := db.View(t.Context(), func(view *quorate.View) error {
					if lease.Holds(view, "lock", kept.Token) {
						t.Error("the released token still holds the lock")
					}
					return nil
				})
				_, renewal := quorate.Do(t.Context(), db, lease.Renew{Session: kept.Session})
				if err != nil || renewal == nil || mustDo(t, db, lease.Close{Session: kept.Session}) || mustDo(t, db, lease.Release{Name: "lock", Session: kept.Session}) {
					t.Errorf("the placeholder acts as a session: %v, %v", err, renewal)
				}
				db.Advance(time.Second)
				if got := holders(t, db, "lock"); len(got) != 1 || got[0].Session != next {
					t.Errorf("after the minimum, the holders are %v", got)
				}
			})
		})
	}
}

func TestAcquire_HoldMin_EndsWithALongJobOrABreak(t *testing.T) {
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		id := mustDo(t, db, lease.Open{TTL: time.Hour})
		claim, release := lease.Acquire{Name: "lock", Session: id, HoldMin: time.Minute, Try: true}, lease.Release{Name: "lock", Session: id}
		mustDo(t, db, claim)
		db.Advance(61 * time.Second)
		mustDo(t, db, release)
		mustDo(t, db, claim)
		mustDo(t, db, release)
		if _, err := quorate.Do(t.Context(), db, claim); !errors.Is(err, lease.ErrHeld) {
			t.Errorf("the same session got %v within the minimum", err)
		}
		mustDo(t, db, lease.Break{Name: "lock"})
		token := mustDo(t, db, claim)
		db.Advance(2 * time.Minute)
		if got := holders(t, db, "lock"); len(got) != 1 || got[0].Token != token {
			t.Errorf("the holders are %v", got)
		}
	})
}
