package httpapi

import (
	"io"
	"net/http"
	"slices"
	"time"
)

// progressBytes is how much of a body or response extends the deadlines of its connection. If single bytes did, a
// client could hold memory indefinitely at no cost. A body needs 4.3 KiB/s, and a response 0.7 KiB/s.
const progressBytes = 64 << 10

// extendingBody is a request body whose progress extends the deadlines of Serve.
type extendingBody struct {
	io.ReadCloser
	control *http.ResponseController
	// received counts the bytes since the last extension.
	received int
}

// Read implements io.Reader.
func (b *extendingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p[:min(len(p), progressBytes-b.received)]) // a read of a chunked body fills p
	b.received += n
	// After the end of the body, a read deadline would cancel the call.
	if err == nil && b.received == progressBytes {
		b.received = 0
		_ = b.control.SetReadDeadline(time.Now().Add(receiveTimeout)) // if these fail, so does the next read
		_ = b.control.SetWriteDeadline(time.Now().Add(responseTimeout))
	}
	return n, err
}

// extendingWriter writes a response whose client has responseTimeout for each progressBytes.
type extendingWriter struct{ response http.ResponseWriter }

// Write implements io.Writer.
func (w extendingWriter) Write(p []byte) (written int, err error) {
	control := http.NewResponseController(w.response)
	for piece := range slices.Chunk(p, progressBytes) {
		_ = control.SetWriteDeadline(time.Now().Add(responseTimeout)) // a server of the user's own may have no deadlines
		n, err := w.response.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}
