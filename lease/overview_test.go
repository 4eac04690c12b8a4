package lease_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
)

func TestOverview_MatchesTheOrderOfClaims(t *testing.T) {
	for seed := range uint64(8) {
		inLocal(t, func(t *testing.T, db *quoratetest.Local) {
			const limit = 4
			random, session := rand.New(rand.NewPCG(seed, 0)), mustDo(t, db, lease.Open{})
			mustDo(t, db, lease.Acquire{Name: "a", Session: session})
			mustDo(t, db, lease.Acquire{Name: "z", Session: session})
			numbers := make(map[string][]uint64)
			var held, contended []string
			queued := 0
			for number := range 30 * seed {
				name := fmt.Sprint("job", random.IntN(30))
				mustDo(t, db, lease.Acquire{Name: name, Session: session, Claim: number, Limit: limit})
				switch len(numbers[name]) {
				case 0:
					held = append(held, name)
				case limit:
					contended = append(contended, name)
				}
				numbers[name] = append(numbers[name], number)
				if len(numbers[name]) > limit {
					queued++
				}
			}
			got, err := quorate.Ask(t.Context(), db, lease.Overview{Prefix: "job"})
			if err != nil || got.Partial || got.Held != len(held) || got.Contended != len(contended) || got.Queued != queued || len(got.Locks) != min(len(held), 20) {
				t.Fatalf("seed %d: got %+v, %v for the claims %v", seed, got, err, numbers)
			}
			order := slices.Concat(contended, slices.DeleteFunc(held, func(name string) bool { return len(numbers[name]) > limit }))
			begins := func(claims []lease.Claim, all []uint64) bool {
				return slices.EqualFunc(claims, all[:min(len(all), 3)], func(c lease.Claim, number uint64) bool { return c.Claim == number })
			}
			for i, l := range got.Locks {
				all := numbers[order[i]]
				if l.Name != order[i] || l.Held != min(len(all), limit) || l.Held+l.Queued != len(all) || !begins(l.Holders, all) || !begins(l.Queue, all[l.Held:]) {
					t.Errorf("seed %d: lock %d is %+v, want %s with the claims %v", seed, i, l, order[i], all)
				}
			}
		})
	}
}

func TestOverview_OmitsForbiddenLocks(t *testing.T) {
	inCluster(t, func(t *testing.T, c *quoratetest.Cluster) {
		db := c.Leader().Node()
		if _, err := auth.New(db, auth.Config{}).Command(t.Context(), "SETUSER", "ann", "on", "nopass", "lock=mine", "+@read"); err != nil {
			t.Fatal(err)
		}
		session := mustDo(t, db, lease.Open{})
		for i, name := range []string{"mine", "other", "other"} {
			mustDo(t, db, lease.Acquire{Name: name, Session: session, Claim: uint64(i)})
		}
		got, err := quorate.Ask(auth.As(t.Context(), "ann"), db, lease.Overview{})
		if err != nil || got.Held != 1 || got.Contended+got.Queued != 0 || len(got.Locks) != 1 || got.Locks[0].Name != "mine" {
			t.Errorf("got %+v, %v", got, err)
		}
	})
}

func TestOverview_StopsAtItsLimit(t *testing.T) {
	testkit.Long(t)
	inLocal(t, func(t *testing.T, db *quoratetest.Local) {
		const limit = 50_000
		for group := range limit / lease.PartsMax {
			session := mustDo(t, db, lease.Open{})
			err := db.Update(t.Context(), func(tx *quorate.Tx) (err error) {
				for i := 0; i < lease.PartsMax && err == nil; i++ {
					_, err = lease.Acquire{Name: fmt.Sprint("a", group, ":", i), Session: session, Limit: 1}.Apply(tx)
				}
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		mustDo(t, db, lease.Acquire{Name: "b", Session: mustDo(t, db, lease.Open{})})
		for prefix, partial := range map[string]bool{"": true, "a": false} {
			if got, err := quorate.Ask(t.Context(), db, lease.Overview{Prefix: prefix}); err != nil || got.Held != limit || got.Partial != partial {
				t.Errorf("prefix %q: %d locks, partial %t, error %v", prefix, got.Held, got.Partial, err)
			}
		}
	})
}
