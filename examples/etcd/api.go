package main

import (
	"context"
	"hash/fnv"
	"math"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
)

// etcdVersion is the version that clients are told. Kubernetes chooses features by it.
const etcdVersion = "3.7.0"

// api translates between etcd's gRPC services and a node. It never asks who leads: any node accepts any call.
type api struct {
	pb.UnimplementedKVServer
	pb.UnimplementedWatchServer
	pb.UnimplementedLeaseServer
	pb.UnimplementedClusterServer
	pb.UnimplementedMaintenanceServer

	node   *node.Node
	member uint64
	recent *recent
	// listener names the addresses that MemberList gives to clients.
	listener string
	// progressInterval is how often a quiet watcher that has asked for it is told the revision.
	progressInterval time.Duration
}

// numberOf returns an id of Quorate as an id of etcd.
func numberOf(id string) uint64 {
	hash := fnv.New64a()
	hash.Write([]byte(id))
	return hash.Sum64()
}

func (a *api) header(revision int64) *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: numberOf(a.node.Cluster()), MemberId: a.member, Revision: revision, RaftTerm: a.node.Term()}
}

// The two kinds of reads. A serializable one uses the state of this node, however old.
const linearizable, serializable = false, true

// read calls fn with a snapshot, and returns a gRPC status. A query would be limited to a second, and encode its result.
func read(ctx context.Context, db quorate.DB, stale bool, fn func(*store) error) error {
	var age time.Duration
	if stale {
		age = math.MaxInt64
	}
	return statusOf(db.View(ctx, func(view *quorate.View) error { return fn(reading(view)) }, quorate.Stale(age)), true)
}

func (a *api) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	own := a.node.Status(ctx)
	reply := &pb.StatusResponse{
		Version: etcdVersion, DbSize: own.StateBytes, DbSizeInUse: own.StateBytes, IsLearner: !a.node.Self().Voter,
		RaftTerm: own.Term, RaftIndex: own.CommitIndex, RaftAppliedIndex: own.AppliedIndex,
	}
	if own.Leader != "" {
		reply.Leader = numberOf(own.Leader)
	}
	if own.NotReady != "" {
		reply.Errors = []string{own.NotReady}
	}
	return reply, read(ctx, a.node, serializable, func(s *store) error {
		reply.Header = a.header(s.base)
		return nil
	})
}

// Alarm lists no alarms. Health checks ask for them.
func (a *api) Alarm(_ context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if r.Action != pb.AlarmRequest_GET {
		return nil, errUnimplemented
	}
	return &pb.AlarmResponse{Header: a.header(0)}, nil
}

func (a *api) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	reply := &pb.MemberListResponse{Header: a.header(0)}
	for _, m := range a.node.Members() {
		member := &pb.Member{ID: numberOf(m.ID), Name: m.Name, IsLearner: !m.Voter, PeerURLs: []string{"http://" + m.Peer}}
		if addr := m.Addrs[a.listener]; addr != "" {
			member.ClientURLs = []string{"http://" + addr}
		}
		reply.Members = append(reply.Members, member)
	}
	return reply, nil
}

// receive returns the requests of a stream, of which so many may queue. Its goroutine ends with them.
func receive[R, S any](stream grpc.BidiStreamingServer[R, S], queued int) <-chan *R {
	requests := make(chan *R, queued)
	go func() {
		defer close(requests)
		for r, err := stream.Recv(); err == nil; r, err = stream.Recv() {
			select {
			case requests <- r:
			case <-stream.Context().Done():
			}
		}
	}()
	return requests
}
