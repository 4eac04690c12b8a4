//go:build long || race

package respapi_test

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/respapi"
)

var blockingCommands = []string{
	"BLPOP l 0", "BRPOP l 60", "BLMOVE l to LEFT LEFT 0", "BRPOPLPUSH l to 60", "BLMPOP 0 1 l LEFT",
	"BZPOPMIN z 0", "BZPOPMAX z 60", "BZMPOP 0 1 z MIN",
}

// serveOn serves an executor on virtual time. The rig only dials.
func serveOn(t *testing.T, on quorate.Executor, table respapi.Table) *rig {
	r := &rig{t: t, network: memnet.New()}
	listener, err := r.network.Listen("server:7301")
	if err != nil {
		t.Fatal(err)
	}
	testkit.Serve(t, respapi.New(respapi.Config{Executor: on, Table: table}), listener)
	return r
}

// blockAll returns a client for each blocking command, which it sends after another one.
func (r *rig) blockAll(first string) (workers []*talker) {
	for _, line := range blockingCommands {
		c := r.dial("worker")
		c.do(first)
		c.send(line)
		workers = append(workers, c)
	}
	time.Sleep(time.Second)
	return workers
}

func mustFail(t *testing.T, workers []*talker, prefix string) {
	t.Helper()
	for i, c := range workers {
		if got := show(c.read()); !strings.HasPrefix(got, prefix) {
			t.Errorf("%s: answered %s, want %s", blockingCommands[i], got, prefix)
		}
	}
}

func TestWaiting_OnACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := quoratetest.NewCluster(t, redis.Service, 3)
		follower := cluster.Follower()
		r := serveOn(t, follower.Node(), redis.Table())
		admin := r.dial("admin")

		// Workers that have gone take nothing.
		for _, c := range r.blockAll("PING") {
			c.send("PING")
			_ = c.Close()
		}
		time.Sleep(time.Second)
		admin.mustAnswerAll("RPUSH l 1; ZADD z 1 a", ":1", ":1")
		time.Sleep(time.Second)
		admin.mustAnswer("DEL l z", ":2")

		// What a deleted user waits for ends, although nothing arrives for it.
		admin.mustAnswer("ACL SETUSER ann on >secret +@all ~* &*", "+OK")
		workers, subscriber := r.blockAll("AUTH ann secret"), r.dial("ann")
		subscriber.do("AUTH ann secret")
		subscriber.do("SUBSCRIBE news")
		admin.mustAnswer("ACL DELUSER ann", ":1")
		began := time.Now()
		mustFail(t, workers, "-NOAUTH")
		subscriber.mustEnd()
		if took := time.Since(began); took > 2100*time.Millisecond {
			t.Errorf("the commands of a deleted user ended after %v", took)
		}

		// An election ends nothing.
		workers, subscriber = r.blockAll("PING"), r.dial("subscriber")
		subscriber.do("SUBSCRIBE news")
		caching := r.tracking("caching", "")
		leader := cluster.Leader()
		cluster.Kill(leader)
		time.Sleep(10 * time.Second)
		cluster.Start(leader)
		admin.mustHave("INFO clients", "blocked_clients:8", "tracking_clients:1")
		subscriber.mustAnswer("PING", "*2 $4 pong $0")

		cluster.Cut(follower)
		began = time.Now()
		mustFail(t, workers, "-TRYAGAIN this node cannot serve")
		subscriber.mustEnd()
		for _, err := caching.replies.Read(); err == nil; {
			_, err = caching.replies.Read() // invalidations
		}
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("waiting clients were kept for %v", took)
		}
		cluster.Heal()
	})
}

// A blocked client has started the poller long before the first subscriber arrives.
func TestWaiting_OldMessagesAreNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := redis.Table()
		var asked sync.Map
		messages := table.Messages
		table.Messages = func(after []byte) quorate.Call {
			asked.Store(string(after), true)
			return messages(after)
		}
		r := serveOn(t, quoratetest.NewLocal(t, redis.Service), table)
		c, subscriber := r.dial("c"), r.dial("subscriber")
		r.dial("worker").send("BLPOP l 0")
		synctest.Wait()
		c.do("PUBLISH news old")
		subscriber.do("SUBSCRIBE news")
		c.do("PUBLISH news new")
		subscriber.mustRead("*3 $7 message $4 news $3 new")
		asked.Range(func(position, _ any) bool {
			if position != "" && position.(string) < string(respapi.Position(1, 0)) {
				t.Errorf("messages were read from the position %x", position)
			}
			return true
		})
	})
}
