package backup

import (
	"context"
	"fmt"
	"io"
	"time"
)

// stallAfter is the time without progress after which a request is reported and canceled. A store has tighter limits
// of its own if it can; a hung file system cannot.
const stallAfter = 5 * time.Minute

var errStalled = fmt.Errorf("no progress for %v", stallAfter)

// watchedStore is a Store in which no request stalls unnoticed.
type watchedStore struct {
	Store
	reporter *reporter
}

// watchdog watches one request.
type watchdog struct {
	timer *time.Timer
	stop  func()
}

func (s watchedStore) watch(ctx context.Context) (context.Context, watchdog) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(stallAfter, func() {
		s.reporter.report(waitingForStore, errStalled)
		cancel(errStalled)
	})
	return ctx, watchdog{timer, func() {
		timer.Stop()
		cancel(nil)
		if context.Cause(ctx) == errStalled {
			s.reporter.report(waitingForStore, nil) // the caller reports the error of the request
		}
	}}
}

// Put implements Store.
func (s watchedStore) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	ctx, dog := s.watch(ctx)
	defer dog.stop()
	return s.Store.Put(ctx, name, func(w io.Writer) error { return write(watchedWriter{w, dog}) })
}

// Get implements Store.
func (s watchedStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	ctx, dog := s.watch(ctx)
	file, err := s.Store.Get(ctx, name)
	if err != nil {
		dog.stop()
		return nil, err
	}
	return watchedReader{ctx, file, dog}, nil
}

// List implements Store.
func (s watchedStore) List(ctx context.Context, prefix string) ([]Object, error) {
	ctx, dog := s.watch(ctx)
	defer dog.stop()
	return s.Store.List(ctx, prefix)
}

// Delete implements Store.
func (s watchedStore) Delete(ctx context.Context, name string) error {
	if err := ctx.Err(); err != nil {
		return err // a directory ignores the context
	}
	ctx, dog := s.watch(ctx)
	defer dog.stop()
	return s.Store.Delete(ctx, name)
}

type watchedWriter struct {
	w   io.Writer
	dog watchdog
}

// Write implements io.Writer.
func (w watchedWriter) Write(p []byte) (int, error) {
	defer w.dog.timer.Reset(stallAfter)
	return w.w.Write(p)
}

type watchedReader struct {
	ctx  context.Context
	file io.ReadCloser
	dog  watchdog
}

// Read implements io.Reader.
func (r watchedReader) Read(p []byte) (int, error) {
	if err := context.Cause(r.ctx); err != nil {
		return 0, err // a file in a directory has no context
	}
	defer r.dog.timer.Reset(stallAfter)
	return r.file.Read(p)
}

// Close implements io.Closer.
func (r watchedReader) Close() error {
	defer r.dog.stop()
	return r.file.Close()
}
