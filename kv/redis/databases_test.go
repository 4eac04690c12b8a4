package redis_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/values"
)

// The audit of a new leader keeps the collections of all databases, also of the same key, and their end frees them.
func TestDatabases_Garbage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGarbageRun(t, 0)
		g.do("FILL RPUSH a 150 1", "COPY a a DB 2", "MOVE a 1", "SELECT 15", "FILL RPUSH a 150 1")
		g.restartLeader()
		time.Sleep(time.Second)
		for _, database := range []int{1, 2, 15} {
			got, err := quorate.Do(t.Context(), g.cluster, redis.Eval{Script: elementsScript, Keys: []string{"a"}}, kv.InDatabase(database))
			if err != nil || got.Int() != 150 {
				t.Fatalf("database %d has %v elements: %v", database, got, err)
			}
		}
		g.do("SELECT 1", "SET a 1", "SELECT 2", "PEXPIRE a 20", "SELECT 15", "FLUSHDB")
		g.check()
	})
}

func TestDatabases_TxnAndWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGarbageRun(t, 0)
		g.do("SET zero 0")
		txn := kv.Txn{If: []kv.Condition{{Query: kv.Get{Key: "zero"}, Fails: quorate.CodeNotFound}}, Then: []any{kv.Put{Key: "three", Value: values.Int(3)}}}
		if result, err := txn.Do(t.Context(), g.cluster.Follower(), kv.InDatabase(3)); err != nil || !result.Held {
			t.Fatal(result, err)
		}
		for database, want := range map[int]kv.Key{0: "zero", 3: "three"} {
			for changes, err := range kv.WatchDatabase(t.Context(), g.cluster, database, 0) {
				if err != nil || len(changes.Rows) != 1 || changes.Rows[0].Key != want {
					t.Errorf("database %d: %+v, %v", database, changes, err)
				}
				break
			}
		}
		for _, database := range []int{-1, kv.Databases} {
			if _, err := quorate.Ask(t.Context(), g.cluster, kv.Get{Key: "zero"}, kv.InDatabase(database)); quorate.CodeOf(err) != quorate.CodeUnknownOperation {
				t.Errorf("database %d: %v", database, err)
			}
		}
	})
}
