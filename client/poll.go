package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// A blocked call that gets no connection of its own polls over the shared one. Otherwise a lock could pass to a claim
// that never learns of it, because the claims behind it hold all connections.
//
// Queues are served in order, so the oldest calls poll most often: the pause of the nth one is n times pollSpacing,
// and at least pollPauseMin. That is at most 1,000 × (1 + ln(n/10)) queries a second for n calls, or 4,400 for 300.
// While no waiting call of the client ends, the shortest pause grows to pollPauseQuiet.

const (
	pollSpacing    = time.Millisecond
	pollPauseMin   = 10 * time.Millisecond
	pollPauseQuiet = 250 * time.Millisecond
	// pollQuietShare is the part of the time without progress that a call pauses.
	pollQuietShare = 8
	// pollCommandFactor slows down the polls of commands, which need a log entry.
	pollCommandFactor = 10
	// waitingDialPause separates the dials of all blocked calls to a node that has refused one.
	waitingDialPause = 250 * time.Millisecond
)

// pollKind is what a poll costs.
type pollKind int

const (
	notPolled pollKind = iota
	polledQuery
	polledCommand
	// polledReserved is a poll that needed a reserved connection.
	polledReserved
)

// errNoOwnConn is wrapped by the error of a dial for a blocked call.
var errNoOwnConn = errors.New("no connection for a call that waits")

// dialBlocked is dialWaiting for a blocked call. After a failure, only one call at a time dials the node.
func (c *Client) dialBlocked(ctx context.Context, n *node, cluster string) (*waitingConn, error) {
	c.mu.Lock()
	due := n.nextWaitingDial
	early := time.Now().Before(due)
	if !early && !due.IsZero() {
		n.nextWaitingDial = time.Now().Add(handshakeTimeout)
	}
	c.mu.Unlock()
	if early {
		return nil, errNoOwnConn
	}
	cn, err := c.dialWaiting(ctx, n, cluster)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		if ctx.Err() == nil { // otherwise the node is not to blame
			due = time.Now().Add(waitingDialPause)
		}
		n.nextWaitingDial = due
		return nil, fmt.Errorf("%w: %w", errNoOwnConn, err)
	}
	n.nextWaitingDial = time.Time{}
	return cn, nil
}

// poll makes an attempt at a blocked call over a shared connection. While the call is blocked, its reply is retry.Unserved.
func (c *Client) poll(ctx context.Context, cn *conn, call *quorate.Call, h *history, a *attempt) (replies []quorate.Reply, err error) {
	// A caller that leaves must learn whether its command was being committed.
	deadline, _ := ctx.Deadline()
	polling, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	defer cancel()
	writes, grace := c.mayWrite(*call), time.Duration(0)
	if writes {
		grace = withdrawTimeMax
	}
	defer context.AfterFunc(ctx, func() { time.AfterFunc(grace, cancel) })()

	a.polls, a.login, a.timeout = true, cn.login, attemptTimeout(time.Until(deadline), 0)
	a.userCode = c.runsUserCode([]quorate.Call{*call})
	a.upkeep = bridge.IsUpkeep(c.service, call)
	replies, err = cn.run(polling, a)
	switch {
	case err != nil:
	case cn.reserved:
		h.polled = polledReserved
	case writes:
		h.polled = polledCommand
	default:
		h.polled = polledQuery
	}
	return replies, err
}

// beforeWaitEnds shortens a pause to what is left of the wait of a call.
func (h *history) beforeWaitEnds(ctx context.Context, calls []quorate.Call, pause time.Duration) time.Duration {
	if left := h.waitLeft(ctx, calls); left != nil {
		return min(pause, left.Max)
	}
	return 0
}

// waiters paces the polls of the calls with the option quorate.Wait. The zero value is ready.
type waiters struct {
	// mu guards the fields below, and those of each waiter.
	mu sync.Mutex
	// all has the calls in flight, the oldest first.
	all []*waiter
	// progress is when the last one ended.
	progress time.Time
}

// waiter is one such call.
type waiter struct {
	began  time.Time
	polled bool
}

func (ws *waiters) add() *waiter {
	w := &waiter{began: time.Now()}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.all = append(ws.all, w)
	return w
}

func (ws *waiters) remove(w *waiter) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	at := slices.Index(ws.all, w)
	ws.all = slices.Delete(ws.all, at, at+1)
	ws.progress = time.Now()
}

// pollPause returns the time until the next poll of a call.
func (ws *waiters) pollPause(w *waiter, kind pollKind) time.Duration {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w.polled = true
	pause := pollSpacing
	for _, older := range ws.all[:slices.Index(ws.all, w)] {
		if older.polled {
			pause += pollSpacing
		}
	}
	pause = max(pause, pollPauseMin)
	if kind == polledCommand {
		pause *= pollCommandFactor
	}
	quiet := min(time.Since(ws.progress), time.Since(w.began)) / pollQuietShare
	if kind == polledReserved {
		quiet = pollPauseQuiet
	}
	return max(pause, min(quiet, pollPauseQuiet))
}
