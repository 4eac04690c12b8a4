package s3

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

// stallError says for how long nothing was sent or received.
type stallError time.Duration

// Error implements error.
func (e stallError) Error() string { return fmt.Sprintf("no progress for %v", time.Duration(e)) }

// sendWatched sends a request, and cancels it if one step takes longer than limit: connecting, sending the next
// bytes, waiting for the headers, or one Read of the answer. The time between two Reads does not count.
func sendWatched(transport http.RoundTripper, r *http.Request, limit time.Duration) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	w := &watchdog{ctx: ctx, cancel: cancel, limit: limit}
	w.timer = time.AfterFunc(limit, func() { cancel(stallError(limit)) })
	r = r.WithContext(ctx)
	if r.Body != nil {
		r.Body = requestBody{r.Body, w}
	}
	response, err := transport.RoundTrip(r)
	w.timer.Stop()
	if err != nil {
		err = w.explain(err)
		w.end()
		return nil, err
	}
	response.Body = responseBody{response.Body, w}
	return response, nil
}

// watchdog cancels one request when its timer fires.
type watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	limit  time.Duration
	timer  *time.Timer
}

// explain replaces the error of a canceled request with the reason.
func (w *watchdog) explain(err error) error {
	if err != nil && err != io.EOF && w.ctx.Err() != nil {
		return context.Cause(w.ctx)
	}
	return err
}

func (w *watchdog) end() {
	w.cancel(nil)
	w.timer.Stop()
}

type requestBody struct {
	io.ReadCloser
	watchdog *watchdog
}

// Read is called when the transport has sent the previous bytes. The transport may still read after an early answer,
// when the caller reuses the memory, but the SDK closes the body before it returns.
func (b requestBody) Read(p []byte) (int, error) {
	b.watchdog.timer.Reset(b.watchdog.limit)
	return b.ReadCloser.Read(p)
}

type responseBody struct {
	io.ReadCloser
	watchdog *watchdog
}

// Read implements io.Reader.
func (b responseBody) Read(p []byte) (int, error) {
	w := b.watchdog
	w.timer.Reset(w.limit)
	n, err := b.ReadCloser.Read(p)
	w.timer.Stop()
	return n, w.explain(err)
}

// Close implements io.Closer.
func (b responseBody) Close() error {
	defer b.watchdog.end()
	return b.ReadCloser.Close()
}
