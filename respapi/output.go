package respapi

import (
	"net"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/types/packed"
	"github.com/quorate/quorate/values"
)

// output is all that a connection sends: replies, and the pushes between them, which are invalidations and
// the messages of subscriptions. It makes all writes to the socket, and no other type uses its mutex.
//
// The goroutine of the connection appends replies inside respond. The goroutines of the inbox and of the
// subscriber call pushInvalidations and pushMessages. The order is:
//
//   - Queued invalidations precede each reply and each message. Replies to QUORATE EXECUTE are exempt.
//   - While respond runs, other goroutines push only during whileExecuting (invalidations) and
//     whileBlocked (invalidations and messages).
//   - Nothing comes between the elements of the reply to EXEC.
type output struct {
	net     net.Conn
	buffers *sync.Pool // of *outputBuffer
	// work belongs to the calls that respond serves. It pauses while their replies are written.
	work *share.Work
	// inbox is nil until the connection gets invalidations.
	inbox atomic.Pointer[inbox]
	guard writeGuard

	mu sync.Mutex // guards the fields below
	// version and subscribed decide how pushes are encoded. The goroutine of the connection changes them,
	// inside respond. subscribed is true while the client has a subscription.
	version    resp.Version
	subscribed bool
	// inExec is true while the elements of the reply to EXEC are appended.
	inExec bool
	// executing is true while whileExecuting has released mu, and executed is signalled after that.
	executing bool
	executed  sync.Cond

	// bytes are not written yet. buffer owns their memory, and returns to the pool after a write. Both are
	// nil while there are no bytes.
	bytes  []byte
	buffer *outputBuffer
	// written counts the bytes of all writes.
	written int
	// unlimited is the connection below TLS, until its first long reply.
	unlimited net.Conn
	// err is the error of an earlier write, after which nothing more is written.
	err error
	// replyLost is true after a write in the middle of a pipeline has failed. The remaining calls do not run.
	replyLost bool
}

// outputBuffer is memory for replies. Connections share a pool, so an idle one needs none.
type outputBuffer struct{ bytes []byte }

// init prepares the output for a connection, which may be TLS on top of raw.
func (o *output) init(nc, raw net.Conn, buffers *sync.Pool, work *share.Work) {
	*o = output{net: nc, unlimited: raw, buffers: buffers, work: work, version: resp.RESP2}
	o.executed.L = &o.mu
}

// respond runs a function that appends replies, and then writes them. Only the goroutine of the connection calls it.
func (o *output) respond(appendReplies func()) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	appendReplies()
	o.appendInvalidations()
	return o.write()
}

// whileExecuting runs a slow part of a command, inside respond. Invalidations may be pushed concurrently, because
// the client continues to use its cache. Messages may not: a message about a write must not overtake the reply
// to an older read. execute must append nothing.
func (o *output) whileExecuting(execute func()) {
	if len(o.senders()) == 0 || o.inExec {
		execute()
		return
	}
	o.executing = true
	o.mu.Unlock()
	defer func() {
		o.mu.Lock()
		o.executing = false
		o.executed.Broadcast()
	}()
	execute()
}

// whileBlocked writes the replies to earlier commands and then runs wait, inside respond. All pushes may be written
// concurrently. wait must append nothing, and does not run if the write fails.
func (o *output) whileBlocked(wait func()) error {
	if err := o.write(); err != nil {
		return err
	}
	o.mu.Unlock()
	defer o.mu.Lock()
	wait()
	return nil
}

// appendReply appends a reply, inside respond.
func (o *output) appendReply(v resp.Value) {
	if !o.inExec {
		o.appendInvalidations()
	}
	if v.Size() > outputBytesMax {
		o.bytes = resp.AppendPieces(o.pending(), o.version, v, outputBytesMax, o.writePiece)
	} else {
		o.bytes = resp.Append(o.pending(), o.version, v)
	}
	if len(o.bytes) >= outputBytesMax {
		o.bytes = o.writePiece(o.bytes)
	}
}

// appendResult is appendReply for the result of an operation. It builds no tree.
func (o *output) appendResult(result quorate.Value) {
	if !o.inExec {
		o.appendInvalidations()
	}
	packed.Walk(result, func(element quorate.Value, count int) {
		switch element.Kind() {
		case values.KindList:
			o.bytes = resp.AppendArray(o.pending(), count)
		case values.KindMap:
			o.bytes = resp.AppendMap(o.pending(), o.version, count/2)
		default:
			o.bytes = resp.AppendPieces(o.pending(), o.version, replyValue(element), outputBytesMax, o.writePiece)
		}
		o.bytes = o.spill(o.bytes, "")
	})
}

// appendFrame appends the reply to QUORATE EXECUTE, inside respond. size is the encoded size of the replies.
func (o *output) appendFrame(replies []quorate.Reply, size int) {
	body := entry.AppendRepliesInPieces(resp.BeginBulk(o.pending(), size), replies, o.spill)
	o.bytes = o.spill(resp.EndBulk(body), "")
}

// beginExec begins the reply to EXEC, inside respond. The replies until endExec are its elements. If the client
// has muted replies, the array has no header.
func (o *output) beginExec(elements int, muted bool) {
	o.appendInvalidations()
	o.inExec = true
	if !muted {
		o.bytes = resp.AppendArray(o.pending(), elements)
	}
}

func (o *output) endExec() { o.inExec = false }

// pushInvalidations writes the queued invalidations.
func (o *output) pushInvalidations() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.appendInvalidations()
	return o.write()
}

// pushMessages writes the messages of subscriptions, between commands.
func (o *output) pushMessages(list []delivery) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.executing {
		o.executed.Wait()
	}
	o.appendInvalidations()
	for _, m := range list {
		o.appendPush(m.message)
	}
	return o.write()
}

// senders returns the trackers whose invalidations the connection gets. Any goroutine may call it.
func (o *output) senders() []*tracker {
	if in := o.inbox.Load(); in != nil {
		return *in.trackers.Load()
	}
	return nil
}

// total returns how many bytes were appended, inside respond.
func (o *output) total() int { return o.written + len(o.bytes) }

// The methods below are for this file only. o.mu must be held.

// appendInvalidations appends the queued invalidations.
func (o *output) appendInvalidations() {
	if in := o.inbox.Load(); in != nil {
		in.drain(o.version, o.subscribed, o.appendPush)
	}
}

func (o *output) appendPush(message resp.Value) {
	o.bytes = resp.Append(o.pending(), o.version, message)
	if len(o.bytes) >= outputBytesMax {
		_ = o.write() // the next write returns the error too
	}
}

// spill is an entry.Spill. It writes the encoded replies whenever they have outputBytesMax.
func (o *output) spill(encoded []byte, text string) []byte {
	for len(encoded)+len(text) >= outputBytesMax {
		n := max(0, outputBytesMax-len(encoded))
		encoded = o.writePiece(append(encoded, text[:n]...))
		text = text[n:]
	}
	return append(encoded, text...)
}

// writePiece writes encoded replies before the end of the pipeline, and returns a slice for more.
func (o *output) writePiece(encoded []byte) []byte {
	o.work.Pause()
	// Not for all clients: some send a whole pipeline before they read, and need the kernel to hold its short replies.
	if o.unlimited != nil {
		share.LimitUnsent(o.unlimited)
		o.unlimited = nil
	}
	o.bytes = encoded
	if o.write() != nil {
		o.replyLost = true // respond returns the error
	}
	o.work.Resume()
	return o.pending()
}

// pending returns the slice to which replies are appended.
func (o *output) pending() []byte {
	if o.bytes == nil {
		o.buffer = o.buffers.Get().(*outputBuffer)
		o.bytes = o.buffer.bytes
	}
	return o.bytes
}

// write writes all pending bytes. After an error it drops them, so that the server does not wait again
// for a client that did not read.
func (o *output) write() error {
	if len(o.bytes) == 0 || o.err != nil {
		o.bytes, o.buffer = nil, nil
		return o.err
	}
	o.written += len(o.bytes)
	o.guard.begin()
	_, o.err = o.net.Write(o.bytes)
	o.guard.end()
	if cap(o.bytes) <= 2*outputBytesMax {
		o.buffer.bytes = o.bytes[:0]
		o.buffers.Put(o.buffer)
	}
	o.bytes, o.buffer = nil, nil
	return o.err
}
