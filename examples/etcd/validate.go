package main

import (
	"bytes"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// stepsMax is etcd's limit on the steps of a branch. A nested transaction gets what its parent has left.
const stepsMax = 128

// validate returns the gRPC status with which etcd refuses a transaction before it runs, or nil.
func validate(r *pb.TxnRequest) error {
	if err := validateTxn(r, stepsMax); err != nil {
		return err
	}
	if writesTwice(r.GetSuccess()) || writesTwice(r.GetFailure()) {
		return rpctypes.ErrGRPCDuplicateKey
	}
	return nil
}

func validateTxn(r *pb.TxnRequest, stepsLeft int) error {
	stepsLeft -= max(len(r.GetCompare()), len(r.GetSuccess()), len(r.GetFailure()))
	if stepsLeft < 0 {
		return rpctypes.ErrGRPCTooManyOps
	}
	if slices.ContainsFunc(r.GetCompare(), func(c *pb.Compare) bool { return len(c.Key) == 0 }) {
		return rpctypes.ErrGRPCEmptyKey
	}
	for _, step := range stepsOf(r) {
		if err := validateStep(step, stepsLeft); err != nil {
			return err
		}
	}
	return nil
}

// stepsOf returns the steps of both branches of a transaction, which may be nil.
func stepsOf(r *pb.TxnRequest) []*pb.RequestOp { return slices.Concat(r.GetSuccess(), r.GetFailure()) }

func validateStep(step *pb.RequestOp, stepsLeft int) error {
	switch put := step.GetRequestPut(); {
	case step.GetRequest() == nil:
		return rpctypes.ErrGRPCKeyNotFound
	case step.GetRequestTxn() != nil:
		return validateTxn(step.GetRequestTxn(), stepsLeft)
	case step.GetRequestRange() != nil:
		return validateRange(step.GetRequestRange())
	case len(put.GetKey()) == 0 && len(step.GetRequestDeleteRange().GetKey()) == 0:
		return rpctypes.ErrGRPCEmptyKey
	case put.GetIgnoreValue() && len(put.Value) > 0:
		return rpctypes.ErrGRPCValueProvided
	case put.GetIgnoreLease() && put.Lease != 0:
		return rpctypes.ErrGRPCLeaseProvided
	}
	return nil
}

func validateRange(r *pb.RangeRequest) error {
	if len(r.Key) == 0 {
		return rpctypes.ErrGRPCEmptyKey
	}
	if pb.RangeRequest_SortOrder_name[int32(r.SortOrder)] == "" || pb.RangeRequest_SortTarget_name[int32(r.SortTarget)] == "" {
		return rpctypes.ErrGRPCInvalidSortOption
	}
	return nil
}

// writesTwice reports whether a branch may put a key that it also puts or deletes in another step, at any depth. The two
// branches of one transaction exclude each other, so they may write the same keys.
func writesTwice(branch []*pb.RequestOp) bool {
	var earlier writes
	for _, step := range branch {
		var own writes
		own.add(step)
		nested := step.GetRequestTxn()
		if own.touches(earlier.puts) || earlier.touches(own.puts) || writesTwice(nested.GetSuccess()) || writesTwice(nested.GetFailure()) {
			return true
		}
		earlier.add(step)
	}
	return false
}

// writes is what some steps may write.
type writes struct {
	puts   [][]byte   // sorted
	ranges []keyRange // of the puts and the deletions
}

func (w *writes) add(step *pb.RequestOp) {
	if put := step.GetRequestPut(); put != nil {
		at, _ := slices.BinarySearchFunc(w.puts, put.Key, bytes.Compare)
		w.puts = slices.Insert(w.puts, at, put.Key)
		w.ranges = append(w.ranges, &pb.DeleteRangeRequest{Key: put.Key})
	} else if deletion := step.GetRequestDeleteRange(); deletion != nil {
		w.ranges = append(w.ranges, deletion)
	}
	for _, inner := range stepsOf(step.GetRequestTxn()) {
		w.add(inner)
	}
}

// touches reports whether the writes include any of some sorted keys.
func (w *writes) touches(keys [][]byte) bool {
	return slices.ContainsFunc(w.ranges, func(r keyRange) bool {
		at, _ := slices.BinarySearchFunc(keys, r.GetKey(), bytes.Compare)
		return at < len(keys) && contains(r, keys[at])
	})
}
