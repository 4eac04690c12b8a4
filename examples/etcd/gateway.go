package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"time"

	gateway "github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"go.etcd.io/etcd/api/v3/etcdserverpb/gw"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// serveJSON serves etcd's JSON gateway, which Patroni uses. It translates to a gRPC server in memory, so that it needs
// neither the other port nor its certificates.
func serveJSON(ctx context.Context, port net.Listener, n *node.Node) error {
	pipe := bufconn.Listen(256 << 10)
	conn, err := grpc.NewClient("passthrough:memory",
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return pipe.DialContext(ctx) }),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	if err != nil {
		return err
	}
	defer conn.Close()
	routes, err := gatewayTo(ctx, conn)
	if err != nil {
		return err
	}
	routes = httpapi.CheckHost(http.NewCrossOriginProtection().Handler(routes), server.Hosts(ctx)...)
	s := &http.Server{Handler: http.MaxBytesHandler(routes, 2*quorate.SizeLimitMax), ReadHeaderTimeout: 5 * time.Second}
	served := make(chan error, 1)
	go func() {
		served <- s.Serve(port)
		pipe.Close()
	}()
	err = serveAs(ctx, "gateway", pipe, n)
	s.Close()
	if cause := <-served; err != nil {
		return errors.Join(err, cause)
	}
	return nil
}

func gatewayTo(ctx context.Context, conn *grpc.ClientConn) (http.Handler, error) {
	mux := gateway.NewServeMux(gateway.WithMarshalerOption("*", &gateway.JSONPb{
		MarshalOptions:   protojson.MarshalOptions{UseProtoNames: true},
		UnmarshalOptions: protojson.UnmarshalOptions{DiscardUnknown: true},
	}))
	return mux, errors.Join(
		gw.RegisterKVHandler(ctx, mux, conn),
		gw.RegisterWatchHandler(ctx, mux, conn),
		gw.RegisterLeaseHandler(ctx, mux, conn),
		gw.RegisterClusterHandler(ctx, mux, conn),
		gw.RegisterMaintenanceHandler(ctx, mux, conn),
		gw.RegisterAuthHandler(ctx, mux, conn),
		mux.HandlePath("GET", "/version", func(w http.ResponseWriter, _ *http.Request, _ map[string]string) {
			fmt.Fprintf(w, `{"etcdserver":%q,"etcdcluster":%[1]q}`, etcdVersion)
		}))
}
