package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core/watchstep"
	"github.com/quorate/quorate/internal/resp"
)

// waitingMargin is how much longer than its wait a call may take: the node may have to wait for a leader first.
const waitingMargin = 3 * time.Second

// idleMax is how long a connection for calls that wait is kept without one. The steps of a watch follow each
// other at once, unless its loop is slow.
const idleMax = 30 * time.Second

// waitingConns holds the idle connections for calls that wait on the node, as the steps of a watch do. A node
// answers in order, so each such call has a connection to itself.
type waitingConns struct {
	// mu guards the fields below.
	mu     sync.Mutex
	idle   []*waitingConn
	closed bool
}

// waitingConn is a connection that no goroutine reads between its calls.
type waitingConn struct {
	*greeted
	node *node
	// expiry runs while the connection is idle, and closes it. It is nil before the first call has ended.
	expiry *time.Timer
}

// runStep sends the step of a watch to the node that has its snapshot, or else to that of the history. The
// watch leaves a node that fails, but not one that refuses a step for its rate.
func (c *Client) runStep(ctx context.Context, h *history, a *attempt) ([]quorate.Reply, error) {
	affinity := watchstep.AffinityOf(ctx)
	n, bound := affinity.Node.(*node)
	if bound {
		h.node = n
	}
	k := c.beginStep(h.node, bound)
	var replies []quorate.Reply
	err := c.runWaiting(ctx, k.ctx, h.node, h.cluster, a, func(value resp.Value) (err error) {
		replies, err = a.decode(value)
		return err
	})
	var revision uint64
	if err == nil && replies[0].Err == nil {
		revision = replies[0].Revision
	}
	c.endStep(k, revision)
	affinity.Node = nil
	if err == nil && (replies[0].Err == nil || bound && quorate.CodeOf(replies[0].Err) == quorate.CodeOverloaded) {
		affinity.Node = h.node
	}
	return replies, err
}

// runWaiting sends a frame to a node of a cluster on a connection of its own, and passes its answer to read. It
// waits until ctx ends, or staying does: the client is closed or has left the node.
func (c *Client) runWaiting(ctx, staying context.Context, n *node, cluster string, a *attempt, read func(resp.Value) error) error {
	caller := ctx
	ctx, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	defer context.AfterFunc(staying, func() { leave(nil) })()
	cn := c.waiting.take(n, cluster)
	if cn == nil {
		var err error
		dial := c.dialWaiting
		if a.wait != nil {
			dial = c.dialBlocked
		}
		if cn, err = dial(ctx, n, cluster); err != nil {
			return unsent(err)
		}
	}
	defer time.AfterFunc(a.timeout, func() { leave(errNoAnswer) }).Stop()
	sent, answered := make(chan struct{}), make(chan struct{})
	defer close(answered)
	withdraws := a.wait != nil
	stop := context.AfterFunc(ctx, func() {
		cn.awaitSilence(caller, staying, answered)
		if withdraws && caller.Err() == context.Canceled {
			cn.withdraw(staying, sent, answered)
		}
		_ = cn.Close() // which ends the write and the read
	})
	a.sentAt, a.login = a.started, cn.login
	err := cn.exchange(a, sent, read)
	switch open := stop(); {
	case open && err == nil:
		c.waiting.put(cn)
	case open:
		_ = cn.Close() // the error says more
	case err == nil:
	case c.ctx.Err() != nil:
		err = errClosed
	case staying.Err() != nil:
		err = errLeft
	case context.Cause(ctx) == errNoAnswer:
		err = errNoAnswer
	default:
		err = contextErr(ctx)
	}
	return err
}

// awaitSilence lets an attempt outlast its timeout while bytes advance, unless the caller or the client leaves.
func (cn *waitingConn) awaitSilence(caller, staying context.Context, answered <-chan struct{}) {
	for cn.monitor.silence() < waitingMargin {
		select {
		case <-time.After(waitingMargin - cn.monitor.silence()):
		case <-answered:
			return
		case <-staying.Done():
			return
		case <-caller.Done():
			timeout, ok := context.Cause(caller).(*watchstep.StepTimeout)
			if !ok {
				return
			}
			caller = timeout.Watch
		}
	}
}

// exchange sends a frame, closes sent, and passes the answer to read.
func (cn *waitingConn) exchange(a *attempt, sent chan<- struct{}, read func(resp.Value) error) error {
	if _, err := cn.Write(appendFrame(nil, a)); err != nil {
		return err
	}
	close(sent)
	value, err := cn.replies.Read()
	if err != nil {
		return err
	}
	return read(value)
}

func (c *Client) dialWaiting(ctx context.Context, n *node, cluster string) (*waitingConn, error) {
	wire, err := c.connect(ctx, n)
	if err != nil {
		return nil, err
	}
	if wire.cluster.id != cluster {
		_ = wire.Close() // the error says more
		if wire.cluster.history().IsRecoveryOf(cluster) {
			c.redial(n)
		}
		return nil, errors.New(describeOther(wire.cluster.id, cluster))
	}
	return &waitingConn{greeted: wire, node: n}, nil
}

// take returns an idle connection to a node of a cluster, or nil.
func (w *waitingConns) take(n *node, cluster string) *waitingConn {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, cn := range slices.Backward(w.idle) {
		if cn.node == n && cn.cluster.id == cluster && cn.expiry.Stop() {
			w.idle = slices.Delete(w.idle, i, i+1)
			return cn
		}
	}
	return nil
}

// put keeps a connection until it has been idle for too long, or the client is closed.
func (w *waitingConns) put(cn *waitingConn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.idle = append(w.idle, cn)
	keep := idleMax
	if w.closed {
		keep = 0
	}
	if cn.expiry == nil {
		cn.expiry = time.AfterFunc(keep, func() { w.drop(cn) })
	} else {
		cn.expiry.Reset(keep)
	}
}

// drop closes an idle connection whose time is over.
func (w *waitingConns) drop(cn *waitingConn) {
	_ = cn.Close() // nothing is in flight
	w.mu.Lock()
	defer w.mu.Unlock()
	w.idle = slices.DeleteFunc(w.idle, func(other *waitingConn) bool { return other == cn })
}

// close ends the time of all idle connections.
func (w *waitingConns) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	for _, cn := range w.idle {
		if cn.expiry.Stop() {
			cn.expiry.Reset(0) // not here, since closing a TLS connection may block
		}
	}
}
