//go:build soak

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/quoratetest"
)

// failsOnce is a listener whose first Accept fails.
type failsOnce struct {
	net.Listener
	failed bool
}

func (l *failsOnce) Accept() (net.Conn, error) {
	if !l.failed {
		l.failed = true
		return nil, errors.New("too many open files")
	}
	return l.Listener.Accept()
}

// The first Accept fails, and the calls of the relay fail until its user exists.
func TestFunctions_Retry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := quoratetest.NewCluster(t, service, 1).Leader().Node()
		ctx, stop := context.WithCancel(t.Context())
		port, ended := testkit.NewPipeListener(), make(chan error, 2)
		context.AfterFunc(ctx, func() { port.Close() })
		go func() { ended <- serveLines(ctx, &failsOnce{Listener: port}, n) }()
		go func() { ended <- relay(auth.As(ctx, "ann"), n) }()
		time.Sleep(3 * time.Second)
		if len(ended) > 0 {
			t.Fatal(<-ended)
		}
		page := port.Dial(t)
		fmt.Fprint(page, "POST / HTTP/1.1\r\nHost: page.example\r\n\r\nbob forged\n")
		if reply, err := io.ReadAll(page); string(reply) != "error: this is not an HTTP port\n" {
			t.Errorf("a web page got %q, %v", reply, err)
		}
		conn := port.Dial(t)
		fmt.Fprintln(conn, "bob hello")
		if id, err := bufio.NewReader(conn).ReadString('\n'); err != nil || strings.HasPrefix(id, "error") {
			t.Errorf("got %q, %v", id, err)
		}
		if _, err := auth.New(n, auth.Config{}).Command(ctx, "SETUSER", "ann", "on", "nopass", "~*", "+@all"); err != nil {
			t.Error(err)
		}
		time.Sleep(3 * time.Second)
		if left, err := messages.Take(ctx, n); err != nil || len(left) > 0 {
			t.Errorf("not delivered: %v, %v", left, err)
		}
		stop()
		if err := errors.Join(<-ended, <-ended); err != nil {
			t.Error(err)
		}
	})
}
