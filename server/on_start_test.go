package server_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/node"
)

// The command dev prints its greeting in OnStart, and relies on this order.
func TestOnStart_DelaysRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hookTakes = time.Minute
		config := inMemory(1)[0]
		config.HTTP = "127.0.0.1:7300"
		platform.Of(&config.Node).ListenForClients = func(_, addr string) (net.Listener, error) { return config.Node.Listen(addr) }
		called := make(chan time.Time, 1)
		config.OnStart = func(*node.Node, map[string]string) {
			called <- time.Now()
			time.Sleep(hookTakes)
		}
		start(t, config)
		began := <-called

		conn, err := config.Node.Dial(t.Context(), config.HTTP)
		must(t, err)
		defer conn.Close()
		_, err = io.WriteString(conn, "GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
		must(t, err)
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		must(t, err)
		defer response.Body.Close()
		if waited := time.Since(began); response.StatusCode != http.StatusOK || waited < hookTakes {
			t.Errorf("got %s after %v, want 200 after the %v that OnStart takes", response.Status, waited, hookTakes)
		}
	})
}
