package main

import (
	"context"
	"io"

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

func (a *api) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	for {
		r, err := stream.Recv()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		g, err := quorate.Do(stream.Context(), a.node, Renew{r.ID})
		if err != nil {
			return statusOf(err, true)
		}
		if err := stream.Send(&pb.LeaseKeepAliveResponse{Header: a.header(g.Revision), ID: g.ID, TTL: g.TTL}); err != nil {
			return err
		}
	}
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
