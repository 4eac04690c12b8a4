package client

import (
	"context"
	"errors"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/args"
)

// Each node names its size limit in the handshake, and gets no larger call.

// errOverNodeLimit is the cause of the error of a call that was not sent for its size.
var errOverNodeLimit = errors.New("the call is over the size limit of the node")

// SizeLimit returns the size limit of the node in use, which may differ from that of the client's service: see
// quorate.SizeLimit. It connects if necessary, within the deadline of ctx or Config.Timeout.
func (c *Client) SizeLimit(ctx context.Context) (int, error) {
	ctx, cancel := c.bounded(ctx, new(core.Raw))
	defer cancel()
	cn, err := c.pick(ctx, nil, false)
	if errors.Is(err, errClosed) {
		return 0, core.WithClosed(new(history).failure(unsent(err)), core.ErrClientClosed)
	}
	if err != nil {
		return 0, new(history).failure(unsent(err))
	}
	return cn.cluster.sizeLimit, nil
}

func (cn *conn) checkSize(call *quorate.Call) error {
	if err := core.CheckSize(bridge.Raw(call).ArgsBytes(), cn.cluster.sizeLimit, core.SizeAdviceFor(cn.cluster.sizeLimit)); err != nil {
		return core.WithCause(err, errOverNodeLimit)
	}
	return nil
}

// recallUnsent corrects the replies to calls with an id that checkSize has refused. A node with a higher limit may have applied them.
func (c *Client) recallUnsent(ctx context.Context, calls []quorate.Call, replies []quorate.Reply) {
	for i := range calls {
		if refusal := replies[i].Err; errors.Is(refusal, errOverNodeLimit) && retry.Recallable(c.service, &calls[i]) {
			call := calls[i]
			callargs.RefuseGuessed(&call, args.NoGuess(), refusal)
			replies[i] = retry.AnswerLookup(refusal, c.execute(ctx, []quorate.Call{retry.Lookup(call)})[0])
		}
	}
}
