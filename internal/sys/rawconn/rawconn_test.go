package rawconn_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/sys/rawconn"
)

// pair returns both ends of a connection.
func pair(t *testing.T) (near, far *net.TCPConn) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if near, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err == nil {
		far, err = l.AcceptTCP()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = near.Close(), far.Close() })
	return near, far
}

// More bytes than the socket holds arrive in order, in pieces of all sizes.
func TestWrap_TransfersAllBytes(t *testing.T) {
	near, far := pair(t)
	if err := near.SetWriteBuffer(16 << 10); err != nil {
		t.Fatal(err)
	}
	sent := make([]byte, 2<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
	go func() {
		w := rawconn.Wrap(near)
		defer w.Close()
		for rest, size := sent, 0; len(rest) > 0; size = (3*size + 1) % 100_000 {
			piece := rest[:min(size, len(rest))]
			if n, err := w.Write(piece); n != len(piece) || err != nil {
				t.Errorf("wrote %d of %d bytes: %v", n, len(piece), err)
			}
			rest = rest[len(piece):]
		}
	}()
	if got, err := io.ReadAll(rawconn.Wrap(far)); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("read %d of %d bytes, or other ones: %v", len(got), len(sent), err)
	}
}

// A wrapped connection fails exactly as a plain one does.
func TestWrap_Errors(t *testing.T) {
	read := func(c net.Conn) error {
		_, err := c.Read(make([]byte, 1))
		return err
	}
	fill := func(c net.Conn) (err error) {
		for piece := make([]byte, 50_000); err == nil; {
			_, err = c.Write(piece)
		}
		return err
	}
	soon := func() time.Time { return time.Now().Add(10 * time.Millisecond) }
	for name, fail := range map[string]func(c net.Conn, far *net.TCPConn) error{
		"end":             func(c net.Conn, far *net.TCPConn) error { _ = far.Close(); return read(c) },
		"reset":           func(c net.Conn, far *net.TCPConn) error { _, _ = far.SetLinger(0), far.Close(); return read(c) },
		"read deadline":   func(c net.Conn, _ *net.TCPConn) error { _ = c.SetDeadline(soon()); return read(c) },
		"write deadline":  func(c net.Conn, _ *net.TCPConn) error { _ = c.SetDeadline(soon()); return fill(c) },
		"closed in read":  func(c net.Conn, _ *net.TCPConn) error { go c.Close(); return read(c) },
		"closed in write": func(c net.Conn, _ *net.TCPConn) error { go c.Close(); return fill(c) },
		"half closed": func(c net.Conn, _ *net.TCPConn) error {
			_ = c.(interface{ CloseWrite() error }).CloseWrite()
			return fill(c)
		},
	} {
		var all []string
		for _, wrap := range []func(net.Conn) net.Conn{func(c net.Conn) net.Conn { return c }, rawconn.Wrap} {
			near, far := pair(t)
			err := fail(wrap(near), far)
			text := strings.Replace(fmt.Sprint(err), near.LocalAddr().String()+"->"+near.RemoteAddr().String(), "", 1)
			all = append(all, fmt.Sprintf("%T %s, timeout %t, closed %t", err, text, os.IsTimeout(err), errors.Is(err, net.ErrClosed)))
		}
		if len(slices.Compact(slices.Clone(all))) != 1 {
			t.Errorf("%s: plain and wrapped differ: %q", name, all)
		}
	}
}
