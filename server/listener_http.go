package server

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"path"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/sys/clientport"
	"github.com/quorate/quorate/internal/sys/httpserver"
	"github.com/quorate/quorate/internal/sys/stopsignal"
)

const (
	// headerWaitMax and requestWaitMax bound the time that a client of ServeHandler takes to send the header of a request,
	// and the whole request.
	headerWaitMax  = 10 * time.Second
	requestWaitMax = time.Minute
	// overflowRequestMax bounds a request on a connection over the limit. It covers a call with the default timeout.
	overflowRequestMax = 10 * time.Second
)

// ServeHandler serves a web application on the port of a Listener. Call it with the arguments of Listener.Serve:
//
//	func serve(ctx context.Context, port net.Listener, n *node.Node) error {
//		return server.ServeHandler(ctx, port, routes(n))
//	}
//
// It is the server of the built-in port, with the same limit on connections and the same idle timeout, and it logs a panic as an
// error in the node's log. The context of a request has the values of ctx, so it works with Login.
//
// When ctx ends, the waits and watches that have the context of a request end with an error that invites a retry. So does the
// context of a hijacked connection, which is closed a second later. Other requests get 10 s to finish while the node is still open.
// ServeHandler then closes their connections, and returns nil. A request that crosses the close of an idle connection, or
// arrives as the port closes, gets no response and has no effect.
//
// A connection over the limit gets one request, which is refused with 503. The exceptions are GET of a path that ends in /livez,
// /readyz or /healthz, and a few small requests that may write, so that sessions are renewed. A port that you open yourself shares
// the process's file descriptors with the other ports, so its clients cannot stop the node either.
//
// It keeps foreign web pages out: it refuses host names other than Hosts(ctx), and writes from pages of other origins, as
// http.CrossOriginProtection does. Config.TrustedOrigins and WithTrusted make exceptions. A front end on such an origin also
// needs CORS headers, which a middleware in handler must set.
//
// A client must send its header within 10 s and its request within a minute. A response has no time limit, and an idle connection is
// closed after 2 minutes. For other rules, run your own http.Server in Listener.Serve.
func ServeHandler(ctx context.Context, port net.Listener, handler http.Handler) error {
	if handler == nil {
		return errors.New("ServeHandler needs a handler")
	}
	if _, isLimited := port.(*clientport.Listener); !isLimited { // the caller has opened or wrapped it
		port = clientport.New(port, clientport.Config{Places: share.NewPlaces(share.BudgetOf(0).Connections()), AddrMayBlock: true})
	}
	log := cmp.Or(httpserver.LogOf(ctx), slog.Default())
	s := httpserver.New(httpserver.Config{
		Handler:           limitOverflow(httpapi.CheckHost(&originCheck{next: handler, trust: trustOf(ctx), log: log}, Hosts(ctx)...)),
		Base:              ctx,
		Log:               log,
		ReadHeaderTimeout: headerWaitMax,
		ReadTimeout:       requestWaitMax,
	})
	served := make(chan error, 1)
	go func() { served <- s.Serve(port) }()
	var err error
	select {
	case <-ctx.Done():
		defer func() { <-served }()
	case err = <-served:
		if ctx.Err() != nil {
			err = nil // the server has closed the port
		}
	}
	draining, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainMax)
	defer cancel()
	_ = s.Shutdown(draining) // the server logs a listener that takes all of this time
	return err
}

var errNoPlace = quorate.Errorf(quorate.CodeOverloaded, "too many connections are open, most of them from your address or from another address that exceeds its share")

// healthChecks are the last segments of the paths that are served on a connection over the limit.
var healthChecks = []string{"livez", "readyz", "healthz"}

// limitOverflow refuses the requests on connections over the limit, except those that may be a health check or upkeep, such as
// the renewal of a session. Only the application's routes know which requests are upkeep, so each small request that may write
// gets a short turn, in which it cannot wait.
func limitOverflow(next http.Handler) http.HandlerFunc {
	ended, fire := context.WithCancel(context.Background())
	fire()
	return func(w http.ResponseWriter, r *http.Request) {
		if !httpserver.IsOverflow(r.Context()) {
			next.ServeHTTP(w, r)
			return
		}
		reads := r.Method == http.MethodGet || r.Method == http.MethodHead
		small := r.ContentLength >= 0 && r.ContentLength <= bridge.UpkeepBytesMax
		switch {
		case reads && slices.Contains(healthChecks, path.Base(r.URL.Path)):
			next.ServeHTTP(w, r) // it must be answered even if upkeep has all turns
			return
		case reads || !small:
			httpapi.WriteError(w, r, httpserver.Refusal{Err: errNoPlace})
			return
		}
		release, ok := httpserver.Keep(r.Context())
		if !ok {
			httpapi.WriteError(w, r, httpserver.Refusal{Err: errNoPlace})
			return
		}
		defer release()
		end := time.Now().Add(overflowRequestMax)
		control := http.NewResponseController(w)
		_ = control.SetReadDeadline(end) // if these fail, the connection is closed already
		_ = control.SetWriteDeadline(end)
		ctx, cancel := context.WithDeadline(stopsignal.With(r.Context(), ended), end)
		defer cancel()
		next.ServeHTTP(w, r.WithContext(ctx))
	}
}
