//go:build long || race

package respapi_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/respapi"
)

// popMany waits for more keys than a server polls.
const popMany = "BLPOP a b c d e f g h i j k l m n o p q 5"

func TestBlocked_WakingIgnoresIdleClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queries atomic.Int64
		table := redis.Table()
		watch := table.Watch
		table.Watch = func(key []byte) quorate.Call {
			if bytes.HasPrefix(key, []byte("idle")) {
				queries.Add(1)
			}
			return watch(key)
		}
		cluster := quoratetest.NewCluster(t, redis.Service, 3)
		t.Cleanup(func() { time.Sleep(2 * time.Second) }) // until the poller has ended
		r := serveOn(t, cluster.Follower().Node(), table)
		for i := range 50 {
			r.dial("idle").send(fmt.Sprintf("BLPOP idle%d 0", i))
		}
		time.Sleep(2 * time.Second)
		queries.Store(0)
		worker, writer := r.dial("worker"), r.dial("writer")
		for _, commands := range [][]string{
			{"BLPOP l 0", "RPUSH l a"},
			{"BLPOP other l 0", "RPUSH from a", "RENAME from l"},
			{"BZPOPMIN z 0", "ZADD z 1 a"},
			{"XREAD BLOCK 0 STREAMS s $", "XADD s * a b"},
			{"BLPOP l 0", "SELECT 1", "RPUSH l a", "MOVE l 0"},
		} {
			worker.send(commands[0])
			time.Sleep(700 * time.Millisecond)
			for _, line := range commands[1:] {
				writer.do(line)
			}
			written := time.Now()
			if reply := worker.read(); reply.IsNull() || reply.IsError() || time.Since(written) > 10*time.Millisecond {
				t.Errorf("%q: got %s after %v", commands, show(reply), time.Since(written))
			}
		}
		if queries.Load() > 0 {
			t.Errorf("the keys of idle clients were read %d times", queries.Load())
		}
	})
}

func TestBlocked_IsWokenAfterAGapInTheChanges(t *testing.T) {
	onLocal(t, func(r *rig, writer *talker) {
		worker := r.dial("worker")
		worker.send(popMany)
		time.Sleep(time.Second)
		r.reset.Store(true)
		writer.do("RPUSH l a")
		if worker.read().IsNull() || r.reset.Load() {
			r.t.Error("the client was not woken after a reset")
		}
		time.Sleep(3 * time.Second)
		if r.feeds.Load() != 0 {
			r.t.Error("the server follows the changes without a blocked client")
		}
	})
}

func TestBlocked_IsWokenWithoutChanges(t *testing.T) {
	missing, failing := redis.Table(), redis.Table()
	missing.Changes, missing.Events = nil, nil
	failing.Changes = func(context.Context, quorate.Executor, uint64) iter.Seq2[respapi.Changes, error] {
		return func(yield func(respapi.Changes, error) bool) { yield(respapi.Changes{}, errors.ErrUnsupported) }
	}
	for i, table := range []respapi.Table{missing, failing} {
		synctest.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(2 * time.Second) }) // until the poller has ended
			r := serveOn(t, quoratetest.NewLocal(t, redis.Service), table)
			worker := r.dial("worker")
			worker.send(popMany)
			time.Sleep(time.Second)
			r.dial("writer").do("RPUSH l a")
			if worker.read().IsNull() {
				t.Errorf("table %d: the client was not woken", i)
			}
		})
	}
}
