package main

import (
	"cmp"
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
)

func (a *api) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	g, err := quorate.Do(ctx, a.node, Grant{r.ID, r.TTL})
	return &pb.LeaseGrantResponse{Header: a.header(g.Revision), ID: g.ID, TTL: g.TTL}, statusOf(err, false)
}

func (a *api) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	if _, err := quorate.Do(ctx, a.node, Revoke{r.ID}); err != nil {
		return nil, statusOf(err, true)
	}
	revision, err := quorate.Ask(ctx, a.node, Revoked{r.ID}, quorate.Wait(quorate.WaitMax))
	return &pb.LeaseRevokeResponse{Header: a.header(revision)}, statusOf(err, true)
}

// renewalsMax bounds the renewals of one stream that share a commit. A client renews all its leases over one stream.
const renewalsMax = 1000

func (a *api) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	requests := receive(stream, renewalsMax)
	for first := range requests {
		replies := []*pb.LeaseKeepAliveResponse{{ID: first.ID}}
		for range len(requests) {
			replies = append(replies, &pb.LeaseKeepAliveResponse{ID: (<-requests).ID})
		}
		if err := a.renew(stream.Context(), replies); err != nil {
			return err
		}
		for _, reply := range replies {
			if err := stream.Send(reply); err != nil {
				return err
			}
		}
	}
	return nil
}

// renew renews some leases and completes their replies. The TTL of an ended lease stays 0. It calls the command of package
// lease and not one of its own, because the leader accepts that even on a full disk.
func (a *api) renew(ctx context.Context, replies []*pb.LeaseKeepAliveResponse) error {
	calls := make([]quorate.Call, len(replies))
	err := read(ctx, a.node, linearizable, func(s *store) (err error) {
		for i, reply := range replies {
			reply.Header = a.header(s.base)
			session, _ := leases.Get(s.view, reply.ID) // no session has the id 0
			if calls[i], err = a.node.Service().Call(lease.Renew{Session: session}); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for i, result := range a.node.Execute(ctx, calls) {
		var ttl time.Duration
		if err := cmp.Or(result.Err, result.Value.Into(&ttl)); err != nil && !errors.Is(err, lease.ErrEnded) {
			return statusOf(err, true)
		}
		replies[i].TTL = seconds(ttl)
	}
	return nil
}

func (a *api) LeaseTimeToLive(ctx context.Context, r *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	reply := &pb.LeaseTimeToLiveResponse{ID: r.ID, TTL: -1}
	return reply, read(ctx, a.node, linearizable, func(s *store) error {
		reply.Header = a.header(s.base)
		session, ok := leases.Get(s.view, r.ID)
		if !ok {
			return nil
		}
		life, err := lease.Remaining{Session: session}.Read(s.view)
		reply.GrantedTTL = seconds(life.TTL)
		reply.TTL = seconds(min(life.Remaining, life.TTL))
		if r.Keys {
			for key := range keysOfLease.Range(s.view, quorate.Equal(r.ID)) {
				reply.Keys = append(reply.Keys, key)
			}
		}
		return err
	})
}

func (a *api) LeaseLeases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	reply := new(pb.LeaseLeasesResponse)
	return reply, read(ctx, a.node, linearizable, func(s *store) error {
		reply.Header = a.header(s.base)
		for id := range leases.Keys(s.view) {
			reply.Leases = append(reply.Leases, &pb.LeaseStatus{ID: id})
		}
		return nil
	})
}

func seconds(d time.Duration) int64 { return int64(d / time.Second) }
