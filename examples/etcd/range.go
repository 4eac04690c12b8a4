package main

import (
	"bytes"
	"cmp"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// get answers a range request.
func (s *store) get(r *pb.RangeRequest) (*pb.RangeResponse, error) {
	revision := r.Revision
	switch {
	case revision <= 0:
		revision = s.revision()
	case revision > s.base:
		return nil, refuse(rpctypes.ErrGRPCFutureRev)
	case revision < s.compacted():
		return nil, refuse(rpctypes.ErrGRPCCompacted)
	}
	reordered := r.SortTarget != pb.RangeRequest_KEY || r.SortOrder == pb.RangeRequest_DESCEND
	reply := &pb.RangeResponse{Header: s.header()}
	for key, v := range s.versions(r, revision) {
		reply.Count++ // also beyond the limit
		switch {
		case r.CountOnly || !passesFilters(r, v):
		case !reordered && r.Limit > 0 && int64(len(reply.Kvs)) == r.Limit:
			reply.More = true
		case r.KeysOnly && r.SortTarget != pb.RangeRequest_VALUE:
			v.Lease = 0 // as in etcd 3.7
			reply.Kvs = append(reply.Kvs, v.keyValue(key, nil))
		default:
			reply.Kvs = append(reply.Kvs, v.keyValue(key, s.value(v)))
		}
	}
	if reordered {
		sortAndLimit(r, reply)
	}
	return reply, nil
}

func passesFilters(r *pb.RangeRequest, v version) bool {
	within := func(n, least, most int64) bool { return n >= least && (most == 0 || n <= most) }
	return within(v.At.Revision, r.MinModRevision, r.MaxModRevision) && within(v.Created, r.MinCreateRevision, r.MaxCreateRevision)
}

func sortAndLimit(r *pb.RangeRequest, reply *pb.RangeResponse) {
	slices.SortStableFunc(reply.Kvs, func(a, b *mvccpb.KeyValue) int {
		if r.SortOrder == pb.RangeRequest_DESCEND {
			a, b = b, a
		}
		switch r.SortTarget {
		case pb.RangeRequest_VERSION:
			return cmp.Compare(a.Version, b.Version)
		case pb.RangeRequest_CREATE:
			return cmp.Compare(a.CreateRevision, b.CreateRevision)
		case pb.RangeRequest_MOD:
			return cmp.Compare(a.ModRevision, b.ModRevision)
		case pb.RangeRequest_VALUE:
			return bytes.Compare(a.Value, b.Value)
		}
		return bytes.Compare(a.Key, b.Key)
	})
	if r.Limit > 0 && int64(len(reply.Kvs)) > r.Limit {
		reply.Kvs = reply.Kvs[:r.Limit]
		reply.More = true
	}
	if r.KeysOnly {
		for _, kv := range reply.Kvs {
			kv.Value = nil
		}
	}
}
