package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/resp"
)

// history is the result of earlier attempts at the same calls.
type history struct {
	attempts int
	// node received the last attempt; nil if none did, or if the node is not to blame.
	node *node
	// lastErr is why an attempt failed. It says more than that the deadline passed in the end.
	lastErr error
	// rejected is set if no node accepts this client, so that another attempt is useless.
	rejected bool
	// cluster is the id of the cluster that received the last attempt.
	cluster string
	// unknownIn is the ids of the clusters that may have applied a call.
	unknownIn []string
	// waitingSince is zero unless the call has the option quorate.Wait.
	waitingSince time.Time
	crashes      retry.Crashes
	// refusedBy is the nodes whose release has refused the calls.
	refusedBy []*node
	// waited is set once a node may have let the call wait. A refusal is then not final while a member is down.
	waited bool
	// polled says how the last attempt has asked if its call is blocked and had no connection of its own.
	polled pollKind
}

// mayRepeatIn reports whether a cluster would recognize a call that an earlier attempt has applied.
func (h *history) mayRepeatIn(c *cluster) bool {
	return !slices.ContainsFunc(h.unknownIn, c.LostAnswersOf)
}

// mayWrite reports whether a call is neither a query nor the lookup of an answer.
func (c *Client) mayWrite(call quorate.Call) bool {
	operation, known := bridge.Lookup(c.service, &call)
	return c.policy.Writes(&call) && (!known || operation.Writes())
}

// checkReentry delays or refuses calls that come from a transaction of the same cluster. A client cannot answer from that
// transaction, so it accepts only stale reads there.
func (c *Client) checkReentry(ctx context.Context, from usercode.Origin, cluster string, calls []quorate.Call) error {
	in := from.In(cluster, calls[0].Name)
	if in.Tx() == nil {
		return nil
	}
	var refusal error
	switch {
	case slices.ContainsFunc(calls, c.mayWrite):
		refusal = usercode.ErrReentry
	case bridge.StaleMax(calls) > 0:
		return nil
	case bridge.Raw(&calls[0]).StepWait > 0 || c.service != nil && bridge.IsWatch(c.service, calls):
		refusal = usercode.ErrWatch
	default:
		// A transaction usually waits for a read, so a delay would block all commands until its time limit.
		return usercode.ErrClientRead
	}
	if in.Outlast(ctx) {
		return nil
	}
	return refusal
}

// runsUserCode reports whether any call may run code of the user.
func (c *Client) runsUserCode(calls []quorate.Call) bool {
	for i := range calls {
		if bridge.RunsUserCode(c.service, &calls[i]) {
			return true
		}
	}
	return false
}

// attempt is one frame on one connection: calls of one caller, who waits.
type attempt struct {
	// calls is how many calls body holds, encoded by entry.AppendCalls. Without any, body is a whole
	// command that asks the node about itself.
	calls int
	body  []byte
	// timeout is how long the caller waits after started, or after the last progress of the connection.
	timeout time.Duration
	started time.Time
	// spare is the time that the caller has beyond timeout. The frame may be queued for so long before the node gets less time.
	spare time.Duration
	// wait is nil unless the call waits while its operation is blocked.
	wait *core.Wait
	// long is 0, or the time that the node has for queries that have a connection of their own.
	long time.Duration
	// polls is true if the call must not wait on the node, because it shares its connection.
	polls bool
	// userCode is true if a call may run until the time limit of the node.
	userCode bool
	// upkeep is true if all calls are upkeep.
	upkeep bool
	// login is what the connection of the attempt has logged in with.
	login credentials
	// result receives the outcome once.
	result chan result
	// timer is stopped unless the caller waits.
	timer *time.Timer

	// The fields below are guarded by mu of the connection.

	// sentAt is when the writer took the frame. From then on it may reach the node.
	sentAt time.Time
	// abandoned is set once the caller has gone. A frame that was not sent by then never will be.
	abandoned bool
}

// bodyBytesKept is the largest body whose memory the next attempt reuses.
const bodyBytesKept = 4 << 10

// newAttempt returns an attempt at calls that begins now.
func (c *Client) newAttempt(calls []quorate.Call) *attempt {
	a, reused := c.attempts.Get().(*attempt)
	if !reused {
		a = &attempt{result: make(chan result, 1), timer: time.NewTimer(0)}
		a.timer.Stop()
	}
	*a = attempt{calls: len(calls), body: entry.AppendTraced(a.body[:0], calls, true), started: time.Now(), result: a.result, timer: a.timer}
	return a
}

// newQuestion returns an attempt that sends a command instead of calls.
func (c *Client) newQuestion(command []byte) *attempt {
	a := c.newAttempt(nil)
	a.body = command
	return a
}

// reuse keeps an attempt for the next one. It must have been answered, so that no connection has it.
func (c *Client) reuse(a *attempt) {
	if cap(a.body) <= bodyBytesKept {
		c.attempts.Put(a)
	}
}

// result is the answer to a frame.
type result struct {
	value resp.Value
	// err is set if there is no answer. It wraps errUnsent if the frame was surely not sent.
	err error
}

var (
	// errUnsent is wrapped by the errors of frames that were surely not sent.
	errUnsent = errors.New("not sent")
	// errNoAnswer ends an attempt at a node that is silent.
	errNoAnswer = errors.New("no answer")
	// errDeadline ends an attempt when its caller stops waiting.
	errDeadline = errors.New(retry.DeadlinePassed)
	// errRows ends the attempts at a call that could take effect twice.
	errRows = errors.New("the cluster has been restored from rows, which include no cached replies")
)

// unsent wraps the error of a frame that was surely not sent.
func unsent(err error) error { return unsentError{err} }

type unsentError struct{ error }

// Unwrap returns both the error and errUnsent.
func (e unsentError) Unwrap() []error { return []error{e.error, errUnsent} }

// try sends calls to one node once.
func (c *Client) try(ctx context.Context, from usercode.Origin, calls []quorate.Call, h *history) []quorate.Reply {
	if !c.active.Load() && bridge.Raw(&calls[0]).StepWait == 0 {
		c.active.Store(true)
	}
	cn, err := c.pickFor(ctx, calls, h)
	h.polled = notPolled
	if err == nil && cn.reserved {
		defer c.releaseReserved(cn)
	}
	if err == nil && !h.mayRepeatIn(cn.cluster) && slices.ContainsFunc(calls, c.mayWrite) {
		err = errRows
	}
	if err == nil {
		if refusal := c.checkReentry(ctx, from, cn.cluster.id, calls); refusal != nil {
			return refuse(len(calls), refusal)
		}
	}
	if err != nil {
		h.node, h.rejected = nil, errors.Is(err, errRejected) || err == errRows
		return refuse(len(calls), h.failure(unsent(err)))
	}
	if err := cn.checkSize(&calls[0]); err != nil { // so large a call is alone in its frame
		return refuse(1, err)
	}
	h.node, h.cluster = cn.node, cn.cluster.id
	deadline, _ := ctx.Deadline()
	a := c.newAttempt(calls)
	left := deadline.Sub(a.started)
	a.timeout = max(attemptTimeout(left, h.attempts), transferTimeout(left, len(a.body)))
	a.spare = left - a.timeout
	var replies []quorate.Reply
	if wait := bridge.Raw(&calls[0]).StepWait; wait > 0 && len(calls) == 1 {
		a.timeout = wait + waitingMargin
		replies, err = c.runStep(ctx, h, a)
	} else if a.wait = h.waitLeft(ctx, calls); a.wait != nil {
		replies, err = c.runBlocked(ctx, cn, &calls[0], h, a)
	} else {
		a.login = cn.login
		a.userCode = c.runsUserCode(calls)
		a.upkeep = bridge.AllUpkeep(c.service, calls)
		replies, err = cn.run(ctx, a)
	}
	if err == nil && c.needsLongFrame(calls, replies, a.started, deadline) {
		c.reuse(a)
		a = c.newAttempt(calls)
		replies, err = c.runLong(ctx, h, a)
	}
	addr := h.node.addr
	if errors.Is(err, errDeadline) {
		h.node = nil // the caller left too little time, which is not the fault of the node
	}
	if err != nil {
		failure := h.failure(fmt.Errorf("%s: %w", addr, err))
		if h.node != nil && !errors.Is(err, errUnsent) {
			failure = core.WithCause(failure, c.unanswered(ctx, h.node, h.cluster, a.started, err))
		}
		return refuse(len(calls), failure)
	}
	c.retryReplacedLogin(a.login, replies)
	c.reuse(a)
	// If any calls are retried, the last one is among them.
	if err := replies[len(replies)-1].Err; err != nil {
		h.lastErr = fmt.Errorf("%s: %w", addr, err)
	}
	return replies
}

// failure returns the error of calls whose attempt brought no reply.
func (h *history) failure(err error) error {
	text := err.Error()
	switch {
	case !errors.Is(err, errDeadline):
		h.lastErr = err
	case h.lastErr != nil:
		text += "; an earlier attempt failed: " + h.lastErr.Error()
	}
	failure := retry.Unknown(text)
	if errors.Is(err, errUnsent) {
		failure = quorate.Errorf(quorate.CodeUnavailable, "%s", text)
	}
	if errors.Is(err, errFull) {
		failure.Code = quorate.CodeOverloaded
	}
	return failure
}

// run sends a frame and waits for its answer, within the timeout of the attempt.
func (cn *conn) run(ctx context.Context, a *attempt) ([]quorate.Reply, error) {
	callers := cn.client.callers.Add(1)
	defer cn.client.callers.Add(-1)
	submit := cn.send
	if callers > 1 || len(a.body) > writeBytesMax {
		submit = cn.enqueue
	}
	if err := submit(a); err != nil {
		return nil, unsent(err)
	}
	got := cn.wait(ctx, a)
	if got.err != nil {
		return nil, got.err
	}
	replies, err := a.decode(got.value)
	if err != nil && !errors.Is(err, errUnsent) {
		cn.close(err) // later answers cannot be trusted
	}
	return replies, err
}

// wait waits for the answer until ctx ends or the attempt times out. Any progress of the connection
// restarts the timeout: answers come in the order of the frames, and sending a frame again would
// make a busy node or link busier. User code gets its time limit on a node that answers a probe.
func (cn *conn) wait(ctx context.Context, a *attempt) result {
	timer := a.timer
	interval := a.timeout
	if a.userCode {
		interval = min(a.timeout, silentMin) / 2
	}
	timer.Reset(interval)
	defer timer.Stop()
	probing := noProbe
	for {
		select {
		case got := <-a.result:
			return got
		case <-ctx.Done():
			return cn.abandon(a, contextErr(ctx))
		case <-probing.done:
			cn.awaitSlowCall(probing)
			probing = noProbe
		case <-timer.C:
			// The last attempt has all the time left, so that it may time out at the deadline.
			if deadline, _ := ctx.Deadline(); !time.Now().Before(deadline) {
				return cn.abandon(a, errDeadline)
			}
			silence := min(cn.monitor.silence(), time.Since(a.started))
			more := cn.timeoutOf(a) - silence
			if more <= 0 {
				return cn.abandon(a, errNoAnswer)
			}
			if a.userCode && silence >= interval/2 && cn.slowCallTime.Load() == 0 {
				probing = cn.client.startProbe(cn.node, cn.cluster.id)
			}
			timer.Reset(min(more, interval))
		}
	}
}

// abandon gives up an attempt, unless its answer came at the same moment.
func (cn *conn) abandon(a *attempt, cause error) result {
	sent := cn.cancel(a)
	select {
	case got := <-a.result:
		return got
	default:
	}
	if !sent {
		cause = unsent(cause)
	}
	return result{err: cause}
}

// contextErr returns the error of a call whose context has ended. It is always errDeadline.
func contextErr(ctx context.Context) error {
	if err := ctx.Err(); !errors.Is(err, context.DeadlineExceeded) {
		return canceled{err}
	}
	return errDeadline
}

// canceled is the error of a call whose caller gave up before the deadline.
type canceled struct{ error }

// Is makes it errDeadline.
func (canceled) Is(target error) bool { return target == errDeadline }

// decode returns the replies in an answer. Its error wraps errUnsent if the node refused the frame,
// and so ran none of its calls.
func (a *attempt) decode(v resp.Value) ([]quorate.Reply, error) {
	switch {
	case v.IsError():
		return nil, unsent(fmt.Errorf("the node refused the calls: %.200s", v.Text()))
	case v.Kind() != resp.Bulk:
		return nil, fmt.Errorf("the answer is a value of kind %s", v.Kind())
	}
	replies, err := entry.ReadRepliesText(v.Text())
	if err != nil {
		return nil, fmt.Errorf("malformed answer: %w", err)
	}
	if len(replies) != a.calls {
		return nil, fmt.Errorf("%d answers to %d calls", len(replies), a.calls)
	}
	return replies, nil
}
