//go:build linux && soak

package check

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/quorate/quorate/internal/test/testkit"
)

// Each round increments three counters: under a mutex, as the elected leader, and in a transaction.
func TestConcurrency_LeaderKilled(t *testing.T) {
	c, ctx := startExample(t, 3), t.Context()
	victim := c.leader()
	var workers sync.WaitGroup
	var stop atomic.Bool
	var rounds atomic.Int64
	for i := range 6 {
		client := dial(t, c.endpoints[(victim+1+i%2)%3]) // a follower hides the failover, so no call may fail
		session, err := concurrency.NewSession(client)
		must(t, err)
		workers.Go(func() {
			mutex, election := concurrency.NewMutex(session, "mutex"), concurrency.NewElection(session, "election")
			for round := 0; round < 10 || !stop.Load(); round++ {
				_, err := concurrency.NewSTM(client, func(s concurrency.STM) error {
					s.Put("by STM", s.Get("by STM")+"x")
					return nil
				})
				err = errors.Join(err, mutex.Lock(ctx), lengthen(ctx, client, "by Mutex"), mutex.Unlock(ctx),
					election.Campaign(ctx, "x"), lengthen(ctx, client, "by Election"), election.Resign(ctx))
				if err != nil {
					t.Error(err)
					return
				}
				rounds.Add(1)
			}
		})
	}
	c.killLeader()
	stop.Store(true)
	workers.Wait()
	counters, err := dial(t, c.endpoints...).Get(ctx, "by ", clientv3.WithPrefix())
	must(t, err)
	for _, kv := range counters.Kvs[:3] {
		if int64(len(kv.Value)) != rounds.Load() {
			t.Errorf("%d of %d increments %s", len(kv.Value), rounds.Load(), kv.Key)
		}
	}
}

// lengthen appends a byte to a value. It is not atomic.
func lengthen(ctx context.Context, client *clientv3.Client, key string) error {
	old, err := client.Get(ctx, key)
	if err != nil {
		return err
	}
	text := "x"
	for _, kv := range old.Kvs {
		text += string(kv.Value)
	}
	_, err = client.Put(ctx, key, text)
	return err
}

// Three leaders are killed under load. A watch through each node must show each acknowledged write once, without a gap.
func TestFailover(t *testing.T) {
	c := startExample(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	client := dial(t, c.endpoints...)
	session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
	must(t, err)
	var watches []clientv3.WatchChan
	for _, endpoint := range c.endpoints {
		watches = append(watches, dial(t, endpoint).Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(2)))
	}
	var writers sync.WaitGroup
	var stop atomic.Bool
	var acknowledged sync.Map // the revision of each value
	for i := range 8 {
		writers.Go(func() {
			for n, key := 0, strconv.Itoa(i); !stop.Load() && ctx.Err() == nil; n++ {
				time.Sleep(10 * time.Millisecond)
				text := fmt.Sprint(i, "-", n)
				put, err := client.Put(ctx, key, text)
				if err != nil {
					continue
				}
				acknowledged.Store(text, put.Header.Revision)
				if got, err := client.Get(ctx, key); err == nil && (got.Count == 0 || got.Kvs[0].ModRevision < put.Header.Revision) {
					t.Errorf("a read after revision %d finds %v", put.Header.Revision, got.Kvs)
				}
			}
		})
	}
	for range 3 {
		time.Sleep(2 * time.Second)
		c.killLeader()
	}
	stop.Store(true)
	writers.Wait()
	last, err := client.Put(ctx, "end", "")
	must(t, err)
	for i, watch := range watches {
		seen := make(map[string]int64)
		for n, e := range eventsUpTo(t, watch, last.Header.Revision) {
			if e.Kv.ModRevision != int64(n+2) || seen[string(e.Kv.Value)] != 0 {
				t.Fatalf("node %d: event %d is doubled or out of order: %v", i, n, e)
			}
			seen[string(e.Kv.Value)] = e.Kv.ModRevision
		}
		for text, revision := range acknowledged.Range {
			if got := seen[text.(string)]; got != revision {
				t.Fatalf("node %d: %s was stored at %d, and seen at %d", i, text, revision, got)
			}
		}
	}
	if left, err := client.TimeToLive(ctx, session.Lease()); err != nil || left.TTL <= 0 || last.Header.Revision < 100 {
		t.Errorf("after %d revisions, the session has %v, %v", last.Header.Revision, left, err)
	}
}

// eventsUpTo reads a watch until it has an event of a revision.
func eventsUpTo(t testing.TB, watch clientv3.WatchChan, revision int64) (events []*clientv3.Event) {
	t.Helper()
	for len(events) == 0 || events[len(events)-1].Kv.ModRevision < revision {
		select {
		case response, open := <-watch:
			if !open || response.Err() != nil {
				t.Fatalf("the watch ends after %d events: %v", len(events), response.Err())
			}
			events = append(events, response.Events...)
		case <-time.After(testkit.Timeout):
			t.Fatalf("the watch is silent after %d events", len(events))
		}
	}
	return events
}

func TestRestore_RevisionNeverGoesBack(t *testing.T) {
	c, ctx := startExample(t, 1), testkit.Context(t)
	file := filepath.Join(t.TempDir(), "state.qbk")
	_, err := dial(t, c.endpoints...).Put(ctx, "key", "saved")
	must(t, err)
	tool{t: t, args: []string{c.nodes[0].Path}}.want("backup "+file+" --addr "+c.resp[0], "revision")
	for range 2 {
		lost, err := dial(t, c.endpoints...).Put(ctx, "key", "lost")
		must(t, err)
		c = startExample(t, 3, "--restore", file)
		client := dial(t, c.endpoints...)
		got, err := client.Get(ctx, "key")
		if err != nil || got.Header.Revision <= lost.Header.Revision || string(got.Kvs[0].Value) != "saved" {
			t.Fatalf("after revision %d, the restored cluster answers %v, %v", lost.Header.Revision, got, err)
		}
		if resumed := <-client.Watch(ctx, "key", clientv3.WithRev(lost.Header.Revision+1)); resumed.Err() != rpctypes.ErrCompacted {
			t.Errorf("a watcher that has seen the lost write gets %v", resumed)
		}
	}
}

func TestWithoutAMajority(t *testing.T) {
	c, ctx := startExample(t, 3), testkit.Context(t)
	client := dial(t, c.endpoints[0])
	open := client.Watch(clientv3.WithRequireLeader(ctx), "key")
	c.nodes[1].MustKill()
	c.nodes[2].MustKill()
	for _, watch := range []clientv3.WatchChan{open, dial(t, c.endpoints[0]).Watch(clientv3.WithRequireLeader(ctx), "key")} {
		if response := <-watch; response.Err() != rpctypes.ErrNoLeader {
			t.Errorf("a watch that requires a leader gets %v", response.Err())
		}
	}
	_, err := client.Txn(ctx).Then(clientv3.OpGet("key", clientv3.WithSerializable())).Commit()
	must(t, err)
}

// Lease 0 does not exist, and the others have their id as their TTL.
func TestKeepAlive_ManyLeasesOnOneStream(t *testing.T) {
	ctx, leases := testkit.Context(t), pb.NewLeaseClient(dial(t, startExample(t, 3).endpoints...).ActiveConnection())
	ids := []int64{1000, 0, 2000}
	for _, id := range []int64{1000, 2000} {
		_, err := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: id})
		must(t, err)
	}
	stream, err := leases.LeaseKeepAlive(ctx)
	must(t, err)
	ids = slices.Repeat(ids, 500)
	for _, id := range ids {
		must(t, stream.Send(&pb.LeaseKeepAliveRequest{ID: id}))
	}
	for _, id := range ids {
		if reply, err := stream.Recv(); err != nil || reply.ID != id || reply.TTL != id {
			t.Fatalf("lease %d gets %v, %v", id, reply, err)
		}
	}
}

// The deletion is larger than the recent events of a node.
func TestLargeValues(t *testing.T) {
	c, ctx := startExample(t, 3), testkit.Context(t)
	client := dial(t, c.endpoints[(c.leader()+1)%3])
	watch := client.Watch(ctx, "large/", clientv3.WithPrefix(), clientv3.WithRev(1), clientv3.WithPrevKV(), clientv3.WithFragment())
	text := randomText(1_500_000)
	for i := range 7 {
		_, err := client.Put(ctx, fmt.Sprint("large/", i), text)
		must(t, err)
	}
	stream, err := client.GetStream(ctx, "large/", clientv3.WithPrefix())
	must(t, err)
	if all, err := clientv3.GetStreamToGetResponse(stream); err != nil || len(all.Kvs) != 7 || all.Count != 7 {
		t.Errorf("the stream lacks keys: %v", err)
	}
	deleted, err := client.Delete(ctx, "large/", clientv3.WithPrefix())
	must(t, err)
	for i, e := range slices.Clip(eventsUpTo(t, watch, deleted.Header.Revision))[:14] {
		if string(e.Kv.Value)+string(e.PrevKv.GetValue()) != text {
			t.Errorf("event %d lacks the value", i)
		}
	}
	if _, err := client.Put(ctx, "over", text+text); err != rpctypes.ErrRequestTooLarge {
		t.Errorf("a value over the limit gets %v", err)
	}
}

func TestLargeLease(t *testing.T) {
	c, ctx := startExample(t, 3), t.Context()
	client := dial(t, c.endpoints...)
	granted, err := client.Grant(ctx, 3600)
	must(t, err)
	fill(t, client, "/registry/events/namespace/pod.", 80_000, 16, clientv3.WithLease(granted.ID))
	_, err = client.Revoke(ctx, granted.ID)
	must(t, err)
	if left, err := client.Get(ctx, "/", clientv3.WithPrefix(), clientv3.WithCountOnly()); err != nil || left.Count != 0 {
		t.Errorf("after the revocation: %v, %v", left, err)
	}
}

func randomText(size int) string {
	text := make([]byte, size)
	cryptorand.Read(text)
	return string(text)
}

// fill stores a multiple of 100 keys.
func fill(t testing.TB, client *clientv3.Client, prefix string, keys, size int, options ...clientv3.OpOption) {
	for first := 0; first < keys; first += 100 {
		var puts []clientv3.Op
		for i := range 100 {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("%s%05d", prefix, first+i), randomText(size), options...))
		}
		_, err := client.Txn(t.Context()).Then(puts...).Commit()
		must(t, err)
	}
}
