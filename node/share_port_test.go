package node_test

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/pki"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// serveEcho echoes on each connection of a listener, one after the other, until the listener is closed.
func serveEcho(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		io.Copy(conn, conn)
		conn.Close()
	}
}

// expectEcho sends a text, expects it back, and closes the connection.
func expectEcho(t *testing.T, conn net.Conn, text string) {
	t.Helper()
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Second))
	_, err := io.WriteString(conn, text)
	noError(t, err)
	got := make([]byte, len(text))
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != text {
		t.Errorf("sent %q, and got %q, %v", text, got, err)
	}
}

func TestSharePort_ClusterAndClients(t *testing.T) {
	for _, mode := range []string{"plain", "TLS", "changing to TLS"} {
		t.Run(mode, func(t *testing.T) { inBubble(t, func(t *testing.T) { testSharedCluster(t, mode) }) })
	}
}

func testSharedCluster(t *testing.T, mode string) {
	file := filepath.Join(t.TempDir(), "secret")
	noError(t, os.WriteFile(file, []byte(pki.NewSecret()), 0o600))
	secret, err := pki.OpenSecret(file, nil)
	noError(t, err)
	var serving sync.WaitGroup
	defer serving.Wait()
	c := newCluster(t, 3)
	defer c.close()
	listens := []func(string) (net.Listener, error){nil, nil, c.net.Listen} // the last node has a port of its own
	for i := range 2 {
		port, err := c.net.Listen(addr(i))
		noError(t, err)
		var own net.Listener
		own, listens[i] = node.SharePort(port)
		defer own.Close()
		if mode == "TLS" {
			own = tls.NewListener(own, secret.ServerTLS())
		}
		serving.Go(func() { serveEcho(own) })
	}
	c.change = func(i int, config *node.Config) {
		config.Listen = listens[i]
		if mode == "TLS" || mode != "plain" && i > 0 {
			config.PeerTLS, config.AlsoPlain = secret, mode != "TLS"
		}
	}
	for i := range c.nodes {
		c.start(i)
	}
	c.ready()
	for i := range 2 {
		c.stop(i)
		for _, text := range []string{"PRI * HTTP/2.0\r\n", "x", "QRT2", "QUIT"} {
			conn, err := c.net.Host("client").Dial(t.Context(), addr(i))
			noError(t, err)
			if mode == "TLS" {
				config := secret.ClientTLS()
				config.NextProtos = []string{"h2"}
				conn = tls.Client(conn, config)
			}
			expectEcho(t, conn, text)
		}
		c.start(i)
		c.ready()
		noError(t, c.nodes[2].MakeLeader(t.Context(), addr(i)))
		c.inc(2, "hits")
	}
	c.converged()
}

// sharedPort is a shared port without a node.
type sharedPort struct {
	t      *testing.T
	net    *memnet.Network
	own    net.Listener
	listen func(string) (net.Listener, error)
}

func newSharedPort(t *testing.T) *sharedPort {
	p := &sharedPort{t: t, net: memnet.New()}
	port, err := p.net.Listen(addr(0))
	noError(t, err)
	p.own, p.listen = node.SharePort(port)
	t.Cleanup(func() { p.own.Close() })
	return p
}

// send connects from a host and sends a text.
func (p *sharedPort) send(from, text string) net.Conn {
	p.t.Helper()
	conn, err := p.net.Host(from).Dial(p.t.Context(), addr(0))
	noError(p.t, err)
	p.t.Cleanup(func() { conn.Close() })
	if text != "" {
		_, err = io.WriteString(conn, text)
		noError(p.t, err)
	}
	return conn
}

// expectFirst accepts a connection, and expects a text on it.
func expectFirst(t *testing.T, l net.Listener, text string) {
	t.Helper()
	conn, err := l.Accept()
	noError(t, err)
	defer conn.Close()
	got := make([]byte, len(text))
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != text {
		t.Errorf("got %q, %v; want %q", got, err, text)
	}
}

// isClosed reports whether the other end has closed a connection on which it sends nothing.
func isClosed(conn net.Conn) bool {
	conn.SetReadDeadline(time.Now().Add(time.Millisecond))
	_, err := conn.Read(make([]byte, 1))
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// Clients wait while the host does not accept yet, as during node.Open.
func TestSharePort_WaitingClients_HoldUpNoPeer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := newSharedPort(t)
		began := time.Now()
		p.send("client", "GET /")
		silent := p.send("client", "Q")
		p.send("n1", "QRT1 early")
		synctest.Wait()
		peers, err := p.listen("")
		noError(t, err)
		defer peers.Close()
		expectFirst(t, peers, "QRT1 early")
		expectFirst(t, p.own, "GET /")
		if time.Since(began) > 0 {
			t.Errorf("a silent client has delayed others by %v", time.Since(began))
		}
		time.AfterFunc(time.Minute, func() { io.WriteString(silent, "RT1") })
		expectFirst(t, p.own, "QRT1")
	})
}

func TestSharePort_Flood_LeavesRoomForPeers(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		p := newSharedPort(t)
		var last net.Conn
		for range 4096 {
			last = p.send("client", "")
			synctest.Wait()
		}
		if !isClosed(last) {
			t.Error("one address holds all places")
		}
		peers, err := p.listen("")
		noError(t, err)
		defer peers.Close()
		p.send("n1", "QRT1")
		expectFirst(t, peers, "QRT1")
	})
}

func TestSharePort_ClosesAfterBothListeners(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := newSharedPort(t)
		unserved := p.send("n1", "QRT1")
		time.Sleep(6 * time.Second)
		if !isClosed(unserved) {
			t.Error("a peer still waits for a node")
		}
		peers, err := p.listen("")
		noError(t, err)
		if _, err := p.listen(""); err == nil {
			t.Error("two nodes listen")
		}
		noError(t, p.own.Close())
		if _, err := p.own.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Accept after Close: got %v", err)
		}
		if !isClosed(p.send("client", "GET /")) {
			t.Error("a client waits for a host that has stopped")
		}
		p.send("n1", "QRT1")
		expectFirst(t, peers, "QRT1")

		silent := p.send("client", "")
		synctest.Wait()
		began := time.Now()
		noError(t, peers.Close())
		if time.Since(began) > 0 || !isClosed(silent) {
			t.Errorf("Close took %v, or left a connection open", time.Since(began))
		}
		if _, err := p.listen(""); !errors.Is(err, net.ErrClosed) {
			t.Errorf("listen after the last Close: got %v", err)
		}
		if _, err := p.net.Listen(addr(0)); err != nil {
			t.Errorf("the port is still open: %v", err)
		}
	})
}

// clientHello returns the first bytes of a TLS client that offers some protocols.
func clientHello(t *testing.T, protocols ...string) string {
	client, server := net.Pipe()
	var dialing sync.WaitGroup
	defer dialing.Wait()
	defer server.Close()
	dialing.Go(func() { tls.Client(client, &tls.Config{ServerName: "quorate", NextProtos: protocols}).Handshake() })
	hello := make([]byte, 1<<14)
	size, err := server.Read(hello)
	noError(t, err)
	return string(hello[:size])
}

// The manual names these bytes, and proxies are configured with them.
func TestIsPeer(t *testing.T) {
	hello := clientHello(t, "quorate")
	for name, tt := range map[string]struct {
		first, unread string
		want          bool
	}{
		"plain":            {"QRT1", "rest", true},
		"TLS":              {hello, "rest", true},
		"nothing":          {},
		"HTTP/2":           {"P", "RI *", false},
		"a similar start":  {"QRS", "1", false},
		"a short start":    {first: "QRT"},
		"gRPC with TLS":    {clientHello(t, "h2"), "rest", false},
		"TLS without ALPN": {clientHello(t), "rest", false},
		"half a hello":     {first: hello[:len(hello)/2]},
		"an endless hello": {("\x16\x03\x01\x40\x00\x01\x00\xff\xff" + strings.Repeat("x", 1<<14))[:1<<14], "rest", false},
	} {
		source := bytes.NewBufferString(tt.first + tt.unread)
		if got := node.IsPeer(iotest.OneByteReader(source)); got != tt.want || source.String() != tt.unread {
			t.Errorf("%s: got %v, and %.20q is unread; want %v and %q", name, got, source, tt.want, tt.unread)
		}
	}
}
