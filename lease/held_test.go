package lease_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/values"
)

// However a holder has lost its lock, its transaction writes nothing.
func TestHeld_FencesATxn(t *testing.T) {
	for name, end := range map[string]func(*testing.T, *quoratetest.Local, lease.ID){
		"release": func(t *testing.T, db *quoratetest.Local, id lease.ID) {
			mustDo(t, db, lease.Release{Name: "lock", Session: id})
		},
		"break":  func(t *testing.T, db *quoratetest.Local, _ lease.ID) { mustDo(t, db, lease.Break{Name: "lock"}) },
		"expiry": func(_ *testing.T, db *quoratetest.Local, _ lease.ID) { db.Advance(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := quoratetest.NewLocal(t, quorate.Define("both", kv.Service, lease.Service))
				writes := func(name string, token uint64) bool {
					t.Helper()
					fence := []kv.Condition{{Query: lease.Held{Name: name, Token: token}, Equals: true}}
					result, err := kv.Txn{If: fence, Then: []any{kv.Put{Key: "owner", Value: values.Int(int64(token))}}}.Do(t.Context(), db)
					if err != nil {
						t.Fatal(err)
					}
					return result.Held
				}
				first, next := mustDo(t, db, lease.Open{}), mustDo(t, db, lease.Open{TTL: time.Hour})
				token := mustDo(t, db, lease.Acquire{Name: "lock", Session: first})
				queued := mustDo(t, db, lease.Acquire{Name: "lock", Session: next})
				if !writes("lock", token) || writes("lock", queued) || writes("another lock", token) {
					t.Error("the holder cannot write, or another claim can")
				}
				end(t, db, first)
				successor := holders(t, db, "lock")[0].Token
				if !writes("lock", successor) || writes("lock", token) {
					t.Error("the successor cannot write, or the earlier holder can")
				}
				if owner, err := quorate.Ask(t.Context(), db, kv.Get{Key: "owner"}); err != nil || uint64(owner.Int()) != successor {
					t.Errorf("the key is %v, %v; want %d", owner, err, successor)
				}
			})
		})
	}
}
