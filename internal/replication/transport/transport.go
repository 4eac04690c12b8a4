// Package transport connects nodes over one TCP port. It sends calls and streams of opaque bytes to
// other members.
//
// A connection class (Class) is a kind of traffic with its own connection, so that a heartbeat
// never waits for a snapshot. Concurrent calls share the connection of their class; each stream has
// its own.
//
// Rules:
//   - No byte of a call is read before both ends have agreed, in a handshake, that they are in
//     the same cluster. Only Probe needs none.
//   - With TLS, no byte of that handshake is read before the other end has shown its certificate,
//     and the id in the handshake is the one in the certificate. A connection does not outlive the
//     trust in that certificate.
//   - Frames of one class arrive in the order in which they were sent, or the connection ends.
//     Nothing is sent twice. When certificates change, only Log keeps that order.
//   - A connection lives as long as bytes advance, however slowly, and ends after DeadAfter of silence.
//   - An error tells "surely not sent" (ErrUnsent) from "may have arrived". FailureOf tells why a contact has failed.
//   - Memory is allocated for bytes that have arrived, not for a declared length, and every
//     queue has a named maximum.
//
// It knows nothing of raft or of services. Without Config.TLS it believes node ids and does
// not encrypt. It does not choose which member to call.
//
// Goroutines: one that accepts; a reader and a writer for each connection; one more for each stream
// that is received, and for each pending lookup. Close stops and awaits them all.
// A port that is shared with the host has its own (shared_port.go).
package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"

	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/internal/sys/nowait"
	"github.com/quorate/quorate/internal/sys/rawconn"
	"github.com/quorate/quorate/internal/sys/tlsconn"
)

// Handler serves the calls of one method. It runs on the goroutine that reads the connection, one
// call at a time and in the order of their arrival. While it blocks, no later call of the
// connection is read. That is back-pressure, and it must be short: pings wait too, and the dialer
// closes a connection on which nothing arrives for DeadAfter. The last pong may be one PingInterval
// old when a Handler begins to block.
//
// The Handler, or a goroutine that it starts, calls reply exactly once, at any time; only the first
// reply counts. The error is sent as text and becomes a *RemoteError. The body belongs to the
// Handler; the body of reply is copied.
//
// ctx is cancelled with the connection. A Handler that blocks must then return, because Close waits
// for it, and so does the next Log connection of the same node. While a Handler blocks, nothing is
// read, so it is noticed only later that the other side closed the connection.
//
// A panic of a Handler ends the connection and is logged.
type Handler func(ctx context.Context, from Member, body []byte, reply func(body []byte, err error))

// StreamHandler serves one stream. The body ends with io.EOF if the sender has sent all of it, and
// else with an error that wraps ErrAborted. The results are sent back. ctx is cancelled with the
// connection. A handler may take longer than DeadAfter: its node keeps sending pings.
type StreamHandler func(ctx context.Context, from Member, header []byte, body io.Reader) ([]byte, error)

// Transport is the node's end of all its connections to other nodes.
type Transport struct {
	config   Config
	counters counters
	handlers handlers

	dialer     dial.Dialer
	rejections rejections

	// ctx is cancelled when Close begins.
	ctx    context.Context
	cancel context.CancelFunc
	// goroutines counts the goroutines that Close awaits. It rises from zero only under mu and
	// before Close.
	goroutines sync.WaitGroup
	// handshakes has a place for each handshake of an accepted connection, shared among addresses.
	handshakes *share.Pool

	// mu guards the fields below.
	mu      sync.Mutex
	started bool
	closed  bool
	// conns holds every connection in either direction, also during the handshake.
	conns map[net.Conn]struct{}
	// outgoing holds the newest connection of each route.
	outgoing map[route]*outgoing
	// incoming counts the accepted connections whose handshake succeeded.
	incoming int
	// current holds the newest Log connection of each node.
	current map[NodeID]*incoming
	// callers holds the accepted Calls connections, each with the number of the start of its node.
	callers map[*incoming]uint64
}

// handlers do not change after Start.
type handlers struct {
	calls   map[Method]callHandler
	streams map[Method]StreamHandler
}

type callHandler struct {
	class Class
	// One of these is set.
	serve  Handler
	notice NoticeHandler
}

// New returns a Transport that can make calls. It serves calls after Start.
func New(config Config) *Transport {
	ctx, cancel := context.WithCancel(context.Background())
	return &Transport{
		config:     config.withDefaults(),
		handlers:   handlers{calls: make(map[Method]callHandler), streams: make(map[Method]StreamHandler)},
		dialer:     dial.Dialer{Network: dial.Network{Lookup: config.Lookup, Connect: config.Dial}, NoHeadStart: true}, // an election dials several times
		rejections: rejections{byAddr: make(map[string]rejection)},
		ctx:        ctx,
		cancel:     cancel,
		handshakes: share.NewPool(handshakesMax),
		conns:      make(map[net.Conn]struct{}),
		outgoing:   make(map[route]*outgoing),
		current:    make(map[NodeID]*incoming),
		callers:    make(map[*incoming]uint64),
	}
}

// Handle registers the handler of a method. It is called before Start, once for each method, and
// not for Bulk.
func (t *Transport) Handle(class Class, method Method, h Handler) {
	class.mustCarryCalls()
	t.mustBeUnregistered(method)
	t.handlers.calls[method] = callHandler{class: class, serve: h}
}

// HandleStream registers the handler of the streams of a method. It is called before Start, once
// for each method.
func (t *Transport) HandleStream(method Method, h StreamHandler) {
	t.mustBeUnregistered(method)
	t.handlers.streams[method] = h
}

// mustBeUnregistered panics if a method is registered twice or after Start.
func (t *Transport) mustBeUnregistered(method Method) {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, called := t.handlers.calls[method]
	_, streamed := t.handlers.streams[method]
	invariant.Must(!called && !streamed, "method %d has one handler", method)
	invariant.Must(!t.started, "method %d is registered before Start", method)
}

// Start starts to accept connections, if there is a Listener.
func (t *Transport) Start() {
	t.mu.Lock()
	defer t.mu.Unlock()
	invariant.Must(!t.started, "Start is called once")
	t.started = true
	if t.config.Listener != nil && !t.closed {
		t.goroutines.Go(t.accept)
	}
}

// Close closes the listener and all connections, fails the outstanding calls, and returns when
// every goroutine has ended, including those of handlers. A Stream in progress fails on the
// goroutine of its caller. Close must not be called from a handler or from the done function of a
// Send.
func (t *Transport) Close() error {
	t.mu.Lock()
	first := !t.closed
	t.closed = true
	t.cancel()
	conns := slices.Collect(maps.Keys(t.conns))
	t.mu.Unlock()

	for _, conn := range conns {
		conn.Close()
	}
	var err error
	if first && t.config.Listener != nil {
		err = t.config.Listener.Close()
	}
	t.goroutines.Wait()
	t.dialer.Close()
	return err
}

// self returns the identity of this node.
func (t *Transport) self() identity {
	cluster, member := t.config.Self()
	return identity{group: t.config.Group, cluster: cluster, member: member}
}

// closedError wraps err in ErrClosed if Close was called.
func (t *Transport) closedError(err error) error {
	if err == nil || t.ctx.Err() == nil || errors.Is(err, ErrClosed) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrClosed, err)
}

// track registers a connection for Close. After Close, it closes the connection and returns false.
func (t *Transport) track(conn net.Conn) bool {
	t.mu.Lock()
	open := !t.closed
	if open {
		t.conns[conn] = struct{}{}
	}
	t.mu.Unlock()
	if !open {
		conn.Close()
		return false
	}
	return true
}

// wrapSocket prepares a connection that was just dialed or accepted.
func wrapSocket(conn net.Conn) net.Conn {
	keepAlive(conn)
	return nowait.Wrap(rawconn.Wrap(conn))
}

// socketOf returns the result of wrapSocket on which a connection is built.
func socketOf(conn net.Conn) *nowait.Conn {
	switch outer := conn.(type) {
	case *secureConn:
		conn = outer.raw
	case *tlsconn.Conn:
		conn = outer.Conn
	}
	return conn.(*nowait.Conn)
}

// untrack closes a connection and forgets it.
func (t *Transport) untrack(conn net.Conn) {
	if secure, ok := conn.(*secureConn); ok {
		conn = secure.raw
	}
	conn.Close()
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.conns, conn)
}

// keepAlive enables TCP keep-alive: pings are not sent during a handshake or while a handler
// blocks.
func keepAlive(conn net.Conn) {
	if tcp, ok := conn.(interface {
		SetKeepAliveConfig(net.KeepAliveConfig) error
	}); ok {
		tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: deadAfter, Interval: pingInterval, Count: 5})
	}
}
