package httpapi

import (
	"mime"
	"net/http"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/sys/httpserver"
)

// By the HTML standard, an EventSource connects again when its stream ends, and gives up permanently at any status
// but 200. So it gets a temporary error as an event, and a permanent one as a status.

const (
	eventStream = "text/event-stream"
	lastEventID = "Last-Event-ID"
	// retryField makes an EventSource connect again after a second, like the header Retry-After of other clients.
	retryField = "retry: 1000\n"
)

// acceptsEvents reports whether a request names server-sent events in its header Accept, with a weight above 0.
func acceptsEvents(r *http.Request) bool {
	for entry := range strings.SplitSeq(strings.Join(r.Header.Values("Accept"), ","), ",") {
		if name, parameters, _ := mime.ParseMediaType(entry); name == eventStream {
			weight, err := strconv.ParseFloat(parameters["q"], 64)
			return err != nil || weight > 0
		}
	}
	return false
}

// isTemporary reports whether the same request may succeed later.
func (f *failure) isTemporary() bool { return f.status == http.StatusServiceUnavailable }

// appendEvent appends the failure as an event of the type error.
func (f failure) appendEvent(dst []byte) []byte {
	if f.isTemporary() {
		dst = append(dst, retryField...)
	}
	f.effect = false // a stream changes nothing
	return append(f.append(append(dst, "event: error\ndata: "...)), '\n')
}

// sendFailureTo is sendFailure for a request that may be from an EventSource.
func sendFailureTo(w http.ResponseWriter, r *http.Request, f failure) {
	if r.Method != http.MethodGet || !f.isTemporary() || !acceptsEvents(r) {
		sendFailure(w, f)
		return
	}
	var text []byte
	// By the standard, an event without an id in a new stream makes the client forget where to resume.
	if id := r.Header.Get(lastEventID); id != "" && !strings.ContainsAny(id, "\r\n") {
		text = []byte("id: " + id + "\n")
	}
	httpserver.BeginStream(w, eventStream)
	_, _ = w.Write(f.appendEvent(text)) // an error means that the client is gone
}
