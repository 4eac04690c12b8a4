package api_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
)

func TestTable_Put_RefusesAnExpiringRow(t *testing.T) {
	tokens := quorate.NewCounters[string]("tokens")
	for _, onFollower := range []bool{false, true} {
		local := quoratetest.NewLocal(t, quorate.Define("test", tokens))
		db := quorate.DB(local)
		if onFollower {
			db = local.Follower()
		}
		update := func(fn func(tx *quorate.Tx)) error {
			return db.Update(t.Context(), func(tx *quorate.Tx) error { fn(tx); return nil })
		}
		expire := func(tx *quorate.Tx) { tokens.PutWithExpiry(tx, "secret", 1, tx.Now().Add(time.Hour)) }
		put := func(tx *quorate.Tx) { tokens.Put(tx, "secret", 2) }
		mustRefuse := func(when string, err error) {
			t.Helper()
			if quorate.CodeOf(err) != quorate.CodeInvalid || !strings.Contains(err.Error(), "use Replace") ||
				!strings.Contains(err.Error(), "PutWithExpiry") || strings.Contains(err.Error(), "secret") {
				t.Errorf("%s: %v", when, err)
			}
		}
		mustRefuse("in the transaction that has set the expiry", update(func(tx *quorate.Tx) { expire(tx); put(tx) }))
		for name, makeRoom := range map[string]func() error{
			"the zero time": func() error {
				return update(func(tx *quorate.Tx) { tokens.PutWithExpiry(tx, "secret", 1, time.Time{}) })
			},
			"Overwrite":  func() error { return update(func(tx *quorate.Tx) { tokens.Overwrite(tx, "secret", 1) }) },
			"Delete":     func() error { return update(func(tx *quorate.Tx) { tokens.Delete(tx, "secret") }) },
			"the expiry": func() error { local.Advance(time.Hour); return nil },
		} {
			if err := update(expire); err != nil {
				t.Fatal(err)
			}
			mustRefuse("before "+name, update(put))
			if err := makeRoom(); err != nil {
				t.Fatal(err)
			}
			if err := update(put); err != nil {
				t.Errorf("after %s: %v", name, err)
			}
		}
	}
}

// An entry deletes only a part of the rows that have expired.
func TestTable_Put_OverAnExpiredRowThatIsStillStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 5000
		tokens := quorate.NewTable[int, bool]("tokens")
		db := quoratetest.NewLocal(t, quorate.Define("test", tokens))
		mustUpdate(t, db, func(tx *quorate.Tx) {
			for key := range count {
				tokens.PutWithExpiry(tx, key, true, tx.Now().Add(time.Second))
			}
		})
		db.Advance(time.Second)
		mustUpdate(t, db, func(tx *quorate.Tx) {
			tokens.Put(tx, count-1, true)
			if _, found := tokens.Get(tx, count-1); !found {
				t.Error("the new row has kept the old expiry")
			}
		})
	})
}
