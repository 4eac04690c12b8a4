package screen

import (
	"context"
	"io"
)

// interruptibly returns the result of a read or a write, or the error of ctx as soon as that ends. No call can cancel a
// transfer on standard input or output, so it then continues in the background, and keeps its buffer.
func interruptibly(ctx context.Context, transfer func([]byte) (int, error), buffer []byte) (int, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	type result struct {
		n   int
		err error
	}
	done := make(chan result, 1)
	go func() {
		n, err := transfer(buffer)
		done <- result{n, err}
	}()
	select {
	case r := <-done:
		return r.n, r.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// transferBytesMax bounds the buffers of the types below.
const transferBytesMax = 256 << 10

// InterruptibleReader fails when its context ends, even while a pipe delivers nothing.
type InterruptibleReader struct {
	Context context.Context
	From    io.Reader
	// buffer is reused until the context ends. unread is its part that Read has yet to return, and err follows that part.
	buffer, unread []byte
	err            error
}

// Read implements io.Reader.
func (r *InterruptibleReader) Read(p []byte) (int, error) {
	if r.buffer == nil {
		r.buffer = make([]byte, transferBytesMax)
	}
	if len(r.unread) == 0 && r.err == nil {
		var n int
		n, r.err = interruptibly(r.Context, r.From.Read, r.buffer)
		r.unread = r.buffer[:n]
	}
	if len(r.unread) == 0 {
		return 0, r.err
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// Name returns the name of the file, for error messages.
func (r *InterruptibleReader) Name() string {
	if file, ok := r.From.(interface{ Name() string }); ok {
		return file.Name()
	}
	return "the backup"
}

// InterruptibleWriter fails when its context ends, even while nobody reads a pipe.
type InterruptibleWriter struct {
	Context context.Context
	To      io.Writer
	// buffer is reused until the context ends.
	buffer []byte
}

// Write implements io.Writer.
func (w *InterruptibleWriter) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		if err := w.Context.Err(); err != nil {
			return written, err
		}
		w.buffer = append(w.buffer[:0], p[written:min(len(p), written+transferBytesMax)]...)
		var n int
		n, err = interruptibly(w.Context, w.To.Write, w.buffer)
		written += n
	}
	return written, err
}
