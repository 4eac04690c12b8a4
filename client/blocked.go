package client

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/resp"
)

const (
	// withdrawTimeMax is how long a caller who leaves waits to learn whether its call was being committed.
	withdrawTimeMax = time.Second
	// withdrawInterval is how often the node is told: it overlooks input that arrives together with the call.
	withdrawInterval = 50 * time.Millisecond
)

// waitLeft returns what is left of the wait of a call with the option quorate.Wait. It returns nil for other calls,
// and if the wait is over: the last run is an ordinary call.
func (h *history) waitLeft(ctx context.Context, calls []quorate.Call) *core.Wait {
	if h.waitingSince.IsZero() {
		return nil
	}
	left := bridge.Raw(&calls[0]).Wait.Since(ctx, h.waitingSince)
	if left.Max < time.Millisecond {
		return nil
	}
	return &left
}

// runBlocked sends a call that may wait to the node of the history. The client leaves that node as it does with a watch.
// If the call gets no connection of its own, it polls over the shared one.
func (c *Client) runBlocked(ctx context.Context, shared *conn, call *quorate.Call, h *history, a *attempt) (replies []quorate.Reply, err error) {
	if ctx.Err() != nil {
		return nil, unsent(contextErr(ctx))
	}
	if shared.reserved {
		return c.poll(ctx, shared, call, h, a)
	}
	a.timeout = a.wait.Max + waitingMargin
	k := c.beginStep(h.node, false)
	defer c.endStep(k, 0)
	err = c.runWaiting(ctx, k.ctx, h.node, h.cluster, a, func(value resp.Value) (err error) {
		replies, err = a.decode(value)
		return err
	})
	if errors.Is(err, errNoOwnConn) && ctx.Err() == nil && k.ctx.Err() == nil {
		return c.poll(ctx, shared, call, h, a)
	}
	return replies, err
}

// appendWaitingFrame appends QUORATE EXECUTE-WAITING <timeout-ms> <call> <wait-ms> <waited-us>. The timeout is the
// time beyond the wait. QUORATE POLL has the same arguments.
func appendWaitingFrame(dst []byte, a *attempt) []byte {
	number := func(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
	dialing := time.Since(a.started)
	command, timeout := "EXECUTE-WAITING", waitingMargin
	if a.polls {
		command, timeout = "POLL", a.timeout-dialing // a late answer would close the shared connection
	}
	return resp.AppendCall(dst, "QUORATE", []byte(command), number(max((timeout-margin(timeout)).Milliseconds(), 1)), a.body,
		number(max((a.wait.Max-dialing).Milliseconds(), 1)), number((a.wait.Waited + dialing).Microseconds()))
}

// withdraw asks the node to end the wait of the call on a connection. It returns when the call is answered, ctx ends,
// or the node has had its time. Any input ends a wait, and a node ignores an empty line.
func (cn *waitingConn) withdraw(ctx context.Context, sent, answered <-chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, withdrawTimeMax)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = cn.Close() })() // a write may hang
	select {
	case <-sent:
	case <-answered:
		return
	}
	for {
		if _, err := cn.Write([]byte("\r\n")); err != nil {
			return
		}
		select {
		case <-answered:
			return
		case <-time.After(withdrawInterval):
		}
	}
}
