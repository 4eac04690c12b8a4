package redis_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/quoratetest"
)

// A service may use the names of databases and of stream commands for its own tables and operations.

var ownTable = quorate.NewTable[string, string]("kv.1")

type storeOwn struct{ Key, Value string }

func (s storeOwn) Apply(tx *quorate.Tx) (string, error) {
	ownTable.Put(tx, s.Key, s.Value)
	return "own " + s.Value, nil
}

func TestOwnNames_Table(t *testing.T) {
	store, watch := quorate.Write[storeOwn]("STORE", ""), quorate.Watch(ownTable, "OWN", "")
	for name, parts := range map[string][]quorate.Part{
		"alone":     {ownTable, store, watch},
		"before kv": {ownTable, store, watch, redis.Service},
		"after kv":  {redis.Service, ownTable, store, watch},
		"nested":    {quorate.Define("inner", redis.Service, ownTable, store, watch), kv.Service},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				on := quoratetest.NewCluster(t, quorate.Define("own", parts...), 1)
				c := dial(t, on)
				c.must("STORE a 1", "own 1")
				c.must("SELECT 1", "-ERR DB index is out of range")
				c.must("SELECT 0", "OK")
				if _, err := quorate.Do(t.Context(), on, storeOwn{"a", "2"}, kv.InDatabase(1)); quorate.CodeOf(err) != quorate.CodeUnknownOperation {
					t.Errorf("a call in database 1: %v", err)
				}
				if name != "alone" {
					c.must("RPUSH a"+strings.Repeat(" x", 100), ":100")
					c.must("STORE b 1", "own 1") // the collector looks at this row
					c.must("MOVE a 1", "only database 0")
					c.must(`EVAL "return redis.call('SELECT', 2)" 0`, "only database 0")
					c.must("FLUSHALL", "OK")
					c.must(`EVAL "return redis.call('FLUSHALL')" 0`, "OK")
				}
				for changes, err := range ownTable.Watch(t.Context(), on, 0) {
					if err != nil || len(changes.Rows) == 0 || *changes.Rows[0].Row != "1" {
						t.Errorf("the table has %+v: %v", changes, err)
					}
					break
				}
			})
		})
	}
}

func TestOwnNames_RenamedTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		renamed := quorate.NewTable[string, string]("renamed")
		on := quoratetest.NewCluster(t, quorate.Define("own", redis.Service, ownTable, quorate.Write[storeOwn]("STORE", "")), 1)
		if _, err := quorate.Do(t.Context(), on, storeOwn{"a", "1"}); err != nil {
			t.Fatal(err)
		}
		on.Upgrade(on.Leader(), quorate.Define("own", redis.Service, renamed, quorate.Rename(ownTable, renamed)))
		on.WaitMigrated()
		err := on.View(t.Context(), func(view *quorate.View) error {
			if row, _ := renamed.Get(view, "a"); row != "1" {
				t.Errorf("the row is %q", row)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}

func TestOwnNames_Operations(t *testing.T) {
	for _, name := range []string{"MOVE", "XADD"} {
		synctest.Test(t, func(t *testing.T) {
			on := quoratetest.NewCluster(t, quorate.Define("own", redis.Service, ownTable, quorate.Write[storeOwn](name, "")), 1)
			c := dial(t, on.Leader().Node())
			c.must(name+" a 1", "own 1")
			c.must("ACL SETUSER ann on >secret ~* +@all -"+name, "OK")
			c.must("AUTH ann secret", "OK")
			c.must(name+" a 1", "-NOPERM")
			c.must("RENAME a b", "no such key")
		})
	}
}
