//go:build long || race

package respapi_test

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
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

// rig is a server of the built-in service on virtual time, whose reads and feed can be delayed.
type rig struct {
	quorate.Executor
	t       *testing.T
	network *memnet.Network
	// readDelay delays the reply to GET after it has read, and feedDelay each page of the feed.
	readDelay, feedDelay atomic.Int64
	// reset makes the feed lose its next page.
	reset atomic.Bool
	// feeds counts the feeds that run.
	feeds atomic.Int64
}

func (r *rig) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	replies := r.Executor.Execute(ctx, calls)
	if calls[0].Name == "GET" {
		time.Sleep(time.Duration(r.readDelay.Load()))
	}
	return replies
}

func newRig(t *testing.T, on quorate.Executor) *rig {
	r, table := &rig{Executor: on, t: t, network: memnet.New()}, redis.Table()
	feed := table.Changes
	table.Changes = func(ctx context.Context, on quorate.Executor, after uint64) iter.Seq2[respapi.Changes, error] {
		return func(yield func(respapi.Changes, error) bool) {
			r.feeds.Add(1)
			defer r.feeds.Add(-1)
			for changes, err := range feed(ctx, on, after) {
				if len(changes.Keys) > 0 {
					time.Sleep(time.Duration(r.feedDelay.Load()))
					changes.Reset = changes.Reset || r.reset.Swap(false)
				}
				if !yield(changes, err) {
					return
				}
			}
		}
	}
	listener, err := r.network.Listen("server:7301")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { time.Sleep(2 * time.Second) }) // until the server stops looking for messages
	testkit.Serve(t, respapi.New(respapi.Config{Executor: r, Table: table}), listener)
	return r
}

// onLocal runs a test with a server on one state, and a client that writes.
func onLocal(t *testing.T, test func(r *rig, writer *talker)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, quoratetest.NewLocal(t, redis.Service))
		test(r, r.dial("writer"))
	})
}

func (r *rig) dial(host string) *talker {
	c, err := r.network.Host(host).Dial(r.t.Context(), "server:7301")
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = c.Close() })
	return newTalker(r.t, c)
}

// tracking returns a client of RESP3 with a cache.
func (r *rig) tracking(host, options string) *talker {
	c := r.dial(host)
	c.do("HELLO 3")
	c.mustAnswer("CLIENT TRACKING ON "+options, "+OK")
	return c
}

// mustRead compares the next replies and messages.
func (c *talker) mustRead(want ...string) {
	c.t.Helper()
	for i := range want {
		if got := show(c.read()); got != want[i] {
			c.t.Fatalf("received %.200s, want %s as number %d of %q", got, want[i], i+1, want)
		}
	}
}

func invalidate(key string) string { return fmt.Sprintf(">2 $10 invalidate *1 $%d %s", len(key), key) }

const invalidateAll = ">2 $10 invalidate _"

// TestTracking_WriteWhileReadIsInFlight needs the invalidation after the old value, or the client keeps that.
func TestTracking_WriteWhileReadIsInFlight(t *testing.T) {
	for options, early := range map[string][]string{"": nil, "BCAST": {invalidate("ab")}, "BCAST PREFIX b PREFIX a": {invalidate("ab")}} {
		onLocal(t, func(r *rig, writer *talker) {
			writer.do("SET ab 1")
			c := r.tracking("c", options)
			r.readDelay.Store(int64(100 * time.Millisecond))
			c.send("GET ab")
			synctest.Wait()
			writer.do("SET ab 2")
			time.Sleep(200 * time.Millisecond)
			c.send("PING")
			c.mustRead(append(early, "$1 1", invalidate("ab"), "+PONG")...)
		})
	}
}

// TestTracking_NothingOvertakesARead lets a client learn of a write while a read of the old value is in flight.
func TestTracking_NothingOvertakesARead(t *testing.T) {
	onLocal(t, func(r *rig, writer *talker) {
		to := r.dial("c")
		c, redirecting := r.tracking("c", ""), r.tracking("c", "REDIRECT "+to.do("CLIENT ID")[1:])
		to.do("HELLO 3")
		c.do("SUBSCRIBE news")
		r.readDelay.Store(int64(time.Second))
		c.send("GET a")
		redirecting.send("GET a")
		synctest.Wait()
		writer.do("SET a 1")
		writer.do("PUBLISH news x")
		to.send("PING")
		to.mustRead(invalidate("a"), "+PONG")
		c.mustRead("_", invalidate("a"), ">3 $7 message $4 news $1 x")
	})
}

func TestTracking_ReadAndWriteTogether(t *testing.T) {
	onLocal(t, func(r *rig, _ *talker) {
		c := r.tracking("c", "")
		c.send("GET a", "SET a 1", "PING")
		c.mustRead("_", invalidate("a"), "+OK", "+PONG")
		c.send("MULTI", "GET a", "SET a 2", "PING", "EXEC", "PING")
		c.mustRead("+OK", "+QUEUED", "+QUEUED", "+QUEUED", "*3 $1 1 +OK +PONG", invalidate("a"), "+PONG")
		c.send(`EVAL "return redis.call('GETDEL', KEYS[1])" 1 a`, "PING")
		c.mustRead("$1 2", invalidate("a"), "+PONG")
		// The key exists only within the transaction.
		c.send("MULTI", "SET a 3", "GET a", "DEL a", "EXEC", "PING")
		c.mustRead("+OK", "+QUEUED", "+QUEUED", "+QUEUED", "*3 +OK $1 3 :1", invalidate("a"), "+PONG")
	})
}

// TestTracking_RepliesFollowInvalidations delays the feed. A client must not learn of a write before its
// cache does.
func TestTracking_RepliesFollowInvalidations(t *testing.T) {
	onLocal(t, func(r *rig, writer *talker) {
		c := r.tracking("c", "")
		c.do("SUBSCRIBE news")
		r.feedDelay.Store(int64(100 * time.Millisecond))
		for _, tt := range []struct{ other, own, reply string }{
			{"", "SET a 1", "+OK"},
			{"", "MULTI|SET a 1|EXEC", "*1 +OK"},
			{"SET a 1", "PING", "+PONG"},
			{"SET a 1", "GET b", "_"},
			{"SET a 1", "DBSIZE", ":1"},
			{"SET a 1|RPUSH list x", "BLPOP list 1", "*2 $4 list $1 x"},
			{"SET a 1|PUBLISH news x", "", ">3 $7 message $4 news $1 x"},
			{"", "FLUSHALL", "+OK"},
		} {
			c.do("GET a")
			for line := range strings.FieldsFuncSeq(tt.other, func(r rune) bool { return r == '|' }) {
				writer.do(line)
			}
			if lines := strings.Split(tt.own, "|"); tt.own != "" {
				c.send(lines...)
				c.mustRead([]string{"+OK", "+QUEUED"}[:len(lines)-1]...)
			}
			c.mustRead(invalidate("a"), tt.reply)
		}
	})
}

func TestTracking_FeedIsBehind(t *testing.T) {
	onLocal(t, func(r *rig, writer *talker) {
		c := r.tracking("c", "")
		c.do("GET a")
		r.feedDelay.Store(int64(3 * time.Second))
		writer.do("SET a 1")
		c.send("GET b")
		c.mustRead(invalidateAll, "_")
	})
}

func TestTracking_FeedLosesChanges(t *testing.T) {
	onLocal(t, func(r *rig, writer *talker) {
		c, slow, listener := r.tracking("c", ""), r.tracking("c", ""), r.dial("c")
		c.do("GET b")
		listener.do("SUBSCRIBE __keyevent@0__:set")
		r.readDelay.Store(int64(10 * time.Millisecond))
		slow.send("GET a")
		synctest.Wait()
		r.reset.Store(true)
		writer.do("SET a 1")
		c.mustRead(invalidateAll)
		slow.mustRead("_", invalidate("a"))
		listener.mustEnd()
		c.do("GET a")
		writer.do("SET a 2")
		c.mustRead(invalidate("a"))
	})
}

// TestTracking_NodeIsCutOff must not leave a cache valid, not even while a command waits for the majority.
func TestTracking_NodeIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := quoratetest.NewCluster(t, redis.Service, 3)
		follower := cluster.Follower()
		r, writer := newRig(t, follower.Node()), newRig(t, cluster.Leader().Node()).dial("writer")
		idle, busy := r.tracking("c", ""), r.tracking("c", "")
		idle.do("GET a")
		busy.do("GET a")
		time.Sleep(5500 * time.Millisecond)
		idle.mustAnswer("PING", "+PONG")
		cluster.Cut(follower)
		began := time.Now()
		writer.mustAnswer("SET a 1", "+OK")
		busy.send("GET b")
		idle.mustRead(invalidateAll)
		busy.mustRead(invalidateAll)
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("the caches were dropped after %v", took)
		}
		idle.mustAnswer("STALE 60000 GET a", "_")
		idle.send("PING")
		idle.mustRead(invalidateAll, "+PONG")
		cluster.Heal()
		cluster.WaitConverged()
		idle.mustAnswer("GET a", "$1 1")
		writer.do("SET a 2")
		idle.mustRead(invalidate("a"))
	})
}

// TestTracking_WriteThroughAFollower must not wait until the leader has a reason to tell of the commit.
func TestTracking_WriteThroughAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRig(t, quoratetest.NewCluster(t, redis.Service, 3).Follower().Node()).tracking("c", "")
		began := time.Now()
		for range 10 {
			c.do("GET a")
			c.send("SET a 1")
			c.mustRead(invalidate("a"), "+OK")
		}
		if took := time.Since(began); took > 20*time.Millisecond {
			t.Errorf("ten reads and writes took %v, with 0.1 ms for each message", took)
		}
	})
}

func TestTracking_EveryKindOfWrite(t *testing.T) {
	onLocal(t, func(r *rig, writer *talker) {
		c := r.tracking("c", "")
		writer.do("RPUSH a" + strings.Repeat(" element", 1000))
		for _, write := range []string{"LSET a 500 other", "EXPIRE a 100", "PERSIST a", "FLUSHALL", "SET a 1 EX 1", "RENAME a b", "COPY b a", ""} {
			c.do("EXISTS a")
			if write == "" {
				r.Executor.(*quoratetest.Local).Advance(time.Minute)
			} else {
				writer.do(write)
			}
			c.mustRead(invalidate("a"))
		}
	})
}

func TestTracking_NoLoop(t *testing.T) {
	onLocal(t, func(r *rig, writer *talker) {
		c := r.tracking("c", "NOLOOP")
		c.do("GET a")
		c.mustAnswer("SET a 1", "+OK")
		c.mustAnswer("PING", "+PONG")
		writer.do("SET a 2") // the client may have cached the 1
		c.mustRead(invalidate("a"))

		// One page has its own write and that of another client.
		c.do("GET a")
		r.feedDelay.Store(int64(100 * time.Millisecond))
		writer.do("SET other 1")
		synctest.Wait()
		writer.do("SET a 3")
		c.send("SET b 1")
		c.mustRead(invalidate("a"), "+OK")
	})
}

func TestTracking_Redirect(t *testing.T) {
	onLocal(t, func(r *rig, writer *talker) {
		to := r.dial("c")
		id := to.do("CLIENT ID")[1:]
		to.do("SUBSCRIBE __redis__:invalidate")
		c := r.tracking("c", "REDIRECT "+id)
		c.do("MGET a b")
		r.feedDelay.Store(int64(100 * time.Millisecond))
		writer.do("SET a 1")
		to.send("PING")
		to.mustRead("*3 $7 message $20 __redis__:invalidate *1 $1 a", "*2 $4 pong $0")
		if line := c.do("CLIENT INFO"); !strings.Contains(line, " flags=t ") || !strings.Contains(line, " redir="+id+" ") {
			t.Errorf("CLIENT INFO: %s", line)
		}
		_ = to.Close()
		synctest.Wait()
		writer.do("SET b 1")
		c.mustRead(">2 $21 tracking-redir-broken :" + id)
		c.mustAnswer("CLIENT TRACKINGINFO", "%3 $5 flags ~2 $2 on $15 broken_redirect $8 redirect :"+id+" $8 prefixes *0")
	})
}

// After RESET a subscriber of RESP2 may call every command again.
func TestReset_EndsSubscriptions(t *testing.T) {
	onLocal(t, func(r *rig, writer *talker) {
		c := r.dial("c")
		c.do("SUBSCRIBE news")
		c.mustAnswer("RESET", "+RESET")
		writer.mustAnswer("PUBLISH news x", ":0")
		c.mustAnswer("GET a", "_")
	})
}

// onLittleMemory is onLocal with 1 MiB for tracked keys, and 4 MiB for calls, replies and queues.
func onLittleMemory(t *testing.T, test func(r *rig, writer *talker)) {
	synctest.Test(t, func(t *testing.T) {
		var r *rig
		local := quoratetest.NewLocal(t, redis.Service)
		testkit.WithMemoryLimit(16<<20, func() { r = newRig(t, local) })
		test(r, r.dial("writer"))
	})
}

// longKeys returns a hundred keys of 1,000 bytes.
func longKeys(group int) (keys []string) {
	for i := range 100 {
		keys = append(keys, fmt.Sprintf("%0500d%0500d", group, i))
	}
	return keys
}

// TestTracking_OverItsShare drops the largest cache of the address that has its share, and no other.
func TestTracking_OverItsShare(t *testing.T) {
	onLittleMemory(t, func(r *rig, writer *talker) {
		large, small, other := r.tracking("one", ""), r.tracking("one", ""), r.tracking("other", "")
		other.do("GET a")
		for i, c := range []*talker{large, large, large, large, large, large, small, other} {
			c.call("EXISTS", longKeys(i)...)
			c.mustRead(":0")
		}
		large.mustRead(invalidateAll)
		small.mustAnswer("PING", "+PONG")
		if info := writer.do("INFO stats"); !strings.Contains(info, "tracking_total_keys:201 ") {
			t.Errorf("INFO: %s", info)
		}
		writer.do("SET a 1")
		other.mustRead(invalidate("a"))
	})
}

func TestFeed_ClientsThatDoNotRead(t *testing.T) {
	onLittleMemory(t, func(r *rig, writer *talker) {
		const groups = 45
		writer.do("CONFIG SET notify-keyspace-events KA")
		cache, listener := r.tracking("one", "BCAST"), r.dial("other")
		listener.do("PSUBSCRIBE __keyspace@0__:*")
		for i := range groups {
			writer.call("MSET", strings.Fields(strings.Join(longKeys(i), " v ")+" v")...)
			writer.mustRead("+OK")
			time.Sleep(10 * time.Millisecond)
		}
		cache.send("PING")
		dropped := false
		for message := ""; message != "+PONG"; message = show(cache.read()) {
			dropped = dropped || message == invalidateAll
		}
		if !dropped {
			t.Error("all invalidations were kept for a client that did not read")
		}
		for range 100 * groups {
			if _, err := listener.replies.Read(); err != nil {
				return
			}
		}
		t.Error("all messages were kept for a subscriber that did not read")
	})
}

func TestFeed_RunsOnlyWhileNeeded(t *testing.T) {
	onLocal(t, func(r *rig, c *talker) {
		other := r.dial("other")
		other.do("HELLO 3")
		for _, step := range []struct {
			c     *talker
			line  string
			feeds int64
		}{
			{other, "SUBSCRIBE news", 0}, {other, "PSUBSCRIBE news:*", 0}, {c, "GET a", 0},
			{c, "CLIENT TRACKING ON", 1}, {other, "PSUBSCRIBE __key*", 1}, {c, "RESET", 1}, {other, "PUNSUBSCRIBE __key*", 0},
			{c, "CLIENT TRACKING ON BCAST", 1}, {c, "QUIT", 0},
		} {
			step.c.do(step.line)
			if synctest.Wait(); r.feeds.Load() != step.feeds {
				t.Fatalf("after %s there are %d feeds, want %d", step.line, r.feeds.Load(), step.feeds)
			}
		}
		if info := other.do("INFO"); !strings.Contains(info, "tracking_clients:0 ") || !strings.Contains(info, "tracking_total_prefixes:0 ") {
			t.Errorf("INFO: %s", info)
		}
	})
}

// TestNotifications_Classes has the events that Redis names after their commands.
func TestNotifications_Classes(t *testing.T) {
	onLocal(t, func(r *rig, writer *talker) {
		c := r.dial("c")
		c.do("PSUBSCRIBE __keyspace@0__:?")
		event := func(key, name string) string {
			return fmt.Sprintf("*4 $8 pmessage $16 __keyspace@0__:? $16 __keyspace@0__:%s $%d %s", key, len(name), name)
		}
		writer.do("SET a 1") // none is selected
		synctest.Wait()
		writer.mustAnswer("CONFIG SET notify-keyspace-events Khg", "+OK")
		for _, write := range []string{"INCR a", "RPUSH l x", "HSET h a 1", "RPUSH c" + strings.Repeat(" element", 200), "HSET b f " + strings.Repeat("v", 9000) + " g 1", "HDEL h a"} {
			writer.do(write)
		}
		c.mustRead(event("h", "set"), event("b", "set"), event("h", "del"))
	})
}
