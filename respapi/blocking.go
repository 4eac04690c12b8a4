package respapi

import (
	"errors"
	"os"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/resp"
)

// runBlocking returns the reply to a command that waits for keys. It tries the command, and again each time one of the
// keys has changed, until the reply is not null.
func (c *conn) runBlocking(cmd *command, args [][]byte) resp.Value {
	keys, timeout := cmd.table.Wait(args[1:])
	waiter := c.server.blocked.wait(keys) // before the first try, so that it misses no change
	defer c.server.blocked.leave(waiter)
	c.server.poller.start(0)
	var expired <-chan time.Time
	if timeout > 0 {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		expired = timer.C
	}
	for first := true; ; first = false {
		reply := c.try(cmd, args)
		if !first && (reply.IsError() || !reply.IsNull() && len(keys) > 1) {
			c.server.blocked.wakeNext(waiter)
		}
		if wrong := !first && reply.IsError() && reply.Prefix() == "WRONGTYPE"; !reply.IsNull() && !wrong {
			return reply
		}
		if !c.pause(waiter.woken, expired) {
			return resp.NullArrayValue()
		}
	}
}

// try runs a command of the table once, and returns the reply.
func (c *conn) try(cmd *command, args [][]byte) resp.Value {
	one := pendingCall{cmd: cmd, args: args[1:]}
	if c.server.prepare(&one); one.refused != nil {
		return one.answer(quorate.Reply{})
	}
	return one.answer(c.execute([]quorate.Call{one.call})[0])
}

// pause waits until the client is woken. It returns false if the time is over, or if the connection ends.
func (c *conn) pause(woken <-chan struct{}, expired <-chan time.Time) (retry bool) {
	if c.out.whileBlocked(func() { retry = c.awaitWake(woken, expired) }) != nil {
		c.closing = true
	}
	return retry
}

// awaitWake is the wait of pause, during which the client gets pushes.
func (c *conn) awaitWake(woken <-chan struct{}, expired <-chan time.Time) bool {
	c.work.Pause()
	gone, stop := c.reader.watch()
	defer stop()
	select {
	case <-woken:
		return true
	case <-expired:
		return false
	case <-gone:
	case <-c.server.drained.Done():
	}
	c.closing = true
	return false
}

// watch returns a channel that is closed if the client ends the connection, until it sends something or stop
// is called. What it sends is kept.
func (a *connReader) watch() (gone <-chan struct{}, stop func()) {
	ended, done := make(chan struct{}), make(chan struct{})
	if a.hasFirst {
		return ended, func() {}
	}
	a.setDeadline(time.Time{})
	go func() {
		defer close(done)
		n, err := a.net.Read(a.first[:])
		a.hasFirst = n > 0
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			close(ended)
		}
	}()
	return ended, func() {
		a.setDeadline(time.Unix(1, 0)) // it ends the read
		<-done
		a.setDeadline(time.Time{})
	}
}
