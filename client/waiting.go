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
	// mu guards idle.
	mu   sync.Mutex
	idle []*waitingConn
}

// waitingConn is a connection that no goroutine reads between its calls.
type waitingConn struct {
	*greeted
	node *node
	// stop cancels the closing of an idle connection, and reports whether it is still open.
	stop func() bool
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
	defer c.endStep(k)
	var replies []quorate.Reply
	err := c.runWaiting(ctx, k.ctx, h.node, h.cluster, a, func(value resp.Value) (err error) {
		replies, err = a.decode(value)
		return err
	})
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
	ctx, leave := context.WithCancel(ctx)
	defer leave()
	defer context.AfterFunc(staying, leave)()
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
	ctx, cancel := context.WithTimeoutCause(ctx, a.timeout, errNoAnswer)
	defer cancel()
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
		c.waiting.put(c.ctx, cn)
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
		if cn.node == n && cn.cluster.id == cluster && cn.stop() {
			w.idle = slices.Delete(w.idle, i, i+1)
			return cn
		}
	}
	return nil
}

// put keeps a connection until it has been idle for too long, or ctx ends.
func (w *waitingConns) put(ctx context.Context, cn *waitingConn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, idleMax)
	stop := context.AfterFunc(ctx, func() {
		_ = cn.Close() // nothing is in flight
		w.mu.Lock()
		defer w.mu.Unlock()
		w.idle = slices.DeleteFunc(w.idle, func(other *waitingConn) bool { return other == cn })
	})
	cn.stop = func() bool {
		defer cancel()
		return stop()
	}
	w.idle = append(w.idle, cn)
}
