package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestServe_HidesTheNodeAndFinishesRequests(t *testing.T) {
	addr, api := testkit.FreeAddr(t), testkit.FreeAddr(t)
	run := func(ctx context.Context) (exit int, log string) {
		var logged bytes.Buffer
		args := []string{"dev", "--data-dir", t.TempDir(), "--web", addr, "--http", api, "--resp=", "--peer", testkit.FreeAddr(t)}
		exit = cli.Run(ctx, service, args, nil, io.Discard, &logged, cli.Listener(web))
		return exit, logged.String()
	}
	t.Setenv("APIKEYS_SIGNING_KEY", "short")
	if exit, log := run(t.Context()); exit != 1 || !strings.Contains(log, "set APIKEYS_SIGNING_KEY") {
		t.Fatalf("with a short signing key: got the exit code %d and %s", exit, log)
	}
	t.Setenv("APIKEYS_SIGNING_KEY", string(testSigner))
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() {
		if exit, log := run(ctx); exit != 0 {
			t.Errorf("got the exit code %d and %s", exit, log)
		}
	})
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
	const user, body = "X-Tenant: acme\r\nX-User: ann\r\n", `{"name":"ci"}`
	for _, foreign := range []string{"Host: page.example", "Host: localhost\r\nSec-Fetch-Site: cross-site"} {
		fmt.Fprintf(conn, "DELETE /keys HTTP/1.1\r\n%s\r\n%s\r\n", foreign, user)
		expect(http.StatusForbidden)
	}
	fmt.Fprintf(conn, "POST /keys HTTP/1.1\r\nHost: %s\r\n%sExpect: 100-continue\r\nContent-Length: %d\r\n\r\n", addr, user, len(body))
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
