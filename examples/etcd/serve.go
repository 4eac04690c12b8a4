package main

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/mem"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/node"
)

// stopGrace is how long calls may continue when the server stops. Watches never end by themselves.
const stopGrace = time.Second

// serveGRPC serves etcd's gRPC services until ctx ends and the port is closed.
func serveGRPC(ctx context.Context, port net.Listener, n *node.Node) error {
	return serveAs(ctx, "etcd", port, n)
}

// serveAs is serveGRPC for the clients of a listener.
func serveAs(ctx context.Context, listener string, port net.Listener, n *node.Node) error {
	interval, err := time.ParseDuration(cmp.Or(os.Getenv("QETCD_PROGRESS"), "5s"))
	if err != nil || interval <= 0 {
		return errors.New("QETCD_PROGRESS must be a positive duration, such as 5s")
	}
	a := &api{node: n, listener: listener, member: numberOf(n.Self().ID), recent: newRecent(), progressInterval: interval}
	var following sync.WaitGroup
	defer following.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	following.Go(func() { a.recent.follow(ctx, n) })

	s := grpc.NewServer(a.serverOptions()...)
	pb.RegisterKVServer(s, a)
	pb.RegisterWatchServer(s, a)
	pb.RegisterLeaseServer(s, a)
	pb.RegisterClusterServer(s, a)
	pb.RegisterMaintenanceServer(s, a)
	defer s.Stop()
	if err := s.Serve(port); ctx.Err() == nil {
		return err
	}
	defer time.AfterFunc(stopGrace, s.Stop).Stop()
	s.GracefulStop()
	return nil
}

func (a *api) serverOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.MaxRecvMsgSize(quorate.SizeLimitMax), // the node applies its own limit
		grpc.ConnectionTimeout(3 * time.Second),   // a stop waits for each handshake
		grpc.NumStreamWorkers(64),                 // a new goroutine for each call would have to grow its stack
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second}),
		grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error { return errUnimplemented }),
		grpc.UnaryInterceptor(func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			reply, err := handle(ctx, request)
			return reply, a.explain(ctx, info.FullMethod, err)
		}),
		grpc.StreamInterceptor(func(handler any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			return a.explain(stream.Context(), info.FullMethod, handle(handler, stream))
		}),
	}
}

// gRPC has no buffers between 32 KiB and 1 MiB, and clears a whole one for each reply. Most ranges are in between.
func init() {
	experimental.SetDefaultBufferPool(mem.NewTieredBufferPool(256, 4<<10, 16<<10, 32<<10, 64<<10, 128<<10, 256<<10, 512<<10, 1<<20))
}
