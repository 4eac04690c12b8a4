package client

import (
	"cmp"
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
)

const (
	// frameCallsBytesMax bounds the calls of one frame, unless a single call is larger. A node
	// accepts 1 MiB more than its size limit.
	frameCallsBytesMax = 1 << 20
	// callTimeMax bounds the time for all attempts at a call. The nodes cache a reply for an hour,
	// and no call may be sent again after that.
	callTimeMax = 30 * time.Minute
	// nameBytesMax is the longest name that can be encoded.
	nameBytesMax = 255
)

// Execute implements quorate.Executor. It uses the deadline of ctx or, if ctx has none, about Config.Timeout
// plus the duration of quorate.Wait, and 30 minutes at most. Calls without an id are assigned one. Calls are
// sent in order, up to 1 MiB in one frame.
//
// The nodes look operations up by name. A query's error may also report an unknown outcome, which
// is meaningless for a query.
func (c *Client) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	calls = callreply.AskShown(c.service, calls)
	calls = bridge.RefuseWaitsAmong(calls)
	valid := make([]quorate.Call, 0, len(calls)) // copies, which get ids
	var invalid retry.Refused
	for i := range calls {
		refusal := bridge.Raw(&calls[i]).Refusal
		if refusal == nil { // the node takes each call to have the shapes of this client
			refusal = bridge.Service(c.service).CheckShapes(calls[i].Name, bridge.Call(&calls[i]))
		}
		switch err := checkCall(&calls[i]); {
		case refusal == nil && err == nil:
			valid = append(valid, calls[i])
		case err == nil && retry.Recallable(c.service, &calls[i]):
			valid = append(valid, retry.Lookup(calls[i]))
			bridge.Raw(&valid[len(valid)-1]).Refusal = refusal
		default:
			invalid.Add(i, cmp.Or(refusal, err))
		}
	}
	replies := c.execute(ctx, valid)
	for i := range valid {
		if refusal := bridge.Raw(&valid[i]).Refusal; refusal != nil {
			replies[i] = retry.AnswerLookup(refusal, replies[i])
		} else if replies[i].Err != nil && c.service != nil && !c.mayWrite(valid[i]) {
			replies[i].Err = retry.ForQuery(replies[i].Err)
		}
	}
	replies = invalid.Merge(replies)
	c.recallUnsent(ctx, calls, replies)
	if c.ctx.Err() != nil {
		retry.Closed(replies, core.ErrClientClosed)
	}
	return callreply.FromNode(c.service, calls, replies)
}

// execute executes valid calls, which it changes.
func (c *Client) execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	if len(calls) == 0 {
		return nil
	}
	counted, bytes, err := c.admit(calls)
	if err != nil {
		return refuse(len(calls), err)
	}
	defer counted.remove(len(calls), bytes)
	sessions := &c.sessions
	if bridge.Waits(calls) {
		sessions = &c.waitSessions
	}
	numbers := c.identify(sessions, calls)
	defer c.endCalls(sessions, numbers)
	from := usercode.OriginOf(ctx) // before bounded, which may return a context with the values of another caller
	ctx, cancel := c.bounded(ctx, bridge.Raw(&calls[0]))
	defer cancel()
	return c.retry(ctx, from, calls)
}

// bounded returns ctx with a deadline within callTimeMax. Calls that wait dial with it, so they do not share
// it: Config.Dial may read its values.
func (c *Client) bounded(ctx context.Context, first *core.Raw) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	switch {
	case !ok && first.Wait != nil:
		return context.WithTimeout(ctx, min(first.Wait.Max+min(c.config.Timeout, callTimeMax), callTimeMax))
	case !ok && first.StepWait > 0:
		return context.WithTimeout(ctx, min(c.config.Timeout, callTimeMax))
	case !ok:
		return c.deadlines.Within(ctx, min(c.config.Timeout, callTimeMax))
	case time.Until(deadline) > callTimeMax:
		return context.WithTimeout(ctx, callTimeMax)
	}
	return ctx, func() {}
}

// checkCall returns an error for a call that cannot be encoded, or that every node refuses for its size.
func checkCall(call *quorate.Call) error {
	switch {
	case len(call.Name) > nameBytesMax:
		return quorate.Errorf(quorate.CodeUnknownOperation, "the operation name %.64q... of %d bytes is over the limit of %d", call.Name, len(call.Name), nameBytesMax)
	case len(call.ID) > quorate.CallIDBytesMax:
		return quorate.Errorf(quorate.CodeInvalid, "a call id of %d bytes is over the limit of %d", len(call.ID), quorate.CallIDBytesMax)
	case len(call.Caller) > core.CallerBytesMax:
		return quorate.Errorf(quorate.CodeInvalid, "a caller of %d bytes is over the limit of %d", len(call.Caller), core.CallerBytesMax)
	case len(bridge.Raw(call).Args) > callargs.CountMax:
		return quorate.Errorf(quorate.CodeTooLarge, "%d arguments are over the limit of %d", len(bridge.Raw(call).Args), callargs.CountMax)
	}
	return core.CheckSize(bridge.Raw(call).ArgsBytes(), quorate.SizeLimitMax, core.SizeAdviceFor(quorate.SizeLimitMax))
}

// refuse answers n calls with one error.
func refuse(n int, err error) []quorate.Reply {
	replies := make([]quorate.Reply, n)
	for i := range replies {
		replies[i].Err = err
	}
	return replies
}
