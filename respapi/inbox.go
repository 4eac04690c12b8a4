package respapi

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/resp"
)

// inbox writes invalidations to a connection: its own, and those that others redirect to it.
//
// Whatever the connection is sent, a reply or a message, follows the invalidations for all writes that it
// reflects. So a client that has learned of a write no longer has older values in its cache.
type inbox struct {
	conn *conn
	// trackers holds those whose invalidations arrive here. The slice is replaced, with trackingTable.mu held.
	trackers atomic.Pointer[[]*tracker]
	// ready has an element if one of them may have something to send.
	ready chan struct{}
}

// invalidationChannel is the channel on which a client of RESP2 gets invalidations.
const invalidationChannel = "__redis__:invalidate"

// ensureInbox returns the inbox of a connection, which it has from its first use to the end of the connection.
// trackingTable.mu must be held.
func (c *conn) ensureInbox() *inbox {
	if c.out.inbox.Load() == nil {
		in := &inbox{conn: c, ready: make(chan struct{}, 1)}
		in.trackers.Store(new([]*tracker))
		c.out.inbox.Store(in)
		c.server.serving.Go(in.run)
	}
	return c.out.inbox.Load()
}

func (in *inbox) attach(t *tracker) {
	in.trackers.Store(new(append(slices.Clip(*in.trackers.Load()), t)))
	in.wake()
}

func (in *inbox) detach(t *tracker) {
	in.trackers.Store(new(slices.DeleteFunc(slices.Clone(*in.trackers.Load()), func(other *tracker) bool { return other == t })))
}

func (in *inbox) wake() {
	select {
	case in.ready <- struct{}{}:
	default:
	}
}

// run writes the invalidations that no reply takes with it, until the connection ends.
func (in *inbox) run() {
	for {
		select {
		case <-in.ready:
		case <-in.conn.ended:
			return
		}
		if in.conn.out.pushInvalidations() != nil {
			_ = in.conn.net.Close() // the goroutine of the connection notices
		}
	}
}

// drain removes the queued invalidations, and calls push with each in the form that the client understands.
func (in *inbox) drain(version resp.Version, subscribed bool, push func(resp.Value)) {
	for _, t := range *in.trackers.Load() { // it may have ended or been redirected by now
		var messages []resp.Value
		var bytes int
		t.table.mu.Lock()
		if t.to == in && t.conn != in.conn && !t.conn.sameUser(in.conn) {
			t.sendTo(nil)
		}
		if t.to == in {
			messages, bytes = t.take()
		}
		redirect, broken := t.redirect, t.broken
		t.table.mu.Unlock()
		for _, keys := range messages {
			switch {
			case version == resp.RESP3 && broken:
				push(resp.PushValue(resp.BulkValue("tracking-redir-broken"), resp.IntValue(int64(redirect))))
			case version == resp.RESP3:
				push(resp.PushValue(resp.BulkValue("invalidate"), keys))
			case subscribed && redirect != 0 && !broken: // any other client of RESP2 would take it for a reply
				push(resp.PushValue(resp.BulkValue("message"), resp.BulkValue(invalidationChannel), keys))
			}
		}
		t.queued.Shrink(bytes)
	}
}

// cachesKeys reports whether the client has a cache, or gets the invalidations of one.
func (c *conn) cachesKeys() bool { return c.tracker != nil || len(c.out.senders()) > 0 }

// executeAndCatchUp runs calls, and waits until the invalidations are queued that must precede the replies.
func (c *conn) executeAndCatchUp(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	replies := c.server.config.Executor.Execute(ctx, calls)
	var newest uint64
	for i := range replies {
		newest = max(newest, replies[i].Revision)
	}
	c.catchUp(newest)
	return replies
}

// catchUp waits until the invalidations for a connection are queued up to a revision. If that takes too
// long, it queues the one for all keys.
func (c *conn) catchUp(revision uint64) {
	if !c.server.invalidator.await(revision) {
		c.dropCaches()
	}
}

// catchUpWithLeader is catchUp for all writes that were acknowledged before, through any node.
func (c *conn) catchUpWithLeader() {
	c.out.whileExecuting(func() {
		if c.cachesKeys() && !c.server.invalidator.awaitNewest() {
			c.dropCaches()
		}
	})
}

// dropCaches drops the caches whose invalidations a connection gets.
func (c *conn) dropCaches() {
	table := c.server.invalidator.caches
	table.mu.Lock()
	defer table.mu.Unlock()
	for _, t := range c.out.senders() {
		table.dropCache(t)
	}
}

// endInbox breaks the redirections to a connection that has ended, and that no client can find any more.
func (c *conn) endInbox() {
	if c.out.inbox.Load() == nil {
		return
	}
	table := c.server.invalidator.caches
	table.mu.Lock()
	defer table.mu.Unlock()
	for _, t := range c.out.senders() {
		t.sendTo(nil)
	}
}
