package httpapi

import (
	"errors"
	"log/slog"
	"net/http"
	"reflect"
	"time"

	"github.com/quorate/quorate/internal/base/syncmap"
)

// This file has what a route does behind a middleware whose ResponseWriter has no method Unwrap. Such a wrapper hides the
// connection, so the route may be unable to flush, and cannot extend the server's WriteTimeout.

// wrapperLog names such wrappers in a log, once for each type and fault.
type wrapperLog struct {
	log *slog.Logger
	// named is the set of the wrapperFault that log has.
	named *syncmap.Map
}

type wrapperFault struct {
	wrapper reflect.Type
	fault   string
}

// namedInDefaultLog is wrapperLog.named for ServeWatch.
var namedInDefaultLog syncmap.Map

func (l wrapperLog) blame(r *http.Request, wrapper http.ResponseWriter, level slog.Level, fault string) {
	kind := reflect.TypeOf(wrapper)
	if _, isNamed := l.named.LoadOrStore(wrapperFault{kind, fault}, true); !isNamed {
		l.log.Log(r.Context(), level, fault+": give its ResponseWriter the method Unwrap() http.ResponseWriter, or serve this route outside that middleware",
			"writer", kind.String(), "path", r.URL.Path)
	}
}

// cannotFlush logs the wrapper because of which a feed has failed.
func (l wrapperLog) cannotFlush(r *http.Request, wrapper http.ResponseWriter) {
	l.blame(r, wrapper, slog.LevelError, "a feed cannot be flushed through a middleware")
}

// extendDeadlines keeps the server from ending a request within some time. The body must have been read.
//
// If the server has a WriteTimeout that cannot be extended, the result is how long the request may take instead, and otherwise 0.
// Past that timeout, the server would break the connection, and the reply of a command would be lost.
func (l wrapperLog) extendDeadlines(w http.ResponseWriter, r *http.Request, by time.Duration) (limit time.Duration) {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{}) // a wrapper may hide it, but net/http clears it too after the body
	err := control.SetWriteDeadline(time.Now().Add(by))
	server, _ := r.Context().Value(http.ServerContextKey).(*http.Server)
	if !errors.Is(err, http.ErrNotSupported) || server == nil || server.WriteTimeout <= 0 {
		return 0
	}
	l.blame(r, w, slog.LevelWarn, "feeds and waits end before the server's WriteTimeout, which cannot be extended through a middleware")
	return server.WriteTimeout - server.WriteTimeout/4 // the rest is for the middleware and the response
}
