package server

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/sys/httpserver"
	"github.com/quorate/quorate/internal/sys/ports"
	"github.com/quorate/quorate/internal/sys/stopsignal"
)

// startWaitMax is how long a request waits for the node to start, like a call without a deadline.
const startWaitMax = 5 * time.Second

var (
	errNotServing = quorate.Errorf(quorate.CodeUnavailable, "this node is not running: use another node, or retry")
	errExposed    = quorate.Errorf(quorate.CodeForbidden, "without a login, the API is served at localhost and loopback TCP addresses only, and not through a proxy: "+
		"set server.Config.Secret, name the user with auth.As, or set Insecure if a firewall protects the port")
)

// ServeHTTP serves all routes of the port Config.HTTP in your own HTTP server, while Run runs:
//
//	mux.Handle("/quorate/", http.StripPrefix("/quorate", s))
//
// Your server provides TLS and limits connections. If there is no port Config.HTTP, set Config.Node.HTTP to
// the address and the prefix, such as "10.0.0.1:8080/quorate", so that the backup command finds the routes.
//
// Like the port, it refuses unknown host names: see Config.Hosts. Without Config.Secret, Password or Insecure, it
// serves only requests to localhost or a loopback address over TCP, and none with a header that proxies add, such as
// Forwarded, X-Forwarded-For or Via. Neither rule applies to a request whose user an outer handler has set with auth.As.
//
// A proxy on the same machine that adds no header, such as nginx with a plain proxy_pass, looks like a local client. On
// a port that a proxy publishes, therefore, mount the server only with a login, or behind your own authentication.
//
// The backup command uses TLS for these routes if the Redis port has TLS, and trusts a server that uses the ServerTLS of the
// secret. The command health --http needs plain HTTP, and bench --proto http needs routes without a prefix.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !s.config.hasLogin() && !s.config.Insecure && isExposed(r) {
		httpapi.WriteResult(w, nil, httpserver.Refusal{Err: errExposed})
		return
	}
	in, err := s.awaitStart(r.Context())
	if err != nil || !in.mounted.begin() {
		httpapi.WriteError(w, r, httpserver.Refusal{Err: errNotServing})
		return
	}
	defer in.mounted.end()
	in.handler.ServeHTTP(w, r)
}

// awaitStart returns the current instance. While the node starts, it waits for it, unless the server of the request is stopping.
func (s *Server) awaitStart(ctx context.Context) (*instance, error) {
	if in := s.running(); in != nil {
		return in, nil
	}
	ctx, cancel := context.WithTimeout(ctx, startWaitMax)
	defer cancel()
	ctx, release := stopsignal.Until(ctx)
	defer release()
	return s.await(ctx, nil)
}

// isExposed reports whether a request without a user may come from another machine. A host name other than
// localhost points to a proxy, or to a page of another site (DNS rebinding). A Unix socket may have a proxy too.
func isExposed(r *http.Request) bool {
	if acl.OriginOf(r.Context()).Login != "" {
		return false
	}
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	host := (&url.URL{Host: r.Host}).Hostname()
	return !ok || !local.IP.IsLoopback() || !ports.IsLoopback(net.JoinHostPort(host, "0")) || isForwarded(r.Header)
}

// forwardingMarks are parts of the names of headers that proxies add, such as X-Forwarded-For, True-Client-IP,
// CF-Connecting-IP and X-Envoy-External-Address.
var forwardingMarks = []string{"forwarded", "real-ip", "client-ip", "clientip", "connecting-ip", "x-original-", "x-envoy-", "cdn-loop"}

// isForwarded reports whether a proxy has added a header. Any value counts: the visitor may have chosen it.
func isForwarded(header http.Header) bool {
	for name := range header {
		name = strings.ReplaceAll(strings.ToLower(name), "_", "-")
		if name == "via" || slices.ContainsFunc(forwardingMarks, func(mark string) bool { return strings.Contains(name, mark) }) {
			return true
		}
	}
	return false
}

// requests counts the requests in flight in ServeHTTP. The caller's HTTP server knows them, but does not know
// when the node stops.
type requests struct {
	// mu guards the fields below.
	mu    sync.Mutex
	count int
	// idle is nil until close is called. It is closed when count is 0 after that.
	idle chan struct{}
}

// begin counts a request. It returns false after close.
func (r *requests) begin() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.idle != nil {
		return false
	}
	r.count++
	return true
}

func (r *requests) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count--
	if r.idle != nil && r.count == 0 {
		close(r.idle)
	}
}

// close refuses new requests, and returns a channel that is closed when the others have ended.
func (r *requests) close() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.idle = make(chan struct{})
	if r.count == 0 {
		close(r.idle)
	}
	return r.idle
}
