package respapi

import (
	"errors"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/types/args"
)

// A command with ONCE that this server refuses may be the retry of one that another release has applied. So it
// goes to the Executor as a refused call (core.Raw.Refusal), and gets its own error only if no reply is cached.

// asRefusal returns an error of this package as the error of a call.
func asRefusal(err error) error {
	if own, ok := errors.AsType[*Error](err); ok {
		return quorate.Errorf(quorate.CodeInvalid, "%s", own.Text)
	}
	if _, settled := errors.AsType[*resp.Settled](err); settled {
		return quorate.Errorf(quorate.CodeInvalid, "%v", err)
	}
	return err
}

// asksForScript reports whether an error makes the client send EVAL under the same id, which gets the cached reply.
func asksForScript(err error) bool {
	own, ok := errors.AsType[*Error](err)
	return ok && own.Prefix == "NOSCRIPT"
}

// guessCall returns the refused call for a command that has none. Strings and integers are the same as text
// and as arguments.
func guessCall(name string, text [][]byte, err error) quorate.Call {
	call := quorate.Call{Name: strings.ToUpper(name)}
	callargs.RefuseGuessed(&call, text, asRefusal(err))
	return call
}

// recall makes a refused command a call that asks for its cached reply.
func (one *pendingCall) recall(id quorate.CallID) {
	// A Table passes on the results of Service.Call, which include the call if only Validate refuses it.
	if one.call.Name == "" || one.cmd.operation != nil && bridge.Raw(&one.call).Args == nil {
		one.call = guessCall(one.cmd.name, one.args, one.refused)
		bridge.Raw(&one.call).Database = one.database
	}
	one.call.ID, bridge.Raw(&one.call).Refusal = id, asRefusal(one.refused)
	one.writes, one.recalled, one.refused = true, one.refused, nil
}

// recall returns the reply to a refused call, and false if it was never applied.
func (c *conn) recall(call quorate.Call, id quorate.CallID) (quorate.Reply, bool) {
	if id == "" {
		return quorate.Reply{}, false
	}
	call.ID = id
	reply := c.execute([]quorate.Call{call})[0]
	return reply, !retry.NeverApplied(reply)
}

// recallUnknown returns the reply to a command after ONCE that this server lacks, or has with other arguments. It
// returns false if it is no such command, or was never applied.
func (c *conn) recallUnknown(id quorate.CallID, args [][]byte, err error) (resp.Value, bool) {
	if len(args) == 0 || c.queue != nil || c.out.subscribed {
		return resp.Value{}, false
	}
	if cmd, unknown := c.server.find(args, true); unknown == nil && (!cmd.isCall() || cmd.validArity(len(args))) {
		return resp.Value{}, false
	}
	call := guessCall(string(args[0]), args[1:], err)
	bridge.Raw(&call).Database = c.database
	reply, found := c.recall(call, id)
	return Answer(reply), found
}

// recallLarge returns the reply to a skipped command after ONCE, which a node with a higher size limit may have applied.
// It returns false if it is no such command, or was never applied.
func (c *conn) recallLarge(large *resp.TooLargeError) (resp.Value, bool) {
	if large.Text == "" || !c.authenticated || c.upkeepOnly || c.queue != nil || c.out.subscribed {
		return resp.Value{}, false
	}
	c.work = c.server.turns.Work()
	defer c.work.Pause()
	defer c.replies.Clear()
	reply, found := c.recall(guessCall(string(large.Name), args.NoGuess(), errorf("%s", large.Text)), leadingID(large.Head))
	return Answer(reply), found
}

// recallTransaction looks up a transaction with all of its commands, also those that are refused now. If that has a
// cached reply, none of them counts as refused any longer.
func (c *conn) recallTransaction(ones []pendingCall, id quorate.CallID) (quorate.Reply, bool) {
	first := slices.IndexFunc(ones, func(one pendingCall) bool { return one.refused != nil })
	if first < 0 {
		return quorate.Reply{}, false
	}
	all, txn := slices.Clone(ones), callargs.Txn{Each: true}
	for i := range all {
		one := &all[i]
		if one.refused != nil {
			one.recall(id)
			one.recalled = nil
		}
		if one.cmd != nil {
			txn.Then = append(txn.Then, callargs.InTxn(one.call))
		}
	}
	call, _ := callargs.FittingTxnCall(c.server.config.Service, txn) // only a condition can fail
	callargs.RefuseGuessed(&call, bridge.Raw(&call).Args, asRefusal(ones[first].refused))
	reply, found := c.recall(call, id)
	if found {
		copy(ones, all)
	}
	return reply, found
}
