package nowait_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"net"
	"testing"

	"github.com/quorate/quorate/internal/sys/nowait"
)

// blocking is a connection without TryWrite. It fails with err, if that is not nil.
type blocking struct {
	net.Conn
	got   []byte
	waits int
	err   error
}

func (b *blocking) Write(p []byte) (int, error) {
	b.waits++
	if b.err != nil {
		return 0, b.err
	}
	b.got = append(b.got, p...)
	return len(p), nil
}

// socket has room for some bytes in each TryWrite.
type socket struct {
	blocking
	room int
}

func (s *socket) TryWrite(p []byte) int {
	n := min(len(p), s.room)
	s.got = append(s.got, p[:n]...)
	return n
}

// records writes each byte by itself, as TLS writes several records.
type records struct{ conn net.Conn }

func (r records) Write(p []byte) (int, error) {
	for i := range p {
		if _, err := r.conn.Write(p[i : i+1]); err != nil {
			return i, err
		}
	}
	return len(p), nil
}

func TestConn_KeepsTheOrderOfBytes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	s := new(socket)
	c := nowait.Wrap(s)
	var sent []byte
	for range 10_000 {
		p := []byte{byte(len(sent)), byte(len(sent) + 1), byte(len(sent) + 2)}
		s.room = random.IntN(5)
		waits, step := s.waits, random.IntN(4)
		var err error
		switch step {
		case 0:
			_, err = c.WriteNow(c, p)
		case 1:
			_, err = c.WriteNow(records{c}, p)
		case 2:
			_, err = c.Write(p)
		case 3:
			p, err = nil, c.Flush()
		}
		sent = append(sent, p...)
		clear(p) // the caller may reuse it
		switch hurried := step < 2; {
		case err != nil:
			t.Fatal(err)
		case hurried && s.waits != waits:
			t.Fatal("WriteNow has waited")
		case !bytes.HasPrefix(sent, s.got):
			t.Fatalf("the socket got other bytes after %d", len(sent))
		case c.Keeps() != (len(s.got) < len(sent)), c.Keeps() && !hurried:
			t.Fatalf("after step %d, the socket has %d of %d bytes, and Keeps is %v", step, len(s.got), len(sent), c.Keeps())
		}
	}
}

func TestConn_WithoutTryWrite_KeepsAllUntilFlush(t *testing.T) {
	b := &blocking{err: errors.New("reset")}
	c := nowait.Wrap(b)
	if n, err := c.WriteNow(c, []byte("abc")); n != 3 || err != nil || b.waits > 0 || !c.Keeps() {
		t.Fatalf("WriteNow returned %d, %v after %d writes", n, err, b.waits)
	}
	if _, err := c.Write([]byte("d")); err != b.err || c.Flush() != b.err {
		t.Fatalf("Write returned %v", err)
	}
	b.err = nil
	if err := c.Flush(); err != nil || string(b.got) != "abc" {
		t.Errorf("Flush wrote %q: %v", b.got, err)
	}
}
