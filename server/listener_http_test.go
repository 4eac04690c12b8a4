package server_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// startWeb starts a server with a secret, and a plain listener whose requests go to handle. It returns the listener's address.
func startWeb(t *testing.T, handle func(http.ResponseWriter, *http.Request, *node.Node)) (running, string) {
	config := onLoopback(t)
	config.Secret = newSecret(t)
	config.Hosts = []string{"app.example"}
	serve := func(ctx context.Context, port net.Listener, n *node.Node) error {
		return server.ServeHandler(ctx, port, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(w, r, n) }))
	}
	config.Listeners = []server.Listener{{Name: "web", Addr: "127.0.0.1:0", Plain: true, Serve: serve}}
	s := start(t, config)
	return s, s.ready(t).Self().Addrs["web"]
}

// postWeb returns the status and the body of the response.
func postWeb(t *testing.T, addr, host, site string) (int, string) {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+addr, nil)
	must(t, err)
	request.Host = host
	request.Header.Set("Sec-Fetch-Site", site)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	must(t, err)
	return response.StatusCode, string(body)
}

func TestServeHandler_KeepsForeignPagesOut(t *testing.T) {
	_, addr := startWeb(t, func(w http.ResponseWriter, r *http.Request, _ *node.Node) {
		io.WriteString(w, strings.Join(server.Hosts(r.Context()), " "))
	})
	if status, body := postWeb(t, addr, "app.example", "same-origin"); status != http.StatusOK || !strings.Contains(body, "app.example") {
		t.Errorf("got %d %s, want the host names from the context of the listener", status, body)
	}
	for host, site := range map[string]string{"page.example": "same-origin", "app.example": "cross-site"} {
		if status, body := postWeb(t, addr, host, site); status != http.StatusForbidden {
			t.Errorf("%s, %s: got %d %s, want a refusal", host, site, status, body)
		}
	}
}

func TestServeHandler_FinishesRequestsBeforeTheNodeCloses(t *testing.T) {
	began, closed := make(chan struct{}), make(chan struct{})
	s, addr := startWeb(t, func(w http.ResponseWriter, r *http.Request, n *node.Node) {
		close(began)
		<-closed
		if _, err := quorate.Do(r.Context(), n, kv.Inc{Key: "hits"}); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	stopped := make(chan error, 1)
	go func() {
		<-began
		stopped <- s.stop()
	}()
	go func() {
		defer close(closed)
		<-began
		testkit.WaitFor(t, "the port to close", func() error {
			conn, err := net.Dial("tcp", addr)
			if err != nil {
				return nil
			}
			return errors.Join(errors.New("it is open"), conn.Close())
		})
	}()
	if status, body := postWeb(t, addr, "localhost", "same-origin"); status != http.StatusOK {
		t.Errorf("got %d %s", status, body)
	}
	must(t, <-stopped)
}

func TestServeHandler_NeedsAHandler(t *testing.T) {
	wantError(t, server.ServeHandler(t.Context(), testkit.Listen(t), nil), "needs a handler")
}
