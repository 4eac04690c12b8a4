package main

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

func TestRun_HidesTheNodeAndFinishesRequests(t *testing.T) {
	web, api := testkit.Listen(t), testkit.FreeAddr(t)
	addr := web.Addr().String()
	config := server.Config{HTTP: api, Log: slog.New(slog.DiscardHandler), Node: node.Config{Dir: t.TempDir(), Peer: "127.0.0.1:0", Alone: true}}
	if err := run(t.Context(), web, config, nil); err == nil {
		t.Fatal("started without a signing key")
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- run(ctx, web, config, testSigner) }()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	testkit.WaitFor(t, "the node", func() error { return procs.Ready(ctx, http.DefaultClient, api) })
	for _, path := range []string{"/v1/status", "/metrics", "/v1/tables"} {
		_, private := procs.Get(ctx, http.DefaultClient, "http://"+api+path)
		if _, public := procs.Get(ctx, http.DefaultClient, "http://"+addr+path); private != nil || public == nil {
			t.Errorf("%s: got %v from the node's port and %v from the application's, want only the second to fail", path, private, public)
		}
	}

	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	replies := bufio.NewReader(conn)
	expect := func(status int) {
		t.Helper()
		response, err := http.ReadResponse(replies, nil)
		if err != nil || response.StatusCode != status {
			t.Fatalf("got %v, %v, want the status %d", response, err, status)
		}
		response.Body.Close()
	}
	const body = `{"name":"ci"}`
	fmt.Fprintf(conn, "POST /keys HTTP/1.1\r\nHost: %s\r\nX-Tenant: acme\r\nX-User: ann\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n", addr, len(body))
	expect(http.StatusContinue) // the handler has begun
	stop()
	testkit.WaitFor(t, "the port to close", func() error {
		if procs.Listening(t.Context(), addr) == nil {
			return fmt.Errorf("%s is open", addr)
		}
		return nil
	})
	fmt.Fprint(conn, body)
	expect(http.StatusOK)
}
