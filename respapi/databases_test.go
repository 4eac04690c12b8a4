//go:build long || race

package respapi_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/respapi"
)

// mustTalk sends lines such as "GET a -> $1 1". A reply must begin as given.
func (c *talker) mustTalk(lines ...string) {
	c.t.Helper()
	for _, line := range lines {
		command, want, _ := strings.Cut(line, " -> ")
		if got := c.do(command); !strings.HasPrefix(got, want) || want == "" && got[0] == '-' {
			c.t.Fatalf("%s: got %.200s, want %s", command, got, want)
		}
	}
}

func TestDatabases_AreSeparate(t *testing.T) {
	onLocal(t, func(r *rig, zero *talker) {
		one, longest := r.dial("one"), strings.Repeat("k", kv.KeyBytesMax)
		zero.mustTalk("SET a 0", "ONCE id INCR n -> :1", "WATCH a", "CONFIG GET databases -> *2 $9 databases $2 16")
		one.mustTalk("SELECT 15", "GET a -> _", "PUT a 15", "STALE 1000 GET a -> $2 15", "ONCE id INCR n -> -IDREUSED", "SET "+longest+" 1", "DBSIZE -> :2")
		zero.mustTalk("MULTI", "GET a", "SELECT 15", "GET a", "SELECT 0", "EXEC -> *4 $1 0 +OK $2 15 +OK")
		one.mustTalk("WATCH a", "SELECT 0", "SET a 0", "MULTI", "EXEC -> *0", "SELECT 15", "WATCH a", "SET a 15", "SELECT 0", "MULTI", "EXEC -> _", "SELECT 15")
		if info := one.do("CLIENT INFO") + one.do("INFO keyspace"); !strings.Contains(info, " db=15 ") || !strings.Contains(info, "db15:keys=2,") {
			t.Error(info)
		}
		one.mustTalk("FLUSHDB", "KEYS * -> *0", "SET b 1", "SELECT 16 -> -ERR", "GET b -> -ERR", "WATCH b -> -ERR", "RESET", "KEYS * -> *2 $1 a $1 n")
		one.mustTalk("SELECT 3", "FLUSHALL", "SELECT 15", "DBSIZE -> :0", "SELECT 0", "DBSIZE -> :0")
	})
}

func TestDatabases_BlockedClientsAndEvents(t *testing.T) {
	onLocal(t, func(r *rig, writer *talker) {
		blocked, listener, cache := r.dial("blocked"), r.dial("listener"), r.tracking("cache", "")
		writer.mustTalk("CONFIG SET notify-keyspace-events El")
		listener.mustTalk("SUBSCRIBE __keyevent@2__:set")
		cache.mustTalk("SELECT 2", "LLEN seen")
		blocked.mustTalk("SELECT 2")
		blocked.send("BLPOP q 0")
		synctest.Wait()
		writer.mustTalk("RPUSH q zero", "SELECT 2", "RPUSH seen x", "RPUSH q two")
		blocked.mustRead("*2 $1 q $3 two")
		listener.mustRead("*3 $7 message $18 __keyevent@2__:set $4 seen")
		cache.mustRead(invalidate("seen"))
	})
}

func TestDatabases_Rights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, network: memnet.New()}
		listener, err := r.network.Listen("server:7301")
		if err != nil {
			t.Fatal(err)
		}
		node := quoratetest.NewCluster(t, redis.Service, 1).Leader().Node()
		testkit.Serve(t, respapi.New(respapi.Config{Executor: node, Table: redis.Table()}), listener)
		admin, ann, bob := r.dial("admin"), r.dial("ann"), r.dial("bob")
		admin.mustTalk("ACL SETUSER ann on >pw ~a* &* +@all", "ACL SETUSER bob on >pw ~table(kv.1) +@all", "SET a 0", "SELECT 1", "SET a 1")
		ann.mustTalk("AUTH ann pw", "COPY a ab DB 1 -> -NOPERM", "MOVE a 1 -> -NOPERM", "SELECT 1", "GET a -> -NOPERM", "KEYS * -> -NOPERM", "FLUSHDB -> -NOPERM")
		ann.mustTalk("FLUSHALL", "MULTI", "FLUSHALL", "EXEC -> *1 +OK", "HELLO 3", "CLIENT TRACKING ON BCAST", "SUBSCRIBE __keyevent@1__:set")
		bob.mustTalk("AUTH bob pw", "GET a -> -NOPERM", "SELECT 1", "GET a -> $1 1", "MOVE a 0 -> -NOPERM")
		admin.mustTalk("CONFIG SET notify-keyspace-events EA", "SET ahidden 1", "SELECT 0", "SET ashown 1")
		ann.mustRead(invalidate("ashown"))
		bob.mustTalk("FLUSHALL", "DBSIZE -> :0")
		admin.mustTalk("KEYS * -> *1 $6 ashown")
	})
}

func TestEmptyKey_DoesNotExist(t *testing.T) {
	onLocal(t, func(_ *rig, c *talker) {
		c.mustTalk("SET a 1", `MGET "" a "" -> *3 _ $1 1 _`, `WATCH ""`, "MULTI", `GET ""`, `DEL "" a`, `TTL ""`, "EXEC -> *3 _ :1 :-2", `ONCE id DEL "" -> :0`)
		for _, write := range []string{`SET "" 1`, `RPUSH "" 1`, `XADD "" * a 1`, `INCR ""`, `SMOVE s "" x`, `SUNIONSTORE "" s`} {
			c.mustTalk("SADD s x", write+" -> -ERR the key is empty", "KEYS * -> *1 $1 s")
		}
	})
}
