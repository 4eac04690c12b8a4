package server

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/quorate/quorate/httpapi"
)

const (
	// headerWaitMax and requestWaitMax bound the time that a client of ServeHandler takes to send the header of a request,
	// and the whole request. The second also ends a connection that stays idle.
	headerWaitMax  = 10 * time.Second
	requestWaitMax = time.Minute
)

// ServeHandler serves a web application on the port of a Listener. Call it with the arguments of Listener.Serve:
//
//	func serve(ctx context.Context, port net.Listener, n *node.Node) error {
//		return server.ServeHandler(ctx, port, routes(n))
//	}
//
// When the server stops, the requests in flight get 10 s to finish while the node is still open. ServeHandler then closes
// their connections, and returns nil. The context of a request has the values of ctx, so it works with Login.
//
// It keeps foreign web pages out: it refuses host names other than Hosts(ctx), and what http.CrossOriginProtection refuses. A
// client must send its request within a minute. For other rules, run your own http.Server in Listener.Serve.
func ServeHandler(ctx context.Context, port net.Listener, handler http.Handler) error {
	if handler == nil {
		return errors.New("ServeHandler needs a handler")
	}
	s := &http.Server{
		Handler:           httpapi.CheckHost(http.NewCrossOriginProtection().Handler(handler), Hosts(ctx)...),
		BaseContext:       func(net.Listener) context.Context { return context.WithoutCancel(ctx) },
		ReadHeaderTimeout: headerWaitMax,
		ReadTimeout:       requestWaitMax,
	}
	defer s.Close()
	// The server closes the port when ctx ends. This does the same for a port that the caller has opened.
	defer context.AfterFunc(ctx, func() { _ = port.Close() })()
	if err := s.Serve(port); ctx.Err() == nil {
		return err
	}
	draining, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainMax)
	defer cancel()
	_ = s.Shutdown(draining) // the server logs a listener that takes all of this time
	return nil
}
