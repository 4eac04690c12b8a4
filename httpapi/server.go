package httpapi

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/sys/rawconn"
	"github.com/quorate/quorate/internal/sys/tlsconn"
)

// Limits of connections.
const (
	headerTimeout = 5 * time.Second
	// receiveTimeout bounds how long a request may take to arrive, or each progressBytes of a large body.
	receiveTimeout = 15 * time.Second
	// idleTimeout is longer than proxies and load balancers keep idle connections, which is a minute
	// by default. If the server closed first, a request could be lost.
	idleTimeout = 2 * time.Minute
	// responseTimeout bounds a request from its first byte to the last one of the response:
	// receiveTimeout to arrive, timeoutMax to run, and as long for the client to read. Progress restarts it.
	responseTimeout = receiveTimeout + timeoutMax + receiveTimeout
	headerBytesMax  = 16 << 10
)

const _ = uint64(responseTimeout - timeoutMax - 1) // the longest call needs time for its response

// newHTTPServer returns a server that limits what one client can use.
func newHTTPServer(handler http.Handler, log *slog.Logger) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	return &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       receiveTimeout,
		WriteTimeout:      responseTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    headerBytesMax,
		Protocols:         protocols,
		// net/http logs only clients that misbehave.
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
}

// Serve serves the connections of listener until Shutdown, and then returns nil. It closes listener.
func (s *Server) Serve(listener net.Listener) error {
	err := s.http.Serve(&limitedListener{Listener: listener, tls: s.config.TLS, places: s.places})
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("serve HTTP on %s: %w", listener.Addr(), err)
}

// Connections returns the number of open connections of Serve.
func (s *Server) Connections() int { return int(s.places.Used()) }

// Shutdown stops accepting connections, answers the calls in flight, and closes the remaining
// connections when ctx ends. It waits at most a second for the rest of a request, and ends backups
// immediately.
func (s *Server) Shutdown(ctx context.Context) error {
	defer s.logQueue.Flush(ctx)
	s.close()
	defer time.AfterFunc(drainGrace, s.drain.closeIncomplete).Stop()
	if err := s.http.Shutdown(ctx); err != nil {
		return fmt.Errorf("wait for HTTP requests in flight: %w", errors.Join(err, s.http.Close()))
	}
	return nil
}

// limitedListener gives each connection one of a limited number of places. For the others it has
// overflowConn.
type limitedListener struct {
	net.Listener
	tls      *tls.Config
	places   *share.Pool
	overflow share.Overflow
}

// Accept implements net.Listener.
func (l *limitedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	share.LimitUnsent(conn)
	if conn = l.limit(rawconn.Wrap(conn)); l.tls != nil {
		conn = tlsconn.Server(conn, l.tls)
	}
	return conn, nil
}

func (l *limitedListener) limit(conn net.Conn) net.Conn {
	caller := share.Caller(conn)
	if l.places.Take(caller, 1) {
		return &limitedConn{conn, sync.OnceFunc(func() { l.places.Return(caller, 1) })}
	}
	l.overflow.Add(conn)
	return overflowConn{conn, &l.overflow}
}

// limitedConn occupies a place until it is closed.
type limitedConn struct {
	net.Conn
	release func()
}

// Close closes the connection and frees its place.
func (c *limitedConn) Close() error {
	defer c.release()
	return c.Conn.Close()
}

// CloseWrite lets net/http send a refusal to a client that is still sending. If it closed the
// connection at once, the client would lose the response.
func (c *limitedConn) CloseWrite() error { return closeWrite(c.Conn) }

func closeWrite(conn net.Conn) error {
	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// overflowConn is a connection that got no place. It is there for one health check or one call of upkeep.
type overflowConn struct {
	net.Conn
	overflow *share.Overflow
}

// Close implements net.Conn.
func (c overflowConn) Close() error {
	c.overflow.Remove(c.Conn)
	return c.Conn.Close()
}

// CloseWrite does the same as that of limitedConn.
func (c overflowConn) CloseWrite() error { return closeWrite(c.Conn) }

// admitOverflow refuses a request on a connection that got no place, unless it is a health check or upkeep. If it
// returns true, release must be called after the request.
func (s *Server) admitOverflow(w http.ResponseWriter, r *http.Request) (release func(), ok bool) {
	conn := r.Context().Value(connKey{})
	if secure, ok := conn.(*tlsconn.Conn); ok {
		conn = secure.Conn
	}
	over, isOver := conn.(overflowConn)
	if !isOver {
		return func() {}, true
	}
	w.Header().Set("Connection", "close")
	if isProbe(r) {
		return func() {}, true
	}
	if s.isUpkeep(r) {
		if release, ok := over.overflow.Keep(over.Conn, share.Caller(over)); ok {
			r.Header = r.Header.Clone()
			r.Header.Del(waitHeader) // a waiter must not occupy the place of renewals
			r.Body = http.MaxBytesReader(w, r.Body, bridge.UpkeepBytesMax)
			return release, true
		}
	}
	sendFailureTo(w, r, s.failed(nil, quorate.Errorf(quorate.CodeOverloaded, "too many connections are open, most of them from your address or from another address that exceeds its share")))
	return nil, false
}

// isUpkeep reports whether a request calls an operation that is upkeep.
func (s *Server) isUpkeep(r *http.Request) bool {
	name, _ := splitName(strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/v1/"), "/"))
	return r.Method == http.MethodPost && r.ContentLength <= bridge.UpkeepBytesMax && bridge.Service(s.config.Service).IsUpkeep(name, nil)
}
