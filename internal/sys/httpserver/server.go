// Package httpserver is the server behind every HTTP port of a program: the built-in API, server.ServeHandler and the profiles.
//
// It adds to http.Server what all of them need: a limit on connections (package clientport), one idle timeout, panics in the
// node's log, and a stop that answers every request that it has begun to handle (stop.go). Routes, logins and the other time limits are
// left to its callers.
package httpserver

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/sys/clientport"
	"github.com/quorate/quorate/internal/sys/stopsignal"
)

// idleTimeout is longer than proxies and load balancers keep idle connections, which is a minute
// by default. If the server closed first, a request could be lost.
const idleTimeout = 2 * time.Minute

// Config configures a Server.
type Config struct {
	// Handler also gets the requests on connections that have no place, and must refuse most of them: see IsOverflow.
	Handler http.Handler
	// Base has the values of the context of each request. Default: none.
	Base context.Context
	// Log receives panics and failures to accept a connection.
	Log *slog.Logger
	// Connections limits the connections, unless Serve gets a *clientport.Listener, which has its own limit.
	Connections int
	// The fields of http.Server with the same names.
	ReadHeaderTimeout, ReadTimeout, WriteTimeout time.Duration
	MaxHeaderBytes                               int
	Protocols                                    *http.Protocols
	ConnContext                                  func(context.Context, net.Conn) context.Context
	// Wrap, if not nil, returns the connection that net/http uses instead of an accepted one.
	Wrap func(net.Conn) net.Conn
	// ReportsArrival says that Handler calls Arrived. Otherwise a stop waits for each request whose header has arrived, such as an upload.
	ReportsArrival bool
}

// Server serves HTTP on some listeners.
type Server struct {
	config Config
	http   *http.Server
	places *share.Places
	// stopping is the signal in the context of each request. base is the parent of those contexts, and ends with Close.
	stopping, base context.Context
	signal, cancel context.CancelFunc
	// open is the set of the *connection that are open, or still have a handler. byOuter finds them by the net.Conn that net/http
	// knows, until they are hijacked.
	open, byOuter syncmap.Map

	// mu guards the fields below.
	mu sync.Mutex
	// ports has the listeners whose Serve has not returned.
	ports map[*clientport.Listener]struct{}
	// closed is set once no further listener is served.
	closed bool
}

// New returns a Server.
func New(config Config) *Server {
	s := &Server{config: config, places: share.NewPlaces(config.Connections), ports: make(map[*clientport.Listener]struct{})}
	s.stopping, s.signal = context.WithCancel(context.Background())
	values := context.WithoutCancel(cmp.Or(config.Base, context.Background()))
	s.base, s.cancel = context.WithCancel(stopsignal.With(WithLog(values, config.Log), s.stopping))
	s.http = &http.Server{
		Handler:           http.HandlerFunc(s.handle),
		ReadHeaderTimeout: config.ReadHeaderTimeout,
		ReadTimeout:       config.ReadTimeout,
		WriteTimeout:      config.WriteTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    config.MaxHeaderBytes,
		Protocols:         config.Protocols,
		ErrorLog:          log.New(errorLog{config.Log}, "", 0),
		BaseContext:       func(net.Listener) context.Context { return s.base },
		ConnContext:       s.connContext,
		ConnState:         s.connState,
	}
	return s
}

// Serve serves the connections of a listener until Shutdown or Close, and then returns nil. It closes the listener.
func (s *Server) Serve(listener net.Listener) error {
	port, ok := listener.(*clientport.Listener)
	if !ok {
		port = clientport.New(listener, clientport.Config{Places: s.places})
	}
	defer port.Close()
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	port.ServeOverflow(s.config.ReadHeaderTimeout)
	s.ports[port] = struct{}{}
	s.mu.Unlock()

	err := s.http.Serve(trackingListener{port, s})

	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.ports, port)
	if s.closed {
		return nil
	}
	return fmt.Errorf("serve HTTP on %s: %w", listener.Addr(), err)
}

// Connections returns the number of connections that have one of the places of Config.Connections.
func (s *Server) Connections() int { return s.places.Used() }

// handle serves one request.
func (s *Server) handle(w http.ResponseWriter, r *http.Request) {
	c := connectionOf(r.Context())
	if !c.beginRequest(!s.config.ReportsArrival) {
		panic(http.ErrAbortHandler) // the stop has just closed the connection, so the request must have no effect
	}
	defer s.endRequest(c)
	defer s.logPanic(r)
	if s.stopping.Err() != nil || c.socket.IsOverflow() {
		w.Header().Set("Connection", "close") // HTTP/2 turns it into GOAWAY
	}
	s.config.Handler.ServeHTTP(w, r)
}

// logPanic logs the panic of a handler. As in net/http, the response is then aborted, because it may be incomplete.
func (s *Server) logPanic(r *http.Request) {
	p := recover()
	if p == nil {
		return
	}
	if p != http.ErrAbortHandler {
		s.config.Log.Error("panic in a request", "path", r.URL.Path, "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
	}
	panic(http.ErrAbortHandler)
}

// errorLog passes on the lines that net/http logs.
type errorLog struct{ log *slog.Logger }

// Write implements io.Writer.
func (e errorLog) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if strings.HasPrefix(text, "http: Accept error") {
		e.log.Warn("accept an HTTP connection", "error", text)
	} else {
		e.log.Debug("serve an HTTP connection", "error", text) // mostly clients that misbehave, which must not fill the log
	}
	return len(line), nil
}

// logKey is the context key of the log.
type logKey struct{}

// WithLog returns a context for LogOf.
func WithLog(ctx context.Context, log *slog.Logger) context.Context {
	return context.WithValue(ctx, logKey{}, log)
}

// LogOf returns the log of the server that has received a request, or nil.
func LogOf(ctx context.Context) *slog.Logger {
	log, _ := ctx.Value(logKey{}).(*slog.Logger)
	return log
}
