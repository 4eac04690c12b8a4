package client

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/resp"
)

// progress is what a node says about itself, from memory.
type progress struct {
	// server is the same at all addresses of a node.
	server string
	// revision is that of its state.
	revision uint64
	serves   bool
	// callTimeout is its time limit for a call; the default if it does not say.
	callTimeout time.Duration
}

// askProgress asks a node of a cluster, until the deadline of ctx. A node answers in order, so the question takes a
// connection on which nothing waits.
func (c *Client) askProgress(ctx context.Context, n *node, cluster string) (progress, error) {
	a := c.newQuestion(resp.AppendCall(nil, "QUORATE", []byte("HEALTH"), []byte("PROGRESS")))
	deadline, _ := ctx.Deadline()
	a.timeout = time.Until(deadline)
	var got result
	if cn := c.idleConn(n, cluster); cn != nil && cn.enqueue(a) == nil {
		got = cn.wait(ctx, a)
	} else {
		got.err = c.runWaiting(ctx, c.ctx, n, cluster, a, func(value resp.Value) error {
			got.value = value
			return nil
		})
	}
	if got.err != nil && !time.Now().Before(deadline) {
		return progress{}, errNoAnswer
	} else if got.err != nil {
		return progress{}, got.err
	}
	return readProgress(got.value)
}

// idleConn returns a connection for calls that has none, or nil.
func (c *Client) idleConn(n *node, cluster string) *conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, cn := range n.conns {
		if cn.outstanding.Load() == 0 && cn.cluster.id == cluster {
			return cn
		}
	}
	return nil
}

// readProgress reads the answer to QUORATE HEALTH PROGRESS: OK or why the node cannot serve, the id of its server,
// its revision, and its call timeout in milliseconds. Later releases may append more.
func readProgress(answer resp.Value) (progress, error) {
	if list := answer.List(); len(list) >= 3 {
		revision, err := strconv.ParseUint(list[2].Text(), 10, 64)
		return progress{server: list[1].Text(), revision: revision, serves: list[0].Text() == "OK", callTimeout: readCallTimeout(list[3:])}, err
	}
	return progress{}, fmt.Errorf("the answer to QUORATE HEALTH is %.40q", answer.Text())
}

// readCallTimeout returns the call timeout in the first field, or the default if there is none.
func readCallTimeout(fields []resp.Value) time.Duration {
	if len(fields) > 0 {
		if ms, err := strconv.ParseUint(fields[0].Text(), 10, 32); err == nil {
			return time.Duration(ms) * time.Millisecond
		}
	}
	return quorate.TxTimeMax
}
