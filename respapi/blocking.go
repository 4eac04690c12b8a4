package respapi

import (
	"context"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/resp"
)

// runBlocking answers a command that waits for keys. It tries the command, and again each time one of the keys has
// changed, until the reply is not null. If the connection or the server ends first, there is no reply, as in Redis.
func (c *conn) runBlocking(cmd *command, args [][]byte) {
	how := cmd.table.blocking(args[1:])
	if how == nil {
		c.addCall(cmd, args, callOptions{})
		c.flush()
		return
	}
	b := blockedCommand{conn: c, cmd: cmd, args: args, how: how}
	keys := make([][]byte, len(how.Keys))
	for i, key := range how.Keys {
		keys[i] = keyInDatabase(c.database, key)
	}
	b.waiter = c.server.blocked.wait(c, keys, how.TakesNothing) // before the first try, so that it misses no change
	defer c.server.blocked.leave(b.waiter)
	c.server.poller.start()
	if how.Timeout > 0 {
		timer := time.NewTimer(how.Timeout)
		defer timer.Stop()
		b.expired = timer.C
	}
	defer b.stopWatching()
	if reply, ok := b.run(); ok {
		c.reply(reply)
		if c.tracker.wants(cmd) {
			c.tracker.replied(&b.last, b.revision, b.last.writes)
		}
	} else {
		c.closing = true
	}
}

// blockedCommand is a command that waits for keys.
type blockedCommand struct {
	conn    *conn
	cmd     *command
	args    [][]byte // with the name
	how     *Blocking
	waiter  *waiter
	expired <-chan time.Time
	// input is nil until the command has to wait.
	input *inputWatch
	// last is the latest try, and revision is that of the latest reply that had one.
	last     pendingCall
	revision uint64
}

var errInputBehindBlocked = errorf("too much input is queued behind this blocked command (limit: %d bytes); nothing was taken", earlyBytesMax)

// run returns the reply, or false if the connection must end without one.
func (b *blockedCommand) run() (resp.Value, bool) {
	c := b.conn
	if c.dismissed.Load() {
		return resp.Value{}, false
	}
	if c.server.health.failing.Load() {
		b.watch() // even the first try may wait for a leader
	}
	first := b.try(b.args[1:])
	if reply := b.last.answer(first); !reply.IsNull() {
		return reply, !b.wasCanceled(reply)
	}
	b.watch()
	for {
		switch b.pause() {
		case timedOut:
			return resp.NullArrayValue(), true
		case inputFull:
			return ErrorReply(errInputBehindBlocked), true
		case ended:
			return resp.Value{}, false
		}
		if b.input.closed() {
			c.server.blocked.wakeNext(b.waiter)
			return resp.Value{}, false
		}
		if o := c.server.health.outage(); o != nil {
			return ErrorReply(c.refuseWaiting(o, b.cmd, b.args)), true
		}
		reply, skipped := b.retry(first)
		if skipped || reply.IsError() || !reply.IsNull() && len(b.waiter.keys) > 1 {
			c.server.blocked.wakeNext(b.waiter)
		}
		if !reply.IsNull() {
			return reply, !b.wasCanceled(reply)
		}
	}
}

// retry is Blocking.Retry or its default, with the reply for the client.
func (b *blockedCommand) retry(first quorate.Reply) (_ resp.Value, skipped bool) {
	if b.how.Retry != nil {
		reply, skipped := b.how.Retry(first, b.try)
		return b.last.answer(reply), skipped
	}
	tried := b.try(b.args[1:])
	reply := b.last.answer(tried)
	if reply.IsError() && reply.Prefix() == prefixType {
		return resp.Value{}, true
	}
	return reply, false
}

// wasCanceled reports whether a try has failed after the client had closed the connection, which cancels the call.
func (b *blockedCommand) wasCanceled(reply resp.Value) bool {
	return reply.IsError() && b.input != nil && b.input.closed()
}

// watch begins to look for the end of the connection, unless it has begun.
func (b *blockedCommand) watch() {
	if b.input == nil {
		b.input = b.conn.reader.watch()
	}
}

// stopWatching also ends the connection if the client has closed it, so that later commands of its pipeline take nothing.
func (b *blockedCommand) stopWatching() {
	if b.input != nil {
		b.conn.closing = b.conn.closing || b.input.closed()
		b.input.stop()
	}
}

// try runs the command once. b.last converts the reply for the client.
func (b *blockedCommand) try(args [][]byte) (reply quorate.Reply) {
	c := b.conn
	defer func() { b.revision = max(b.revision, reply.Revision) }()
	b.last = pendingCall{cmd: b.cmd, args: args, database: c.database}
	one := &b.last
	c.server.prepare(one)
	if one.refused != nil {
		return quorate.Reply{Err: one.refused}
	}
	if b.input == nil {
		return c.execute([]quorate.Call{one.call})[0]
	}
	// A call that waits for a leader must not be sent once the client has gone.
	ctx, cancel := context.WithTimeout(c.server.health.calls(), c.server.config.Timeout)
	defer cancel()
	defer context.AfterFunc(b.input.gone, cancel)()
	return c.executeIn(ctx, []quorate.Call{one.call})[0]
}

// pauseEnd is why a pause has ended.
type pauseEnd int

const (
	ended pauseEnd = iota // the connection or the server
	woken
	timedOut
	inputFull
)

// pause writes the earlier replies and waits. The client gets pushes meanwhile.
func (b *blockedCommand) pause() (end pauseEnd) {
	c := b.conn
	_ = c.out.whileBlocked(func() { // after an error the connection has ended
		c.work.Pause()
		select {
		case <-b.waiter.woken:
			end = woken
		case <-b.expired:
			end = timedOut
		case <-b.input.full.Done():
			end = inputFull
		case <-b.input.gone.Done():
		case <-c.server.drained.Done():
		}
	})
	return end
}
