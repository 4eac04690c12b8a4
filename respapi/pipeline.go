package respapi

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/internal/resp"
)

// batchSizeMin and batchSizeMax bound the calls that run as one Execute. A client with small
// replies, as nearly all have, gets from one to the other in four steps. For a client that gets 1
// MiB with each call the size stays at the minimum, so its replies take 64 MiB of memory and not a
// gigabyte.
const (
	batchSizeMin = 64
	batchSizeMax = 1024
	// replyBytesSmall is the mean size up to which replies are small: 1,024 of them are 4 MiB.
	replyBytesSmall = 4 << 10
	// pendingBytes is the memory of a call with small arguments and its reply while it runs. Without
	// memory, the size stays at the minimum.
	pendingBytes = 512
)

// readAheadBytes is about how much is read from the state before the client has taken any of it. A client that asks
// for large values and does not read them should not cost more. The first read of a connection runs alone.
const readAheadBytes = 1 << 20

// nextBatchSize returns how many calls the next Execute may run, from the number of calls of this
// one and the bytes of their replies.
func nextBatchSize(size, calls, bytes, most int) int {
	switch {
	case calls == 0:
		return size
	case bytes > replyBytesSmall*calls:
		return batchSizeMin
	}
	return min(most, max(size, 2*calls))
}

// pipeline holds the calls that will run together: either calls or frames.
type pipeline struct {
	// buffer owns the memory of calls; nil while there are none.
	buffer *callBuffer
	calls  []pendingCall
	// age is the age that all calls tolerate. A node takes the smallest age for all calls of an
	// Execute, so one exact read would make all others fail without a leader.
	age time.Duration
	// batchSize is how many calls the next Execute may run; 0 at first.
	batchSize int
	// readsMax is how many calls it may run if all are reads: as many as readAheadBytes holds of the last replies.
	readsMax int
	frames   frames
}

// pendingCall is a command that is one call, in the order of the replies.
type pendingCall struct {
	// guard may be nil.
	guard    *usercode.Guard
	cmd      *command
	args     [][]byte // without the names
	call     quorate.Call
	database int
	writes   bool
	// refused is why there is no call, or nil.
	refused error
	// recalled is the error of a refused command whose call asks for its cached reply, or nil.
	recalled error
	muted    bool
	// tracked is true if the client may cache the reply.
	tracked bool
	// receivers is the reply to a command that publishes a message.
	receivers int
}

// callBuffer is memory for pending calls. Connections share a pool, so an idle one needs none.
type callBuffer struct{ calls []pendingCall }

// addCall adds a command that is one call. It runs together with those that follow.
func (c *conn) addCall(cmd *command, args [][]byte, with callOptions) {
	p := &c.pipeline
	// The calls of a client run in their order, so those with another age must run later.
	aged := len(p.calls) > 0 && p.age != with.staleMax
	full := len(p.calls) >= max(batchSizeMin, p.batchSize) ||
		len(p.calls) == batchSizeMin && !c.replies.Grow((p.batchSize-batchSizeMin)*pendingBytes)
	ahead := len(p.calls) == max(1, p.readsMax) && !p.writes()
	if len(p.frames.list) > 0 || aged || full || ahead {
		c.flush()
	}
	if p.calls == nil {
		p.buffer, p.age = c.server.callBuffers.Get().(*callBuffer), with.staleMax
		p.calls = p.buffer.calls
	}
	p.calls = append(p.calls, pendingCall{cmd: cmd, args: args[1:], database: c.database, muted: c.replyMode.muted(), tracked: c.tracker.wants(cmd)})
	one := &p.calls[len(p.calls)-1]
	if c.server.prepare(one); one.refused == nil {
		one.refused = one.with(with)
		if with.wait > 0 {
			bridge.Raw(&one.call).Wait = &core.Wait{Max: with.wait, Patience: c.server.config.Timeout}
		}
	} else if with.id != "" && !asksForScript(one.refused) {
		one.recall(with.id)
	}
}

// writes reports whether one of the calls may write.
func (p *pipeline) writes() bool {
	return slices.ContainsFunc(p.calls, func(one pendingCall) bool { return one.writes })
}

// prepare makes the call of a command.
func (s *Server) prepare(one *pendingCall) {
	call := &one.call
	if op := one.cmd.operation; op != nil {
		call.Name = op.Name()
		one.guard = s.guard
		bridge.Raw(call).Args, one.refused = s.guard.ArgsFromText(op, call, one.args)
	} else {
		var err error
		if table := one.cmd.table; table.CallIn != nil {
			*call, err = table.CallIn(one.database, one.args)
		} else {
			*call, err = table.Call(one.args)
		}
		if err != nil {
			one.refused = refusal(err)
		}
	}
	bridge.Raw(call).Packed = one.cmd.operation != nil
	bridge.Raw(call).Shows = one.cmd.operation != nil
	if one.database != 0 {
		bridge.Raw(call).Database = one.database
	}
	if op, ok := bridge.Lookup(s.config.Service, call); ok {
		bridge.Bind(op, call) // saves another lookup by name
		one.writes = op.Writes()
	}
}

// refusal returns an error of Command.Call as the client gets it. One without a code is about the
// arguments, as one of quorate.Validator is.
func refusal(err error) error {
	_, isReply := errors.AsType[*Error](err)
	_, hasCode := errors.AsType[*quorate.Error](err)
	_, isSettled := errors.AsType[*resp.Settled](err)
	if isReply || hasCode || isSettled {
		return err
	}
	return errorf("%v", err)
}

// with applies the options to the call, or returns why that is not possible.
func (one *pendingCall) with(o callOptions) error {
	if o.staleMax > 0 && one.writes {
		return errorf("STALE is for commands that only read, and %s writes", one.cmd.name)
	}
	if one.writes && o.id != "" { // a query needs no id: it has no effect
		one.call.ID = o.id
	}
	if o.staleMax > 0 {
		one.call.StaleMax = o.staleMax
	}
	return nil
}

// appendAnswer sends what answer returns. It sends the result of an operation without that copy, which may be many times as large.
func (c *conn) appendAnswer(one *pendingCall, reply quorate.Reply) {
	if op := one.cmd.operation; op != nil && one.refused == nil && reply.Err == nil {
		shown, err := one.guard.Shown(op, &one.call, reply.Value)
		if err == nil {
			c.out.appendResult(shown)
			return
		}
		reply = quorate.Reply{Revision: reply.Revision, Err: err}
	}
	c.appendReply(one.answer(reply))
}

// answer returns the reply to the client.
func (one *pendingCall) answer(reply quorate.Reply) resp.Value {
	if one.refused != nil {
		return ErrorReply(one.refused)
	}
	if one.recalled != nil && retry.NeverApplied(reply) {
		return ErrorReply(one.recalled)
	}
	if op := one.cmd.operation; op != nil && reply.Err == nil {
		reply.Value, reply.Err = one.guard.Shown(op, &one.call, reply.Value)
	}
	if !one.writes {
		reply.Err = notApplied(reply.Err)
	}
	if one.cmd.publishes != nil && reply.Err == nil {
		return resp.IntValue(int64(one.receivers))
	}
	// A Table expects only the arguments that it has accepted.
	if one.cmd.operation != nil || one.cmd.table.Reply == nil || bridge.Raw(&one.call).Guessed {
		return Answer(reply)
	}
	return one.cmd.table.Reply(one.args, reply)
}

// notApplied returns the error of a query without OutcomeUnknown: a query has no effect.
func notApplied(err error) error {
	e, ok := errors.AsType[*quorate.Error](err)
	if !ok || !e.OutcomeUnknown {
		return err
	}
	sure := *e
	sure.OutcomeUnknown, sure.Message = false, retry.Reason(e)
	return &sure
}

// flush runs the pending calls and sends their replies.
func (c *conn) flush() {
	if len(c.pipeline.calls) > 0 {
		c.runCalls()
	}
	if len(c.pipeline.frames.list) > 0 {
		c.runFrames()
	}
	c.replies.Clear()
}

func (c *conn) runCalls() {
	p := &c.pipeline
	calls := make([]quorate.Call, 0, len(p.calls))
	for i := range p.calls {
		if p.calls[i].refused == nil {
			calls = append(calls, p.calls[i].call)
		}
	}
	began := time.Now()
	finishCount := c.server.countReceivers(p.calls)
	replies := c.execute(calls)
	c.awaitCount(finishCount)
	took := time.Since(began) / time.Duration(len(p.calls))
	before, next := c.out.total(), 0
	for i := range p.calls {
		one := &p.calls[i]
		var reply quorate.Reply
		if one.refused == nil {
			if next > 0 && replies[next].Err == callreply.ErrNoMemory && !p.writes() {
				// The replies before it had taken the memory, and are sent. Reads can be repeated.
				c.replies.Clear()
				replies, calls, next = c.execute(calls[next:]), calls[next:], 0
			}
			reply = replies[next]
			replies[next] = quorate.Reply{}
			next++
		}
		errors := c.errors
		if !one.muted {
			c.appendAnswer(one, reply)
		}
		if one.tracked {
			c.tracker.replied(one, reply.Revision, one.writes)
		}
		one.cmd.stats.ran(took, c.errors > errors)
	}
	p.batchSize = nextBatchSize(p.batchSize, len(p.calls), c.out.total()-before, batchSizeMax)
	p.readsMax = readAheadBytes / max(1, (c.out.total()-before)/len(p.calls))
	clear(p.calls) // release what they reference
	p.buffer.calls = p.calls[:0]
	c.server.callBuffers.Put(p.buffer)
	p.buffer, p.calls = nil, nil
}

// replyUnit is how many bytes of replies are sent with one unit of share.Work.
const replyUnit = 64

// execute runs calls with the usual timeout.
func (c *conn) execute(calls []quorate.Call) []quorate.Reply {
	if len(calls) == 0 {
		return nil
	}
	if bridge.Waits(calls) {
		return c.executeWaiting(calls, false)
	}
	s := c.server
	ctx, done := s.deadlines.Within(s.health.calls(), s.config.Timeout)
	defer done()
	return c.executeIn(ctx, calls)
}

// executeIn is execute with a context that has a deadline.
func (c *conn) executeIn(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	c.work.Pause()
	var replies []quorate.Reply
	c.out.whileExecuting(func() {
		replies = c.executeUntil(ctx, calls)
		c.work.Add(int(c.replies.Held() / replyUnit))
	})
	return replies
}

// executeUntil runs calls until ctx is cancelled.
func (c *conn) executeUntil(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	s := c.server
	ctx = c.session().Context(ctx) // also for the calls that a wrapper adds
	origin := acl.OriginOf(ctx)
	for i := range calls {
		retry.ReceiveLookup(&calls[i])
		bridge.SetOrigin(&calls[i], origin)
		if op, ok := bridge.Lookup(s.config.Service, &calls[i]); ok { // a wrapper may use Call.Args
			bridge.Bind(op, &calls[i])
		}
		raw := bridge.Raw(&calls[i])
		raw.Memory, raw.Turns, raw.Port = c.replies, s.turns, c.port
		if raw.Overtime == nil {
			raw.Overtime = c.overtime
		}
		if bridge.IsUpkeep(nil, &calls[i]) {
			raw.Memory = nil // the reply is small, and other replies may have taken all memory
		}
	}
	var replies []quorate.Reply
	switch {
	case !c.cachesKeys():
		replies = s.config.Executor.Execute(ctx, calls)
	case c.tracker != nil && c.tracker.noLoop:
		replies = c.tracker.executeNoLoop(ctx, calls)
	default:
		replies = c.executeAndCatchUp(ctx, calls)
	}
	invariant.Must(len(replies) == len(calls), "the executor returns one reply for each call")
	return replies
}

// runTimeout bounds a command that is many calls, such as one that deletes a million keys.
const runTimeout = time.Minute

// runTableCommand answers a command of the table that is not one call.
func (c *conn) runTableCommand(cmd *command, args [][]byte) {
	if cmd.table.Name == "SCRIPT" && !c.mayLoadScripts() {
		c.replyError(prefixRight, "this user has no permissions to run the 'eval' command")
		return
	}
	ctx, cancel := c.callContext(max(c.server.config.Timeout, runTimeout))
	defer cancel()
	before := c.server.invalidator.passed.Index() // it reads no older state
	var reply resp.Value
	c.out.whileExecuting(func() {
		reply = cmd.table.Run(ctx, multidb.OnDatabase(c.server.config.Executor, c.database), args[1:])
	})
	c.catchUpWithLeader()
	c.reply(reply)
	if c.tracker.wants(cmd) {
		c.tracker.replied(&pendingCall{cmd: cmd, args: args[1:]}, before, false)
	}
}
