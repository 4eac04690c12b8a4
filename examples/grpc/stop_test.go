package main

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/examples/grpc/queuepb"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// Clients that never finish a handshake or a request do not keep the server from stopping.
func TestServe_StalledClients_Stops(t *testing.T) {
	config := node.Config{Dir: t.TempDir(), Peer: testkit.FreeAddr(t), Alone: true}
	signaled, signal := context.WithCancel(t.Context())
	defer signal()
	stopped := make(chan error, 1)
	go func() { stopped <- serve(signaled, config) }()
	c, err := newClient([]string{config.Peer})
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	ask := func() error {
		_, err := queuepb.NewQueueClient(c.conns[0]).Leader(t.Context(), &queuepb.LeaderRequest{})
		return err
	}
	testkit.WaitFor(t, "the server", ask)
	if _, err := c.conns[0].NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true}, queuepb.Queue_Push_FullMethodName); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, "a call behind the stalled request", ask)
	conn, err := net.Dial("tcp", config.Peer)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "PRI * HTTP/2.0\r\n")
	if _, err := conn.Read(make([]byte, 1)); err != nil { // the server now waits for the rest of the preface
		t.Fatal(err)
	}
	signal()
	select {
	case err := <-stopped:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(testkit.Timeout):
		t.Error("the server has not stopped")
	}
}
