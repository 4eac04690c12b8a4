package node_test

import (
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// answerlessConn receives nothing after its handshake while it is faulty, as if one large answer were lost on the path.
type answerlessConn struct {
	net.Conn
	faulty func() bool
	writes atomic.Int64
	// control is true if the handshake has named that class.
	control atomic.Bool
}

func (c *answerlessConn) Write(b []byte) (int, error) {
	const classOffset = 5 // after the magic and the version
	if c.writes.Add(1) == 1 {
		c.control.Store(transport.Class(b[classOffset]) == transport.Control)
	}
	return c.Conn.Write(b)
}

func (c *answerlessConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.writes.Load() > 1 && c.faulty() {
		_, _ = io.Copy(io.Discard, c.Conn)
		return 0, io.ErrUnexpectedEOF
	}
	return n, err
}

// The leader commits and hears from all followers, but they can serve no call.
func TestLeader_WhoseAnswersAreLost_IsReplaced(t *testing.T) {
	for affected, replaced := range map[int]bool{1: false, 2: true} {
		inBubble(t, func(t *testing.T) {
			var faulty atomic.Bool
			c := newCluster(t, 3)
			c.change = func(i int, config *node.Config) {
				config.Name = host(i)
				config.Dial = func(ctx context.Context, to string) (net.Conn, error) {
					conn, err := c.net.Host(host(i)).Dial(ctx, to)
					if err != nil || to != addr(0) || i > affected {
						return conn, err
					}
					return &answerlessConn{Conn: conn, faulty: faulty.Load}, nil
				}
			}
			for i := range c.nodes {
				c.start(i)
			}
			defer c.close()
			c.ready()
			c.makeLeader(0)
			c.inc(0, "hits")
			faulty.Store(true)
			time.Sleep(5 * time.Second)
			if leader := c.leader(); (leader != 0) != replaced {
				t.Errorf("%d followers get no answers, and node %d leads", affected, leader)
			}
			if _, err := quorate.Ask(t.Context(), c.nodes[2], kv.Get{Key: "hits"}); err != nil {
				t.Errorf("%d followers get no answers: %v", affected, err)
			}
		})
	}
}

// Only the leader's control connections hang. Its writes keep it the leader, and it cannot hand over.
func TestLeader_WhoseReadsAreNotConfirmed_IsNotReady(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var faulty atomic.Bool
		c := newCluster(t, 3)
		c.change = func(i int, config *node.Config) {
			config.Name = host(i)
			config.Dial = func(ctx context.Context, to string) (net.Conn, error) {
				conn, err := c.net.Host(host(i)).Dial(ctx, to)
				if err != nil || i != 0 {
					return conn, err
				}
				lossy := &answerlessConn{Conn: conn}
				lossy.faulty = func() bool { return faulty.Load() && lossy.control.Load() }
				return lossy, nil
			}
		}
		for i := range c.nodes {
			c.start(i)
		}
		defer c.close()
		c.ready()
		c.makeLeader(0)
		healthAfterWrites := func() error {
			for range 75 {
				c.inc(0, "hits")
				time.Sleep(200 * time.Millisecond)
			}
			return c.nodes[0].Health()
		}
		faulty.Store(true)
		if err := healthAfterWrites(); err == nil || !strings.Contains(err.Error(), "no majority confirms its reads") {
			t.Errorf("the health of a leader that cannot read is %v", err)
		}
		faulty.Store(false)
		if err := healthAfterWrites(); err != nil {
			t.Errorf("after the fault: %v", err)
		}
	})
}
