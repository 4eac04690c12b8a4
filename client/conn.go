package client

import (
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/sys/nowait"
)

const (
	// framesMax and frameBytesMax bound the unanswered frames of one connection. Four connections
	// hold all that a client may have in flight.
	framesMax     = callsWaitingMax / connsDefault
	frameBytesMax = bytesWaitingMax / connsDefault
	// writeBytesMax is the size of one write. Frames after it can still be canceled.
	writeBytesMax = 64 << 10
	// writeBytesKept is the largest buffer that a connection reuses.
	writeBytesKept = 256 << 10
	// silentMin is the least time after which a silent connection is closed, which fails the
	// attempts of all its callers.
	silentMin = 500 * time.Millisecond
)

// conn is an established connection. The node answers frames in the order in which they were sent.
type conn struct {
	client  *Client
	node    *node
	wire    net.Conn
	socket  *nowait.Conn // wire below TLS
	monitor *monitoredConn
	login   credentials
	// cluster is what the node named in the handshake.
	cluster *cluster
	// outstanding is how many frames are queued or in flight.
	outstanding atomic.Int64
	// slowCallTime is 0, or the time.Duration that the next answer may take: see awaitSlowCall. It is written under mu.
	slowCallTime atomic.Int64
	// reserved is set if the connection is over the limit of its node. users, guarded by mu of the Client, counts
	// the attempts that have such a connection.
	reserved bool
	users    int
	// wake tells the writer that a frame is queued or that the connection has ended.
	wake chan struct{}
	// wireClosed is set before the client closes wire.
	wireClosed atomic.Bool

	// writeMu is held from dequeue until its frames are written, so they reach the node in the order of inFlight. Only the
	// writer waits for it. It guards buffer, which is the memory of the last write.
	writeMu sync.Mutex
	buffer  []byte

	// mu guards the fields below. It is never held while something blocks.
	mu sync.Mutex
	// queued are the frames that the writer has not taken.
	queued []*attempt
	// inFlight are the frames that it has taken, the oldest first.
	inFlight []*attempt
	bytes    int // of both
	// watchdog calls checkAlive while frames are in flight; watching is set while it is armed.
	watchdog *time.Timer
	watching bool
	// linger is nil unless wire stays open after the connection has ended, and then closes it.
	linger *time.Timer
	// err is why the connection ended; nil before.
	err error
}

var (
	errFull       = errors.New("too many calls are in flight on the connection")
	errUnexpected = errors.New("received a reply with no pending call")
)

func newConn(n *node, c *Client, wire *greeted) *conn {
	cn := &conn{client: c, node: n, wire: wire.Conn, socket: wire.socket, monitor: wire.monitor, login: wire.login, cluster: &wire.cluster, wake: make(chan struct{}, 1)}
	cn.watchdog = time.AfterFunc(silentMin, cn.checkAlive)
	cn.watchdog.Stop()
	return cn
}

// enqueue gives a frame to the writer. If it fails the frame is surely never sent.
func (cn *conn) enqueue(a *attempt) error {
	first, err := cn.add(a)
	if first {
		cn.wakeWriter()
	}
	return err
}

// send is enqueue for a frame that no other frame is likely to follow. The writer exists to join frames into one write, and waking
// it costs more than a write. So send writes the frame itself if it can do that without waiting. It may close the connection, so
// the caller must hold no lock.
func (cn *conn) send(a *attempt) error {
	first, err := cn.add(a)
	if first && !cn.writeNow() {
		cn.wakeWriter()
	}
	return err
}

// writeNow does the work of the writer once, as far as the socket has room. It reports whether nothing is left for the writer.
func (cn *conn) writeNow() bool {
	if !cn.writeMu.TryLock() {
		return false
	}
	defer cn.writeMu.Unlock()
	if cn.socket.Keeps() {
		return false
	}
	frames, more := cn.dequeue()
	if len(frames) == 0 {
		return true // the writer has taken the frame, or the connection has ended
	}
	if _, err := cn.socket.WriteNow(cn.wire, frames); err != nil {
		cn.close(err)
	}
	return !more && !cn.socket.Keeps()
}

// add queues a frame, and reports whether the queue was empty. The caller must then see to it that the queue is written. Upkeep
// overtakes the other queued frames, and may exceed the limits of the connection as much as those of the client.
func (cn *conn) add(a *attempt) (first bool, err error) {
	framesLimit, bytesLimit := int64(framesMax), frameBytesMax
	if a.upkeep {
		framesLimit += callsWaitingMax / upkeepShare
		bytesLimit += bytesWaitingMax / upkeepShare
	}
	cn.mu.Lock()
	defer cn.mu.Unlock()
	switch {
	case cn.err != nil:
		return false, cn.err
	case cn.outstanding.Load() >= framesLimit, cn.bytes > 0 && cn.bytes+len(a.body) > bytesLimit:
		return false, errFull
	}
	at := len(cn.queued)
	if a.upkeep {
		if first := slices.IndexFunc(cn.queued, func(other *attempt) bool { return !other.upkeep }); first >= 0 {
			at = first
		}
	}
	cn.queued = slices.Insert(cn.queued, at, a)
	cn.outstanding.Add(1)
	cn.bytes += len(a.body)
	return len(cn.queued) == 1, nil
}

func (cn *conn) wakeWriter() {
	select {
	case cn.wake <- struct{}{}:
	default: // a signal is pending
	}
}

// cancel gives up a frame and reports whether it was sent. If not, it never will be.
func (cn *conn) cancel(a *attempt) (sent bool) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	a.abandoned = true
	return !a.sentAt.IsZero()
}

// write sends queued frames, many in one write, until the connection ends.
func (cn *conn) write() {
	for range cn.wake {
		for more := true; more; {
			// Let callers that are about to queue their frames go first. With 64 of them that saves
			// three of four writes.
			runtime.Gosched()
			var err error
			if more, err = cn.writeNext(); err != nil {
				cn.close(err)
				return
			}
		}
	}
}

// writeNext writes what writeNow has left, and the next frames. It reports whether it has found any frames.
func (cn *conn) writeNext() (found bool, err error) {
	cn.writeMu.Lock()
	defer cn.writeMu.Unlock()
	if err := cn.socket.Flush(); err != nil {
		return false, err
	}
	frames, _ := cn.dequeue()
	if len(frames) == 0 {
		return false, cn.ended()
	}
	_, err = cn.wire.Write(frames)
	return true, err
}

// ended returns why the connection has ended, or nil.
func (cn *conn) ended() error {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	return cn.err
}

// dequeue moves frames from queued to inFlight, as many as fit one write, and encodes them. From then on they may reach the node.
// It reports whether more frames are queued. The caller holds writeMu until it has written the frames.
func (cn *conn) dequeue() (frames []byte, more bool) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	buffer := cn.buffer[:0]
	now, n := time.Now(), 0
	for ; n < len(cn.queued) && len(buffer) < writeBytesMax; n++ {
		a := cn.queued[n]
		cn.queued[n] = nil
		if a.abandoned {
			cn.remove(a)
			continue
		}
		a.sentAt = now
		cn.inFlight = append(cn.inFlight, a)
		buffer = appendFrame(buffer, a)
	}
	if cn.queued = cn.queued[n:]; len(cn.queued) == 0 {
		cn.queued = nil
	}
	if len(buffer) > 0 && !cn.watching {
		cn.watching = true
		cn.watchdog.Reset(silentMin)
	}
	if cap(buffer) <= writeBytesKept {
		cn.buffer = buffer
	}
	return buffer, len(cn.queued) > 0
}

// remove subtracts a frame from the totals.
func (cn *conn) remove(a *attempt) {
	cn.outstanding.Add(-1)
	cn.bytes -= len(a.body)
}

// silenceMax returns how long a connection may be silent while this frame is the oldest.
func silenceMax(a *attempt) time.Duration { return max(a.timeout, silentMin) }

// silence returns how long the oldest frame in flight has waited without any progress on the connection. cn.mu must
// be held.
func (cn *conn) silence() time.Duration {
	return min(time.Since(cn.inFlight[0].sentAt), cn.monitor.silence())
}

// isStalled reports whether the connection has been silent for silentMin while a frame waits.
func (cn *conn) isStalled() bool {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	return len(cn.inFlight) > 0 && cn.silence() >= silentMin
}

// checkAlive closes the connection if the oldest frame in flight is overdue and no bytes
// advanced meanwhile: the node is stopped or cannot be reached. Before that, it has a silent node compared with others.
func (cn *conn) checkAlive() {
	cn.mu.Lock()
	cn.watching = cn.err == nil && len(cn.inFlight) > 0
	if !cn.watching {
		cn.mu.Unlock()
		return
	}
	silence := cn.silence()
	left := max(silenceMax(cn.inFlight[0]), time.Duration(cn.slowCallTime.Load())) - silence
	if left > 0 {
		cn.watchdog.Reset(min(left, silentMin-silence%silentMin))
	}
	cn.mu.Unlock()
	if left <= 0 {
		cn.close(errNoAnswer)
	}
	if left > 0 && silence >= silentMin {
		cn.client.reportStall(cn.node)
	}
}

// margin returns how much earlier than the client a node must give up: the node knows the outcome
// of a call, and the client does not.
func margin(timeout time.Duration) time.Duration { return min(timeout/10, 100*time.Millisecond) }

// appendFrame appends QUORATE EXECUTE <milliseconds> <calls>, the frame of a call that waits or of long queries, or a question.
func appendFrame(dst []byte, a *attempt) []byte {
	if a.calls == 0 {
		return append(dst, a.body...)
	}
	if a.wait != nil {
		return appendWaitingFrame(dst, a)
	}
	var digits [20]byte
	if a.long > 0 {
		ms := max((a.long - time.Since(a.started)).Milliseconds(), 1) // without the time for the dial
		return resp.AppendCall(dst, "QUORATE", []byte("EXECUTE-LONG"), strconv.AppendInt(digits[:0], ms, 10), a.body)
	}
	left := a.timeout - margin(a.timeout) - max(a.sentAt.Sub(a.started)-a.spare, 0)
	ms := strconv.AppendInt(digits[:0], max(left.Milliseconds(), 1), 10)
	return resp.AppendCall(dst, "QUORATE", []byte("EXECUTE"), ms, a.body)
}

// read hands each answer to the oldest frame until the connection ends, and returns why it did.
func (cn *conn) read(replies *resp.ReplyReader) error {
	for {
		value, err := replies.Read()
		if err != nil {
			return err
		}
		a := cn.popOldest()
		if a == nil {
			return errUnexpected
		}
		a.result <- result{value: value}
	}
}

// popOldest removes and returns the oldest frame in flight; nil if there is none.
func (cn *conn) popOldest() *attempt {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if len(cn.inFlight) == 0 {
		return nil
	}
	cn.slowCallTime.Store(0)
	a := cn.inFlight[0]
	cn.inFlight[0] = nil
	if cn.inFlight = cn.inFlight[1:]; len(cn.inFlight) == 0 {
		cn.inFlight = nil
	}
	cn.remove(a)
	return a
}

// close ends the connection and fails its frames. Only the first cause counts.
func (cn *conn) close(cause error) {
	cn.mu.Lock()
	if cn.err != nil {
		cn.mu.Unlock()
		return
	}
	// User code may freeze its node for seconds before it ends the process. Only a wire that is still open shows that end.
	gaveUp := cause == errNoAnswer || cause == errLeft
	lingers := gaveUp && slices.ContainsFunc(cn.inFlight, func(a *attempt) bool { return a.userCode })
	if lingers {
		cn.linger = time.AfterFunc(retry.CrashWindow, cn.closeWire)
	}
	cn.err = fmt.Errorf("connection closed: %w", cause)
	cause = cn.err
	queued, inFlight := cn.queued, cn.inFlight
	cn.queued, cn.inFlight = nil, nil
	cn.watchdog.Stop()
	cn.mu.Unlock()

	if !lingers {
		cn.closeWire()
	}
	cn.wakeWriter()
	cn.client.disconnected(cn, cause)
	for _, a := range queued {
		a.result <- result{err: unsent(cause)}
	}
	for _, a := range inFlight {
		a.result <- result{err: cause}
	}
}

// closeWire closes the wire of a connection that has ended.
func (cn *conn) closeWire() {
	cn.mu.Lock()
	if cn.linger != nil {
		cn.linger.Stop()
	}
	cn.mu.Unlock()
	if cn.wireClosed.Swap(true) {
		return
	}
	if cn.socket.Keeps() {
		_ = cn.socket.Close() // the last message of TLS would wait behind those bytes
	}
	_ = cn.wire.Close() // the cause of the end says more
}
