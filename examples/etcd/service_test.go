package main

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
)

func put(key string, value []byte, leaseID int64) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: value, Lease: leaseID}}}
}

func deleteFrom(key string) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte{0}}}}
}

func txnOf(steps ...*pb.RequestOp) Txn { return Txn{&pb.TxnRequest{Success: steps}} }

func apply[R any](t *testing.T, tx *quorate.Tx, command quorate.Command[R]) R {
	t.Helper()
	result, err := command.Apply(tx)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func do[R any](t *testing.T, db quorate.DB, command quorate.Command[R]) R {
	t.Helper()
	result, err := quorate.Do(t.Context(), db, command)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func look(t *testing.T, db quorate.DB, fn func(*store)) {
	t.Helper()
	if err := read(t.Context(), db, linearizable, func(s *store) error { fn(s); return nil }); err != nil {
		t.Fatal(err)
	}
}

func TestValidate_DuplicateKeys(t *testing.T) {
	either := func(then, otherwise *pb.RequestOp) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: []*pb.RequestOp{then}, Failure: []*pb.RequestOp{otherwise}}}}
	}
	a, b, c := put("a", nil, 0), put("b", nil, 0), put("c", nil, 0)
	for name, test := range map[string]struct {
		first, second *pb.RequestOp
		want          error
	}{
		"in one branch":        {a, a, rpctypes.ErrGRPCDuplicateKey},
		"two levels down":      {a, either(b, either(c, a)), rpctypes.ErrGRPCDuplicateKey},
		"in two nested":        {either(a, b), either(c, b), rpctypes.ErrGRPCDuplicateKey},
		"put and deleted":      {either(c, c), either(a, deleteFrom("b")), rpctypes.ErrGRPCDuplicateKey},
		"in opposite branches": {a, either(b, either(b, deleteFrom("b"))), nil},
		"deleted twice":        {deleteFrom("b"), either(a, deleteFrom("c")), nil},
	} {
		for _, steps := range [][]*pb.RequestOp{{test.first, test.second}, {test.second, test.first}} {
			nested := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Failure: steps}}}
			for _, txn := range []Txn{txnOf(steps...), txnOf(nested)} {
				if got := validate(txn.Request); got != test.want {
					t.Errorf("%s: got %v, want %v", name, got, test.want)
				}
			}
		}
	}
}

func TestExpiry_InBoundedSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := quoratetest.NewLocal(t, service)
		do(t, db, Grant{Lease: 1, TTL: 5})
		var last int64
		for i := range 2*leaseKeysPerStep + 7 {
			last = do(t, db, txnOf(put(fmt.Sprintf("%04000d", i), nil, 1))).Header.Revision
		}
		db.Advance(7 * time.Second)
		look(t, db, func(s *store) {
			deleted := make([]int, s.base-last)
			for at := range history.Keys(s.view, quorate.From(position{Revision: last + 1})) {
				deleted[at.Revision-last-1]++
			}
			if !slices.Equal(deleted, []int{leaseKeysPerStep, leaseKeysPerStep, 7}) {
				t.Errorf("the revisions have deleted %v keys", deleted)
			}
		})
		do(t, db, Grant{Lease: 1, TTL: ttlMax})
	})
}

func TestSweep_InBoundedSteps(t *testing.T) {
	tx := quoratetest.NewTx(t, service)
	mustLeave := func(rows int, keys string) {
		t.Helper()
		err := sweep(tx)
		left, names := len(slices.Collect(history.Keys(tx))), fmt.Sprintf("%s", slices.Collect(heads.Keys(tx)))
		if err != nil || left != rows || names != keys {
			t.Fatalf("a run leaves %d changes of %s, want %d of %s: %v", left, names, rows, keys, err)
		}
	}
	for range sweepRows + 5 {
		apply(t, tx, txnOf(put("gone", nil, 0)))
	}
	apply(t, tx, Compact{apply(t, tx, txnOf(deleteFrom("gone"))).Header.Revision})
	mustLeave(6, "[gone]")
	mustLeave(1, "[gone]") // the deletion, which a watch can still get
	apply(t, tx, Compact{apply(t, tx, txnOf(put("kept", nil, 0))).Header.Revision})
	mustLeave(1, "[kept]")
}

func TestStatusOf_UnknownOutcomeIsNotRetried(t *testing.T) {
	err := quorate.Errorf(quorate.CodeUnavailable, "no answer: %w", context.DeadlineExceeded)
	err.OutcomeUnknown = true
	if code := status.Code(statusOf(err, false)); code != codes.Unknown {
		t.Errorf("a write that may have been applied gets %v", code)
	}
}

func TestRecent_IsBoundedInBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, p := quoratetest.NewLocal(t, service), emptyPage(1)
		for i := range 13 {
			step := put(fmt.Sprint("key", i), make([]byte, 1<<20), 0)
			if i == 12 {
				step = deleteFrom("key") // one revision that is over the limit
			}
			revision := do(t, db, txnOf(step)).Header.Revision
			look(t, db, func(s *store) { p = p.advance(s) })
			size := proto.Size(&pb.WatchResponse{Events: p.events})
			if size > recentBytesMax || p.last != revision || len(p.events) != int(p.last-p.first+1) || (size == 0) != (i == 12) {
				t.Fatalf("at revision %d, the page from %d to %d has %d events of %d bytes", revision, p.first, p.last, len(p.events), size)
			}
		}
	})
}
