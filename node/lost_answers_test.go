package node_test

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// answerlessConn receives nothing after its handshake while it is faulty, as if one large answer were lost on the path.
type answerlessConn struct {
	net.Conn
	faulty func() bool
	writes atomic.Int64
}

func (c *answerlessConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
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
