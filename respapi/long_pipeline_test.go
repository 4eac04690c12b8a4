package respapi_test

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/respapi"
)

// slowConn transfers at most 100 bytes each 7 s in the directions that are set.
type slowConn struct {
	net.Conn
	reads, writes bool
}

const slowBytes, slowPause = 100, 7 * time.Second

func (c *slowConn) Read(p []byte) (int, error) {
	if c.reads {
		time.Sleep(slowPause)
	}
	return c.Conn.Read(p)
}

func (c *slowConn) Write(p []byte) (int, error) {
	if !c.writes {
		return c.Conn.Write(p)
	}
	for piece := range slices.Chunk(p, slowBytes) {
		time.Sleep(slowPause)
		if _, err := c.Conn.Write(piece); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// plainAndTLS runs a test on a connection without buffers and without deadlines, and again with TLS.
func plainAndTLS(t *testing.T, test func(t *testing.T, c *talker, link *slowConn)) {
	serverTLS, clientTLS := testkit.Certificate(t)
	for name, secure := range map[string]*tls.Config{"plain": nil, "TLS": serverTLS} {
		t.Run(name, func(t *testing.T) {
			bubble(t, respapi.Config{TLS: secure}, func(t *testing.T, _ *respapi.Server, listener *testkit.PipeListener) {
				link := &slowConn{Conn: listener.Dial(t)}
				c := newTalker(t, link)
				if secure != nil {
					c = newTalker(t, tls.Client(link, clientTLS))
				}
				c.mustAnswer("PING", "+PONG")
				_ = c.SetDeadline(time.Time{})
				test(t, c, link)
			})
		})
	}
}

// echoes returns calls that are answered with their number and some padding.
func echoes(count, padding int) (calls []byte, replies []string) {
	for i := range count {
		text := strconv.Itoa(i) + strings.Repeat("x", padding)
		calls, replies = append(calls, callBytes("ECHO", text)...), append(replies, text)
	}
	return calls, replies
}

func (c *talker) mustEcho(replies []string) {
	c.t.Helper()
	for i, want := range replies {
		v, err := c.replies.Read()
		if err != nil || v.Text() != want {
			c.t.Fatalf("read an answer: number %d is %.100s, %v", i, show(v), err)
		}
	}
}

// One call takes over a minute to arrive, and with TLS so does one record. No reply is read until the end.
func TestPipeline_SlowSender(t *testing.T) {
	plainAndTLS(t, func(t *testing.T, c *talker, link *slowConn) {
		calls, replies := echoes(5, 1100)
		link.writes = true
		_, _ = c.Write(calls)
		link.writes = false
		c.mustEcho(replies)
	})
}

func TestPipeline_WrittenWhole(t *testing.T) {
	plainAndTLS(t, func(t *testing.T, c *talker, link *slowConn) {
		calls, replies := echoes(1000, 1000)
		for _, slow := range []bool{false, true} {
			if _, err := c.Write(calls); err != nil {
				t.Fatal(err)
			}
			link.reads = slow
			c.mustEcho(replies[:len(replies)/10])
			link.reads = false
			c.mustEcho(replies[len(replies)/10:])
		}
	})
}

// Each command gets a reply: its own, or an error if it did not run. Others are served meanwhile.
func TestPipeline_OverTheShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := serveLargeNotes(t)
		c, other := dial(), dial()
		const count = 3000
		calls := bytes.Repeat(callBytes("INCR", strings.Repeat("k", 1000)), count)
		sent := make(chan error)
		go func() {
			_, err := c.Write(calls)
			sent <- err
		}()
		time.Sleep(2 * time.Second)
		if got := other.do("GET n0"); len(got) < largeBytes {
			t.Errorf("beside the pipeline, a large reply is %.200s", got)
		}
		if err := <-sent; err != nil {
			t.Fatal(err)
		}
		ran := 0
		for i := range count {
			if got := show(c.read()); ran == i && got == ":"+strconv.Itoa(i+1) {
				ran++
			} else if !strings.HasPrefix(got, "-ERR pipeline exceeds this client's share of the memory") {
				t.Fatalf("reply %d is %s", i, got)
			}
		}
		c.mustEnd()
		if got := other.do("INCR " + strings.Repeat("k", 1000)); ran == count || got != ":"+strconv.Itoa(ran+1) {
			t.Errorf("%d of %d commands have succeeded, and the next one is answered %s", ran, count, got)
		}
	})
}

// A client that reads is only slowed down, however much it sends.
func TestPipeline_OverTheShareWhileReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := serveLargeNotes(t)()
		calls, replies := echoes(3000, 1000)
		go func() { _, _ = c.Write(calls) }()
		for part := range slices.Chunk(replies, 100) {
			time.Sleep(3 * time.Second)
			c.mustEcho(part)
		}
	})
}

func TestPipeline_NeverRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := serveLargeNotes(t)()
		_ = c.SetDeadline(time.Time{})
		calls, _ := echoes(100, 1000)
		var err error
		for i := 0; i < 100 && err == nil; i++ {
			_, err = c.Write(calls)
			time.Sleep(time.Second)
		}
		if err != io.ErrClosedPipe {
			t.Errorf("a client that only sends gets %v", err)
		}
	})
}
