package respapi

import (
	"net"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/share"
)

// output holds the replies that are not written yet.
type output struct {
	net   net.Conn
	bytes []byte
	// buffer owns the memory of bytes, and buffers is the pool that it is from. Both are returned
	// after a write. It is nil while there are no bytes.
	buffer  *outputBuffer
	buffers *sync.Pool
	// written counts the bytes of all writes.
	written int
	// deadline is the current write deadline.
	deadline time.Time
	// err is the error of an earlier write, after which nothing more is written.
	err error
}

// outputBuffer is memory for replies. Connections share a pool, so an idle one needs none.
type outputBuffer struct{ bytes []byte }

// pending returns the slice to which replies are appended.
func (o *output) pending() []byte {
	if o.bytes == nil {
		o.buffer = o.buffers.Get().(*outputBuffer)
		o.bytes = o.buffer.bytes
	}
	return o.bytes
}

// total returns how many bytes of replies there were.
func (o *output) total() int { return o.written + len(o.bytes) }

// write writes all replies. After an error it drops them, so that the server does not wait again
// for a client that did not read.
func (o *output) write() error {
	if len(o.bytes) == 0 || o.err != nil {
		o.bytes, o.buffer = nil, nil
		return o.err
	}
	// Each change costs, so set the deadline only when half of it has passed.
	if now := time.Now(); o.deadline.Sub(now) < writeTimeout/2 {
		o.deadline = now.Add(writeTimeout)
		_ = o.net.SetWriteDeadline(o.deadline) // if it fails, so does the write
	}
	o.written += len(o.bytes)
	_, o.err = o.net.Write(o.bytes)
	if cap(o.bytes) <= 2*outputBytesMax {
		o.buffer.bytes = o.bytes[:0]
		o.buffers.Put(o.buffer)
	}
	o.bytes, o.buffer = nil, nil
	return o.err
}

// appendReply sends a value in any case.
func (c *conn) appendReply(v resp.Value) {
	if !c.inExec {
		c.appendInvalidations()
	}
	if v.IsError() {
		c.errors++
		c.server.stats.errors.Add(1)
		c.server.errorStats.count(v)
	}
	if v.Size() > outputBytesMax {
		c.out.bytes = resp.AppendPieces(c.out.pending(), c.version, v, outputBytesMax, c.writePiece)
	} else {
		c.out.bytes = resp.Append(c.out.pending(), c.version, v)
	}
	if len(c.out.bytes) >= outputBytesMax {
		c.out.bytes = c.writePiece(c.out.bytes)
	}
}

// writePiece writes encoded replies before the end of the pipeline, and returns a slice for more.
func (c *conn) writePiece(encoded []byte) []byte {
	c.work.Pause()
	// Not for all clients: some send a whole pipeline before they read, and need the kernel to hold its short replies.
	if c.unlimited != nil {
		share.LimitUnsent(c.unlimited)
		c.unlimited = nil
	}
	if c.out.bytes = encoded; c.out.write() != nil {
		c.closing = true // the write at the end of the pipeline logs the error
	}
	c.work.Resume()
	return c.out.pending()
}

// appendPush adds a message to the output. c.writing must be held.
func (c *conn) appendPush(message resp.Value) {
	c.out.bytes = resp.Append(c.out.pending(), c.version, message)
	if len(c.out.bytes) >= outputBytesMax {
		_ = c.out.write() // the next write returns the error too
	}
}

// letInvalidationsPass releases c.writing, until end is called, if the connection gets invalidations. The
// client goes on using its cache while a slow command runs.
func (c *conn) letInvalidationsPass() (end func()) {
	if len(c.senders()) == 0 || c.inExec {
		return func() {}
	}
	if c.subscriber != nil {
		c.running = make(chan struct{})
	}
	c.writing.Unlock()
	return func() {
		if c.writing.Lock(); c.running != nil {
			close(c.running)
			c.running = nil
		}
	}
}

// lockBetweenCommands locks c.writing for messages. One that tells of a write must not overtake the reply to
// an older read.
func (c *conn) lockBetweenCommands() {
	for c.writing.Lock(); c.running != nil; c.writing.Lock() {
		running := c.running
		c.writing.Unlock()
		<-running
	}
}
