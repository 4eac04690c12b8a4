package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	// streamReadBytes is the size of one read of the sender's body. It is less than chunkBytesMax,
	// cheap to copy, and large enough that the frame around it does not matter.
	streamReadBytes = 256 << 10

	// streamAheadBytes is how far the sender reads ahead of the connection: 17 ms at 1 Gbit/s.
	streamAheadBytes = 2 << 20
)

const _ = uint(chunkBytesMax - streamReadBytes) // must not be negative

// streamStallMax is how long a sender may send nothing but pings. It reads up to streamReadBytes from
// its disk before each chunk.
const streamStallMax = 30 * time.Second

var (
	// errAnswered closes the connection of a stream that was answered.
	errAnswered = errors.New("answered")
	// errCancelled closes the connection of a stream whose sender stops early.
	errCancelled = errors.New("cancelled by the sender")
)

// Stream sends header and then all of body to the stream handler of a method, on its own
// connection, and returns the handler's answer. The handler may answer before it has read all; then
// the rest is not sent.
//
// If body fails, the handler gets the reason and Stream returns the error of body. If ctx is
// cancelled, the connection is closed. In both cases the handler can tell that the body is
// incomplete. Stream calls body.Read on the goroutine of its caller, and ctx cannot interrupt it.
// Errors are those of Call.
func (t *Transport) Stream(ctx context.Context, to Member, method Method, header []byte, body io.Reader) ([]byte, error) {
	answer, err := t.stream(ctx, to, frame{method: method, form: formCall, body: header}, body)
	if err != nil {
		return nil, t.callFailed(to, Bulk, method, err)
	}
	return answer, nil
}

// stream is Stream without the description of errors.
func (t *Transport) stream(ctx context.Context, to Member, header frame, body io.Reader) ([]byte, error) {
	if len(header.body) > chunkBytesMax {
		return nil, unsent(fmt.Errorf("header of %d bytes, limit %d", len(header.body), chunkBytesMax))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()
	conn, err := t.dial(ctx, to, Bulk)
	if err != nil {
		return nil, t.closedError(err)
	}
	defer t.untrack(conn)
	s := &sender{transport: t, to: to, writer: newFrameWriter(&t.counters, 0)}
	s.writer.setConn(conn)
	answer, err := s.send(ctx, header, body)
	return answer, t.closedError(err)
}

// sender is the dialer's end of one stream.
type sender struct {
	transport *Transport
	to        Member
	writer    *frameWriter
	// answer and failure are the result. They are set before the reader ends; failure is nil if
	// there is an answer.
	answer  []byte
	failure error
}

// send sends the stream and waits for the answer.
func (s *sender) send(ctx context.Context, header frame, body io.Reader) ([]byte, error) {
	if err := s.writer.append(header); err != nil {
		return nil, unsent(err)
	}
	// Close the connection at once when ctx is cancelled, even while body.Read blocks.
	defer context.AfterFunc(ctx, func() { s.writer.close(ctx.Err()) })()
	var both sync.WaitGroup
	both.Go(func() { s.writer.write(s.transport.config.PingInterval, s.writer.ping) })
	both.Go(s.read)
	failed := s.pump(body)
	if failed == nil {
		<-s.writer.closed
	}
	s.writer.close(errCancelled)
	both.Wait()

	var remote *RemoteError
	switch {
	case s.failure == nil:
		return s.answer, nil
	case failed != nil:
		return nil, maybeSent(failed)
	case errors.As(s.failure, &remote):
		return nil, remote
	case ctx.Err() != nil:
		return nil, maybeSent(ctx.Err())
	default:
		return nil, s.failure
	}
}

// read waits for the answer and then closes the connection. The receiver sends pings even while its
// handler is slow, so a silent receiver is dead. The writer has no such limit, because a slow
// receiver may block it.
func (s *sender) read() {
	frames := s.writer.frames(s.transport.config.DeadAfter, Bulk, formPing)
	for {
		f, err := frames.next(nil)
		if err == nil {
			s.transport.counters.framesIn.Add(1)
		}
		switch {
		case err != nil:
			s.failure = maybeSent(err)
		case f.form == formPing:
			s.writer.notePing(f)
			continue
		case f.form == formAnswer:
			s.answer, err = f.body, errAnswered
		case f.form == formFailure:
			s.failure, err = remoteError(s.to, f), errAnswered
		default:
			err = fmt.Errorf("%w: form %d from a receiver", errMalformed, f.form)
			s.failure = maybeSent(err)
		}
		s.writer.close(err)
		return
	}
}

// pump sends body in chunks and then its end, until the connection is closed. It returns the error
// of body, if there was one.
func (s *sender) pump(body io.Reader) error {
	buffer := make([]byte, streamReadBytes)
	for {
		n, err := body.Read(buffer)
		if n > 0 && s.queue(frame{form: formChunk, body: buffer[:n]}) != nil {
			return nil
		}
		switch {
		case err == io.EOF: // not errors.Is: an error that wraps io.EOF is a failure
			s.queue(frame{form: formEnd}) // an error means that the connection is closed
			return nil
		case err != nil:
			text := err.Error()
			s.queue(frame{form: formAbort, body: []byte(text[:min(len(text), errorBytesMax)])})
			s.writer.waitBacklog(0)
			return fmt.Errorf("read the body of the stream: %w", err)
		case s.writer.closeCause() != nil:
			return nil
		}
	}
}

// queue gives a frame to the writer once its queue is short enough.
func (s *sender) queue(f frame) error {
	if err := s.writer.waitBacklog(streamAheadBytes); err != nil {
		return err
	}
	return s.writer.append(f)
}

// serveStream serves the one stream of a Bulk connection. The reader passes each chunk to the
// goroutine of the handler and waits until it is taken.
func (in *incoming) serveStream(frames *frameReader) error {
	header, err := frames.next(nil)
	if err != nil {
		return err
	}
	in.transport.counters.framesIn.Add(1)
	if header.form != formCall {
		return fmt.Errorf("%w: form %d where a stream begins", errMalformed, header.form)
	}
	body := &streamBody{ctx: in.ctx, chunks: make(chan []byte), recycled: make(chan []byte, 2), answered: make(chan struct{})}
	var handler sync.WaitGroup
	handler.Go(func() {
		if err := in.handleStream(header, body); err != nil {
			in.end(err)
		}
	})
	err = in.readChunks(frames, body)
	// Do not wrap err: it may be the io.EOF of the connection, and the handler must not mistake it
	// for the end of the stream.
	body.finish(fmt.Errorf("%w: %v", ErrAborted, err))
	in.end(err)
	handler.Wait()
	return err
}

// handleStream runs the handler and queues its answer. The dialer closes the connection when it has
// the answer.
func (in *incoming) handleStream(header frame, body *streamBody) (err error) {
	defer close(body.answered)
	handle, ok := in.transport.handlers.streams[header.method]
	if !ok {
		return in.answer(header.id, nil, fmt.Errorf("method %d is not served on %s connections", header.method, in.class))
	}
	defer in.recoverPanic(header.method, &err)
	answer, failure := handle(in.ctx, in.from, header.body, body)
	return in.answer(header.id, answer, failure)
}

// readChunks reads until the connection is closed, so that the handler is cancelled even if that
// happens after the stream was complete.
func (in *incoming) readChunks(frames *frameReader, body *streamBody) error {
	progress := time.Now()
	for {
		f, err := frames.next(body.spare())
		if err != nil {
			return err
		}
		in.transport.counters.framesIn.Add(1)
		switch {
		case f.form == formPing:
			if stalled := time.Since(progress); !body.finished && stalled > streamStallMax {
				return fmt.Errorf("the sender has sent nothing of the stream for %v", stalled)
			}
		case body.finished:
			return fmt.Errorf("%w: form %d after the end of a stream", errMalformed, f.form)
		case f.form == formChunk:
			body.deliver(f.body)
			if len(f.body) > 0 {
				progress = time.Now() // after the handler has taken it, which may be slow
			}
		case f.form == formEnd:
			body.finish(io.EOF)
		case f.form == formAbort:
			body.finish(fmt.Errorf("%w: %s", ErrAborted, f.body))
		default:
			return fmt.Errorf("%w: form %d within a stream", errMalformed, f.form)
		}
	}
}

// streamBody is the body that a handler reads. The reader of the connection calls deliver, spare
// and finish; the handler calls Read, on one goroutine.
type streamBody struct {
	ctx context.Context
	// chunks passes chunks to the handler. It is closed after end is set.
	chunks chan []byte
	end    error
	// recycled passes the memory of used chunks back.
	recycled chan []byte
	// answered is closed when the handler has returned.
	answered chan struct{}
	// finished is true once chunks is closed. Only the reader uses it.
	finished bool
	// chunk is the memory of the current chunk, and rest is its unread part. Only the handler uses
	// them.
	chunk, rest []byte
}

// Read implements io.Reader.
func (b *streamBody) Read(p []byte) (int, error) {
	for len(b.rest) == 0 {
		if b.chunk != nil {
			b.recycled <- b.chunk // never blocks: there are two chunks, and room for two
			b.chunk = nil
		}
		chunk, open := <-b.chunks
		if !open {
			return 0, b.end
		}
		b.chunk, b.rest = chunk, chunk
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}

// deliver waits until the handler takes the chunk or has returned.
func (b *streamBody) deliver(chunk []byte) {
	select {
	case b.chunks <- chunk:
	case <-b.answered:
	case <-b.ctx.Done():
	}
}

// spare returns memory for the next chunk, or nil if there is none yet.
func (b *streamBody) spare() []byte {
	select {
	case chunk := <-b.recycled:
		return chunk
	default:
		return nil
	}
}

// finish ends the body with err. Only the first call counts.
func (b *streamBody) finish(err error) {
	if b.finished {
		return
	}
	b.finished, b.end = true, err
	close(b.chunks)
}
