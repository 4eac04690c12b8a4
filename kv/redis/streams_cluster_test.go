package redis_test

import (
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/quoratetest"
)

// A new leader continues the ids, also of a stream that is empty and ahead of the clock. A blocked reader
// on another node misses no entry.
func TestStreams_Failover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := quoratetest.NewCluster(t, redis.Service, 3)
		follower := cluster.Follower().Node()
		writer, reader := dial(t, follower), dial(t, follower)
		ahead := time.Now().Add(time.Hour).UnixMilli()
		writer.must("SELECT 7", "OK")
		writer.must(fmt.Sprintf("XADD s MAXLEN 0 %d-5 n 1", ahead), "-5")
		reader.must("SELECT 7", "OK")
		_, _ = io.WriteString(reader.conn, "XREAD BLOCK 60000 STREAMS s $\r\n")
		time.Sleep(time.Second)
		cluster.Kill(cluster.Leader())
		cluster.Leader()
		writer.must("XADD s * n 2", fmt.Sprintf(`"%d-6"`, ahead))
		reader.mustReceive(fmt.Sprintf("s %d-6 n 2", ahead))
	})
}

// Each kind of listener hears of the stream in its own database, and not of the one with that name in another.
func TestStreams_ListenersOfADatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := quoratetest.NewCluster(t, redis.Service, 3)
		follower := cluster.Follower().Node()
		writer, reader, subscriber, cache := dial(t, cluster.Leader().Node()), dial(t, follower), dial(t, follower), dial(t, follower)
		writer.must("CONFIG SET notify-keyspace-events Ktgx", "OK")
		subscriber.must("PSUBSCRIBE __keyspace@12__:*", "psubscribe")
		reader.must("SELECT 12", "OK")
		_, _ = io.WriteString(reader.conn, "XREAD BLOCK 60000 STREAMS s $\r\n")
		time.Sleep(time.Second)
		notified := func(event string) {
			t.Helper()
			subscriber.mustReceive("pmessage __keyspace@12__:* __keyspace@12__:s " + event)
		}

		writer.must("XADD s 1 in 0", "1-0")
		writer.must("SELECT 1", "OK")
		writer.must("XADD s 2 in 1", "2-0")
		time.Sleep(time.Second)
		writer.must("SELECT 12", "OK")
		writer.must("SET text 1", "OK") // its class is not selected
		writer.must("XADD s 3 in 12", "3-0")
		reader.mustReceive("s 3-0 in 12")
		notified("set")

		cache.must("HELLO 3", "proto")
		cache.must("CLIENT TRACKING ON", "OK")
		cache.must("SELECT 12", "OK")
		for i, read := range []string{"XLEN s", "XRANGE s - +", "XREAD STREAMS s 0", "XREAD BLOCK 1 STREAMS s 0", "XINFO STREAM s"} {
			cache.must(read, "")
			writer.must(fmt.Sprintf("XADD s %d in 12", i+4), "-0")
			cache.mustReceive("invalidate s")
			notified("set")
		}

		writer.must("MOVE s 2", ":1")
		notified("del")
		writer.must("XADD s 9 in 12", "9-0")
		notified("set")
		writer.must("PEXPIRE s 1000", ":1")
		notified("set")
		notified("expired")
	})
}
