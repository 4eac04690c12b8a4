//go:build linux && soak

package check

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/internal/test/seeds"
)

// generator draws requests for a server at a revision. It avoids the duplicate keys that etcd overlooks: those in a deletion
// without an end, or in a second nested transaction.
type generator struct {
	*rand.Rand
	revision int64
}

func pick[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *generator) key() []byte {
	if g.oneIn(200) {
		return nil
	}
	return []byte(pick(g, "a", "a\x00", "a\x00b", "a\xff", "ab", "b", "b\x01", "c", "d", "\xff\xff"))
}

func (g *generator) end() []byte { return pick(g, nil, g.key(), []byte{0}) }

func (g *generator) text() []byte {
	return bytes.Repeat([]byte{pick[byte](g, '1', '2', '3')}, pick(g, 0, 1, 1, 1, 5000))
}

// past returns 0, or in one of n cases a revision that may be compacted or in the future.
func (g *generator) past(n int) int64 {
	if !g.oneIn(n) {
		return 0
	}
	return max(1, g.revision+2-g.Int64N(pick[int64](g, 10, 150)))
}

func (g *generator) get() *pb.RangeRequest {
	r := &pb.RangeRequest{
		Key: g.key(), RangeEnd: g.end(), Limit: pick[int64](g, 0, 0, 1, 3), Revision: g.past(3), KeysOnly: g.oneIn(6), CountOnly: g.oneIn(8),
		MinModRevision: g.past(8), MaxModRevision: g.past(8), MinCreateRevision: g.past(8), MaxCreateRevision: g.past(8),
	}
	if g.oneIn(3) {
		r.SortOrder = pick(g, pb.RangeRequest_ASCEND, pb.RangeRequest_DESCEND)
		r.SortTarget = pb.RangeRequest_SortTarget(g.IntN(6))
	}
	return r
}

func (g *generator) put() *pb.PutRequest {
	return &pb.PutRequest{Key: g.key(), Value: g.text(), Lease: pick[int64](g, 0, 0, 0, 0, 1, 2), PrevKv: g.oneIn(2), IgnoreValue: g.oneIn(15), IgnoreLease: g.oneIn(15)}
}

func (g *generator) compare() *pb.Compare {
	c := pick(g,
		&pb.Compare{Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: g.text()}},
		&pb.Compare{Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{Version: g.Int64N(3)}},
		&pb.Compare{Target: pb.Compare_LEASE, TargetUnion: &pb.Compare_Lease{Lease: g.Int64N(3)}},
		&pb.Compare{Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: g.past(1)}},
		&pb.Compare{Target: pb.Compare_CREATE, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: g.past(2)}})
	c.Key, c.RangeEnd, c.Result = g.key(), g.end(), pb.Compare_CompareResult(g.IntN(4))
	return c
}

func (g *generator) txn(depth int) *pb.TxnRequest {
	return &pb.TxnRequest{Compare: []*pb.Compare{g.compare(), g.compare()}[:g.IntN(3)], Success: g.branch(depth), Failure: g.branch(depth)}
}

func (g *generator) branch(depth int) (steps []*pb.RequestOp) {
	for range g.IntN(4) {
		step := new(pb.RequestOp)
		switch n := g.IntN(10); {
		case n < 4:
			step.Request = &pb.RequestOp_RequestPut{RequestPut: g.put()}
		case n < 5:
			step.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: g.key(), RangeEnd: pick(g, nil, g.key()), PrevKv: g.oneIn(2)}}
		case n < 7 && depth > 0:
			step.Request = &pb.RequestOp_RequestTxn{RequestTxn: g.txn(depth - 1)}
			depth = 0
		default:
			step.Request = &pb.RequestOp_RequestRange{RequestRange: g.get()}
		}
		steps = append(steps, step)
	}
	return steps
}

// response is any reply of etcd.
type response interface {
	proto.Message
	GetHeader() *pb.ResponseHeader
}

// call returns a method with a request and an empty reply.
func (g *generator) call() (string, proto.Message, response) {
	switch n, id := g.IntN(100), 1+g.Int64N(2); {
	case n < 1:
		return "KV/Compact", &pb.CompactionRequest{Revision: g.past(1), Physical: true}, new(pb.CompactionResponse)
	case n < 7:
		return "Lease/LeaseGrant", &pb.LeaseGrantRequest{ID: id, TTL: pick[int64](g, 3600, 1e9, 1e10)}, new(pb.LeaseGrantResponse)
	case n < 9:
		return "Lease/LeaseRevoke", &pb.LeaseRevokeRequest{ID: id}, new(pb.LeaseRevokeResponse)
	case n < 11:
		return "Lease/LeaseTimeToLive", &pb.LeaseTimeToLiveRequest{ID: id, Keys: true}, new(pb.LeaseTimeToLiveResponse)
	case n < 14:
		return "KV/DeleteRange", &pb.DeleteRangeRequest{Key: g.key(), RangeEnd: g.end(), PrevKv: g.oneIn(2)}, new(pb.DeleteRangeResponse)
	case n < 30:
		return "KV/Put", g.put(), new(pb.PutResponse)
	case n < 50:
		return "KV/Range", g.get(), new(pb.RangeResponse)
	}
	return "KV/Txn", g.txn(2), new(pb.TxnResponse)
}

// answer returns a reply or its error as text, without the ids of the server and what depends on timing.
func answer(ctx context.Context, client *clientv3.Client, method string, request proto.Message, reply response) string {
	proto.Reset(reply)
	if err := client.ActiveConnection().Invoke(ctx, "/etcdserverpb."+method, request, reply); err != nil {
		return err.Error()
	}
	header := reply.GetHeader()
	header.ClusterId, header.MemberId, header.RaftTerm = 0, 0, 0
	if life, ok := reply.(*pb.LeaseTimeToLiveResponse); ok {
		life.TTL = min(life.TTL, 1)
		slices.SortFunc(life.Keys, bytes.Compare)
	}
	return fmt.Sprint(reply)
}

func TestSameAsEtcd(t *testing.T) {
	for seed := range seeds.From(t, 2) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { compareWithEtcd(t, &generator{Rand: rand.New(rand.NewPCG(seed, 0))}) })
	}
}

func compareWithEtcd(t *testing.T, g *generator) {
	ctx, clients := t.Context(), [2]*clientv3.Client{dial(t, startExample(t, 3).endpoints...), dial(t, startEtcd(t, 1).endpoints...)}
	// watch starts the same watch on both servers. Its range includes the key "sync".
	watch := func(start string, options ...clientv3.OpOption) [2]clientv3.WatchChan {
		options = append(options, clientv3.WithFromKey())
		return [2]clientv3.WatchChan{clients[0].Watch(ctx, start, options...), clients[1].Watch(ctx, start, options...)}
	}
	live, compacted, events, failures := watch("a", clientv3.WithPrevKV()), int64(1), 0, 0
	// compareEvents also precedes each compaction, which would cancel a watcher that happens to be behind.
	compareEvents := func() {
		for _, client := range clients {
			put, err := client.Put(ctx, "sync", "")
			must(t, err)
			g.revision = put.Header.Revision
		}
		late := watch(pick(g, "a", "b"), clientv3.WithRev(compacted+pick(g, 0, g.Int64N(g.revision-compacted))), pick(g, clientv3.WithPrevKV(), clientv3.WithFilterDelete()))
		for _, pair := range [][2]clientv3.WatchChan{live, late} {
			got, want := eventsUpTo(t, pair[0], g.revision), eventsUpTo(t, pair[1], g.revision)
			for i := range want {
				if len(got) != len(want) || fmt.Sprint(got[i]) != fmt.Sprint(want[i]) {
					t.Fatalf("of %d and %d events:\nexample %.300v\netcd    %.300v", len(got), len(want), got[i], want[i])
				}
			}
			events += len(want)
		}
	}
	const calls = 5000
	for n := range calls {
		method, request, reply := g.call()
		compaction, compacts := request.(*pb.CompactionRequest)
		if compacts {
			compareEvents()
		}
		got, want := answer(ctx, clients[0], method, request, reply), answer(ctx, clients[1], method, request, reply)
		if got != want {
			t.Fatal(regexp.MustCompile(`\d{100,}`).ReplaceAllString(fmt.Sprintf("call %d, %s %v:\nexample %s\netcd    %s", n, method, request, got, want), "…"))
		}
		g.revision = max(g.revision, reply.GetHeader().GetRevision())
		if reply.GetHeader() == nil {
			failures++
		} else if compacts {
			compacted = compaction.Revision
		}
	}
	compareEvents()
	t.Logf("%d replies, of which %d are errors, and %d events are the same", calls, failures, events)
}
