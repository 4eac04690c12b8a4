package respapi

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/deadline"
	"github.com/quorate/quorate/internal/base/logqueue"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/sys/rawconn"
	"github.com/quorate/quorate/internal/sys/tlsconn"
)

// Server serves one service over the Redis protocol.
type Server struct {
	config   Config
	member   nodeinfo.FoundMember
	guard    *usercode.Guard // nil without a node
	logQueue *logqueue.Queue // of Config.Log; nil if the caller has one
	commands map[string]*command
	// databases is how many the service has.
	databases int
	// limitsBeforeAuth and limitsAfterAuth bound what a client may send.
	limitsBeforeAuth, limitsAfterAuth resp.Limits
	// runID identifies this run of the server in INFO.
	runID      string
	started    time.Time
	stats      counters
	errorStats errorStats
	// callBuffers holds *callBuffer, and buffers *outputBuffer.
	callBuffers, buffers sync.Pool

	// base is the parent context of all calls.
	base      context.Context
	cancel    context.CancelFunc
	deadlines deadline.Shared
	// draining is true after Shutdown was called. Then drained is done, and commands that block end.
	draining atomic.Bool
	drained  context.Context
	drain    context.CancelFunc
	serving  sync.WaitGroup // one for each connection, and for each other goroutine
	// places has one for each connection. Those that get none are in overflow.
	places   *share.Places
	overflow share.Overflow
	// memory is for calls and replies.
	memory *share.Pool
	// turns is for long pipelines.
	turns  share.Turns
	shapes clientShapes

	pubsub      *pubsub
	blocked     *blockedKeys
	poller      *poller
	invalidator *invalidator
	health      *healthMonitor
	peers       *peers

	// census is nil without a node. lists has an element for each question for a list that is under way.
	census          nodeinfo.Census
	lists           chan struct{}
	primaryCommands *primaryCommands

	mu        sync.Mutex // guards the fields below
	lastID    uint64
	conns     map[uint64]*conn
	listeners map[net.Listener]struct{}
	address   net.Addr
	// peakMemory is used_memory_peak of INFO.
	// It is the highest used_memory that INFO has seen on this node.
	peakMemory uint64
	// stopMonitor ends the goroutine of health, which runs while there are listeners.
	stopMonitor context.CancelFunc
}

// counters are shown by INFO.
type counters struct {
	connections, rejected, commands, errors atomic.Int64
}

// New returns a Server. It accepts connections after Serve. It panics if a command of the Table
// could never be called; the message says what to write instead.
func New(config Config) *Server {
	var logQueue *logqueue.Queue
	config.Log, logQueue = logqueue.Wrap(config.Log)
	config = config.withDefaults()
	member := nodeinfo.FindMember(config.Executor)
	s := &Server{
		config:      config,
		logQueue:    logQueue,
		guard:       usercode.Of(config.Executor),
		member:      member,
		runID:       newRunID(),
		started:     time.Now(),
		places:      share.NewPlaces(config.MaxClients),
		memory:      share.NewPool(member.Memory.Calls()),
		turns:       share.NewTurns(),
		pubsub:      newPubsub(),
		blocked:     newBlockedKeys(),
		conns:       make(map[uint64]*conn),
		listeners:   make(map[net.Listener]struct{}),
		callBuffers: sync.Pool{New: func() any { return new(callBuffer) }},
		buffers:     sync.Pool{New: func() any { return new(outputBuffer) }},
	}
	s.poller = &poller{server: s}
	s.databases = multidb.DatabasesOf(s.config.Service)
	s.invalidator = newInvalidator(s)
	s.commands = newCommands(config)
	s.base, s.cancel = context.WithCancel(stats.WithSource(context.Background(), stats.Source{API: stats.RESP}))
	s.drained, s.drain = context.WithCancel(s.base)
	s.health, s.peers = newHealthMonitor(s), &peers{server: s}
	s.limitsBeforeAuth = resp.LimitsBefore()
	s.limitsAfterAuth = s.callLimits()
	s.lists, s.primaryCommands = make(chan struct{}, listsMax), newPrimaryCommands()
	if s.census = nodeinfo.JoinCensus(config.Executor, s.answerOther); s.census != nil {
		s.lastID = mathrand.Uint64N(firstIDMax)
	}
	return s
}

// firstIDMax bounds the random id from which a server of a cluster numbers its clients. So an id from CLIENT LIST, or from before a
// restart, does not name another client on another node. Ids stay exact in a double.
const firstIDMax = 1 << 52

// callLimits returns the limits for a client that has logged in.
func (s *Server) callLimits() resp.Limits {
	raised := s.config.Service.SizeLimit() - quorate.ArgsBytesMax
	limits := resp.LimitsAfter(s.allowsManyArgs)
	limits.CallBytes += raised
	limits.BulkBytes += raised
	limits.BulkBytesLarge, limits.Large = frameBytesMax+raised, isFrame
	limits.SizeAdvice = core.SizeAdviceFor(s.config.Service.SizeLimit())
	return limits
}

// newRunID returns 40 random hex digits, as in Redis.
func newRunID() string {
	var id [20]byte
	_, _ = rand.Read(id[:]) // it never fails
	return hex.EncodeToString(id[:])
}

// Addr returns the address of the listener, or nil before Serve.
func (s *Server) Addr() net.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.address
}

// acceptPause is the pause after a temporary error, such as too many open files.
const acceptPause = 50 * time.Millisecond

// Serve accepts connections until Shutdown, and then returns nil. It closes listener.
func (s *Server) Serve(listener net.Listener) error {
	defer listener.Close()
	if !s.listen(listener) {
		return nil
	}
	defer s.unlisten(listener)
	defer s.places.ReserveOverflow()()
	for {
		nc, err := listener.Accept()
		switch {
		case err == nil:
			s.accept(nc)
		case s.draining.Load():
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("serve Redis on %s: %w", listener.Addr(), err)
		default:
			s.config.Log.Warn("accept a Redis connection", "error", err)
			backoff.Sleep(s.base, acceptPause)
		}
	}
}

// listen registers a listener, unless the server shuts down.
func (s *Server) listen(listener net.Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining.Load() {
		return false
	}
	s.listeners[listener] = struct{}{}
	s.address = listener.Addr()
	if len(s.listeners) == 1 && s.member.Clustered {
		ctx, stop := context.WithCancel(s.drained)
		s.stopMonitor = stop
		s.serving.Go(func() { s.health.run(ctx) })
	}
	return true
}

// unlisten unregisters a listener.
func (s *Server) unlisten(listener net.Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.listeners, listener)
	if len(s.listeners) == 0 && s.stopMonitor != nil {
		s.stopMonitor()
	}
}

// accept starts to serve a connection, or refuses it.
func (s *Server) accept(nc net.Conn) {
	s.stats.connections.Add(1)
	if tcp, ok := nc.(*net.TCPConn); ok {
		// Keep-alive finds a dead client within two minutes. If it fails, the timeouts remain.
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: time.Minute, Interval: 15 * time.Second, Count: 4})
	}
	caller := share.Caller(nc)
	if !s.places.Take(caller) {
		s.acceptOverflow(nc)
		return
	}
	c := s.register(nc, s.wrap(nc), func() { s.places.Return(caller) })
	if c == nil {
		_ = nc.Close() // nothing was read
		return
	}
	go s.serveConn(c)
}

// register registers a connection with its result of wrap. release frees its place. If the server shuts down, it
// calls release and returns nil.
func (s *Server) register(nc, wire net.Conn, release func()) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining.Load() {
		release()
		return nil
	}
	s.lastID++
	c := newConn(s, s.lastID, nc, wire)
	c.releasePlace = release
	s.conns[c.id] = c
	s.serving.Add(1)
	return c
}

// serveConn serves a registered connection until it ends.
func (s *Server) serveConn(c *conn) {
	defer s.serving.Done()
	defer s.forget(c)
	c.serve()
}

// forget closes and unregisters a connection.
func (s *Server) forget(c *conn) {
	_ = c.net.Close() // it may be closed already
	c.endSubscriptions()
	c.endTracking()
	s.shapes.release(c.shapes)
	c.held.Close()
	c.replies.Close()
	c.releasePlace()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c.id)
	c.endInbox()
	close(c.ended)
}

// clients returns all connections, in no order.
func (s *Server) clients() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*conn, 0, len(s.conns))
	for _, c := range s.conns {
		list = append(list, c)
	}
	return list
}

// wrap returns the connection with TLS, if that is configured.
func (s *Server) wrap(nc net.Conn) net.Conn {
	if nc = rawconn.Wrap(nc); s.config.TLS == nil {
		return nc
	}
	return tlsconn.Server(nc, s.config.TLS)
}

// Connections returns the number of clients that are connected.
func (s *Server) Connections() int { return s.places.Used() }
