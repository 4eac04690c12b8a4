package node_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/values"
)

// Other programs leave every node half of its reserve, which is less than the log usually takes.
func TestSpace_UpkeepContinues(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := &spaceCluster{cluster: newCluster(t, 3)}
		c.service = quorate.Define("locks", kv.Service, lease.Service)
		for i := range c.nodes {
			c.disks[i] = newSizedDisk()
			c.start(i)
		}
		defer c.close()
		c.ready()
		ctx, follower := t.Context(), c.nodes[c.follower()]
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		var holds []*lease.Hold
		for i := range 30 {
			session, err := lease.Keep(ctx, c.nodes[i%3], 3*time.Second)
			must(session, err)
			defer session.Close(ctx)
			hold, err := session.Lock(ctx, fmt.Sprint(i))
			must(hold, err)
			holds = append(holds, hold)
		}
		open := func(ttl time.Duration, lock string) lease.ID {
			id, err := quorate.Do(ctx, follower, lease.Open{TTL: ttl})
			must(id, err)
			must(quorate.Do(ctx, follower, lease.Acquire{Name: lock, Session: id}))
			return id
		}
		open(20*time.Second, "dead")
		waiter, next := open(lease.TTLMax, "dead"), open(lease.TTLMax, "0")
		c.grow(0, mib/2)
		for i := range c.nodes {
			c.disk(i).leave(5 * mib)
		}
		time.Sleep(10 * time.Second)

		flooded := 0
		for ; flooded < 10_000; flooded++ {
			release := lease.Release{Name: strings.Repeat("x", lease.NameBytesMax), Session: waiter, Claim: uint64(flooded), Final: true}
			if _, err := quorate.Do(quorate.WithCaller(ctx, "flood"), follower, release); err != nil {
				break
			}
		}
		if flooded*lease.NameBytesMax > mib/2 {
			t.Errorf("%d final releases have written a row", flooded)
		}
		for range testkit.Size(2, 30, 1000) {
			c.mustRefuse(0, "all disks") // immediately, although renewals keep deleting rows
			time.Sleep(10 * time.Second)
		}
		for i, hold := range holds {
			if err := context.Cause(hold.Context()); err != nil {
				t.Fatalf("lock %d is lost: %v", i, err)
			}
		}
		must(nil, holds[0].Release(ctx))
		must(quorate.Ask(ctx, follower, lease.Await{Name: "0", Session: next}))
		must(quorate.Ask(ctx, follower, lease.Await{Name: "dead", Session: waiter}))
		must(quorate.Do(ctx, follower, lease.Close{Session: waiter}))
		for i := range c.nodes {
			t.Logf("node %d has %d KiB free", i, c.disk(i).free()>>10)
			if err := c.nodes[i].Health(); err != nil {
				t.Errorf("node %d: %v", i, err)
			}
		}
	})
}

// A node that retried a call of the Go client would block the connection, and so the renewals behind that call.
func TestSpace_WhileReclaiming_TheClientRetries(t *testing.T) {
	inSpaceCluster(t, func(t *testing.T, c *spaceCluster, leader, follower, _ int) {
		c.grow(leader, bulkBytes)
		for i := range c.nodes {
			c.disk(i).leave(5 * mib)
		}
		time.Sleep(5 * time.Second)
		c.deleteAll(leader)
		for _, through := range []int{leader, follower} {
			call, err := kv.Service.Call(kv.Put{Key: "k", Value: values.Int(1)})
			if err != nil {
				t.Fatal(err)
			}
			frame := new(core.ReplyBudget)
			frame.Init(48*mib, 1, nil)
			bridge.Raw(&call).Budget = frame
			began := time.Now()
			reply := c.nodes[through].Execute(t.Context(), []quorate.Call{call})[0]
			if took := time.Since(began); quorate.CodeOf(reply.Err) != quorate.CodeUnavailable || took > 500*time.Millisecond {
				t.Errorf("node %d answers after %v: %v", through, took, reply.Err)
			}
		}
	})
}
