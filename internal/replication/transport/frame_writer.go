package transport

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/sys/nowait"
)

const (
	// queueBytesMax bounds the bytes that wait to be written on one connection. It fits two of the
	// largest frames, which take 0.5 s at 1 Gbit/s.
	queueBytesMax = 64 << 20

	// writeBytesMax is the size of the largest write. Each write may take DeadAfter, and longer
	// while the other side reports progress (progress.go).
	writeBytesMax = 128 << 10

	// spareBytesMax is the largest buffer that a connection keeps for its next batch.
	spareBytesMax = 1 << 20
)

var (
	// errFull is returned when queueBytesMax is reached.
	errFull = fmt.Errorf("busy: %d MiB are waiting to be written", queueBytesMax>>20)
	// errSilent closes a connection whose other side sends nothing.
	errSilent = errors.New("the other side is silent")
)

// frameWriter writes the frames of one connection and notes when bytes last arrived. Both ends of
// every connection have one.
//
//	callers   append their frame to queued, with a short lock, and wake ...
//	writer    ... one goroutine, which takes all of queued and writes it
//
// So a busy writer sends the frames of many callers with one system call. But waking the writer
// costs more than a write. So a caller that expects no further frames takes the writer's place, if
// that is free, and writes what the socket accepts without waiting (push).
//
// Invariants:
//
//   - Only the holder of writeMu takes frames from queued and writes them, so they keep their order.
//   - A caller never waits for the socket or for writeMu. It wakes the writer for whatever it leaves unwritten.
type frameWriter struct {
	counters *counters
	// timeout bounds one write; zero is unlimited.
	timeout time.Duration
	// conn is set before the writer starts. socket is the same connection below TLS.
	conn   net.Conn
	socket *nowait.Conn

	// wake tells the writer that frames wait; drained tells one waiting stream that some were
	// written; closed is closed by close.
	wake, drained, closed chan struct{}

	// lastRead is when the last bytes arrived, as the time since started.
	lastRead atomic.Int64
	started  time.Time
	// progress is when a slow frame last advanced.
	progress moment

	// writeMu is held from nextBatch until releaseBatch.
	writeMu sync.Mutex

	// mu guards the fields below. It is not held during I/O.
	mu sync.Mutex
	// queued holds whole frames in the order in which they will be sent. Invariant: len(queued) +
	// writing <= queueBytesMax.
	queued []byte
	// writing counts the bytes that the writer has taken and not yet written.
	writing int
	// spare is the memory of the last batch.
	spare []byte
	// cause is why the connection was closed; nil before.
	cause error
}

func newFrameWriter(counters *counters, patience time.Duration) *frameWriter {
	return &frameWriter{
		counters: counters,
		timeout:  patience,
		wake:     make(chan struct{}, 1),
		drained:  make(chan struct{}, 1),
		closed:   make(chan struct{}),
		started:  time.Now(),
	}
}

// setConn sets the connection, which must be built on a result of wrapSocket.
func (w *frameWriter) setConn(conn net.Conn) { w.conn, w.socket = conn, socketOf(conn) }

// append queues a frame for the writer. After an error, the frame is not queued.
func (w *frameWriter) append(f frame) error {
	err := w.add(f)
	if err == nil {
		signal(w.wake)
	}
	return err
}

// add queues a frame, and must be followed by push. After an error, the frame is not queued.
func (w *frameWriter) add(f frame) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cause != nil {
		return w.cause
	}
	if len(w.queued)+w.writing+frameHeaderBytes+len(f.body) > queueBytesMax {
		return errFull
	}
	w.queued = appendFrame(w.queued, f)
	w.counters.framesOut.Add(1)
	return nil
}

// push sees to it that the queued frames are written. If now is true, which needs a connection, it tries that on the calling
// goroutine. It never blocks.
func (w *frameWriter) push(now bool) {
	if !now || !w.writeNow() {
		signal(w.wake)
	}
}

// writeNow writes the queued frames as far as the socket has room, and reports whether it has written them all.
func (w *frameWriter) writeNow() bool {
	if !w.writeMu.TryLock() {
		return false
	}
	defer w.writeMu.Unlock()
	if w.socket.Keeps() {
		return false
	}
	// The limit bounds the time of the caller, and what the socket keeps.
	batch := w.nextBatch(writeBytesMax)
	if len(batch) == 0 {
		return w.backlog() == 0 // another goroutine may have taken the frames
	}
	defer w.releaseBatch(batch)
	w.extendWriteDeadline()
	n, err := w.socket.WriteNow(w.conn, batch)
	w.counters.bytesOut.Add(uint64(n))
	if err != nil {
		w.close(fmt.Errorf("write: %w", err))
	}
	return !w.socket.Keeps()
}

// ping queues a ping. If the queue is full, its frames show as well that this side is alive.
func (w *frameWriter) ping() error {
	if err := w.append(frame{form: formPing}); err != nil && !errors.Is(err, errFull) {
		return err
	}
	return nil
}

// signal wakes the goroutine that waits on ch, now or the next time it waits.
func signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// write is the writer goroutine. It calls tick periodically. It ends with the connection, or with
// the first error of a write or of tick.
func (w *frameWriter) write(every time.Duration, tick func() error) {
	beat := cadence.After(every)
	for {
		var err error
		select {
		case <-w.wake:
			err = w.flush()
		case <-beat:
			beat = cadence.After(every)
			err = tick()
		case <-w.closed:
			return
		}
		if err != nil {
			w.close(err)
			return
		}
	}
}

// flush writes until the queue is empty.
func (w *frameWriter) flush() error {
	w.writeMu.Lock()
	defer w.writeMu.Unlock()
	if err := w.socket.Flush(); err != nil { // writeNow has set its deadline
		return fmt.Errorf("write: %w", err)
	}
	for batch := w.nextBatch(queueBytesMax); len(batch) > 0; batch = w.nextBatch(queueBytesMax) {
		if err := w.writeBatch(batch); err != nil {
			return fmt.Errorf("write: %w", err)
		}
		w.releaseBatch(batch)
	}
	return nil
}

// writeBatch writes a batch in pieces.
func (w *frameWriter) writeBatch(batch []byte) error {
	for piece := range slices.Chunk(batch, writeBytesMax) {
		w.extendWriteDeadline()
		n, err := w.conn.Write(piece)
		w.counters.bytesOut.Add(uint64(n))
		if err != nil {
			return err
		}
	}
	return nil
}

// extendWriteDeadline gives the current or next write the full timeout.
func (w *frameWriter) extendWriteDeadline() {
	if w.timeout > 0 {
		w.conn.SetWriteDeadline(time.Now().Add(w.timeout))
	}
}

// nextBatch takes all waiting frames, or none if they have more than bytesMax.
func (w *frameWriter) nextBatch(bytesMax int) []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queued) == 0 || len(w.queued) > bytesMax {
		return nil
	}
	batch := w.queued
	w.queued, w.spare = w.spare, nil
	w.writing = len(batch)
	return batch
}

// releaseBatch keeps the memory of a batch for the next one.
func (w *frameWriter) releaseBatch(batch []byte) {
	w.mu.Lock()
	w.writing = 0
	if cap(batch) <= spareBytesMax {
		w.spare = batch[:0]
	}
	w.mu.Unlock()
	signal(w.drained)
}

// backlog returns the number of bytes not yet written.
func (w *frameWriter) backlog() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.queued) + w.writing
}

// waitBacklog waits until at most limit bytes are not yet written, or the connection is closed.
// Only one goroutine may wait.
func (w *frameWriter) waitBacklog(limit int) error {
	for w.backlog() > limit {
		select {
		case <-w.drained:
		case <-w.closed:
			return w.closeCause()
		}
	}
	return nil
}

// close closes the connection. The first cause is kept.
func (w *frameWriter) close(cause error) {
	invariant.Must(cause != nil, "a connection ends with a cause")
	w.mu.Lock()
	first := w.cause == nil
	if first {
		w.cause = cause
		w.queued, w.spare = nil, nil
		close(w.closed)
	}
	w.mu.Unlock()
	if first && w.conn != nil {
		w.conn.Close()
	}
}

// closeCause returns why the connection was closed, or nil.
func (w *frameWriter) closeCause() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cause
}

// markRead notes that bytes arrived.
func (w *frameWriter) markRead() { w.lastRead.Store(int64(time.Since(w.started))) }

// silentFor returns how long nothing has arrived.
func (w *frameWriter) silentFor() time.Duration {
	return time.Since(w.started) - time.Duration(w.lastRead.Load())
}

// frames returns a reader of the connection's frames. If timeout is above zero, a read that gets no
// byte for so long fails with errSilent. The progress of slow frames is reported in frames of the form report.
func (w *frameWriter) frames(patience time.Duration, class Class, report form) *frameReader {
	monitor := &readMonitor{writer: w, timeout: patience, report: report}
	monitor.frames = newFrameReader(monitor, class.bodyBytesMax())
	return monitor.frames
}

// readMonitor reads a connection and notes when bytes arrive.
type readMonitor struct {
	writer  *frameWriter
	frames  *frameReader
	timeout time.Duration
	report  form
	// waited is the time spent waiting for the rest of a body, since the last report or the last wait for a header.
	waited time.Duration
}

func (e *readMonitor) Read(p []byte) (int, error) {
	began := time.Now()
	if e.timeout > 0 {
		e.writer.conn.SetReadDeadline(began.Add(e.timeout))
	}
	n, err := e.writer.conn.Read(p)
	if n > 0 {
		e.writer.markRead()
		e.writer.counters.bytesIn.Add(uint64(n))
		e.noteWait(began)
	}
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		err = errSilent
	}
	return n, err
}

// noteWait reports progress once in each progressInterval that a body takes to arrive.
func (e *readMonitor) noteWait(began time.Time) {
	if !e.frames.inBody {
		e.waited = 0
		return
	}
	e.waited += time.Since(began)
	if e.waited >= progressInterval {
		e.waited = 0
		e.writer.reportProgress(e.report)
	}
}

var _ io.Reader = (*readMonitor)(nil)
