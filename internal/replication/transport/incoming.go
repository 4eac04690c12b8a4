package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/share"
)

const (
	// handshakesMax bounds the accepted connections whose handshake is not complete. Eight other
	// voters that start at once open 8 x 4 classes and some streams, and 32 observers 32 x 3; an unknown client holds one
	// for at most HandshakeTimeout.
	handshakesMax = 128

	// connectionsMax bounds the accepted connections. Eight other voters open 8 x (4 classes + 8
	// streams) = 96, 32 observers 32 x 3 classes = 96, and twice that while connections from before a restart are not yet known to be
	// dead. The rest is for probes.
	connectionsMax = 512
)

// acceptBackoff gives the pause after a failed accept, for example when the process has no file descriptors left.
var acceptBackoff = backoff.Schedule{Min: 5 * time.Millisecond, Max: time.Second}

// errReplaced closes a Log connection when its node opens a newer one.
var errReplaced = errors.New("replaced by a newer connection of the same node")

// errRestarted closes a Calls connection when its node has started again.
var errRestarted = errors.New("its node has restarted")

// accept is the goroutine that accepts connections.
func (t *Transport) accept() {
	failures := 0
	for {
		conn, err := t.config.Listener.Accept()
		switch {
		case err == nil:
			failures = 0
			t.serveConn(wrapSocket(conn))
			continue
		case t.ctx.Err() != nil:
			return
		case errors.Is(err, net.ErrClosed):
			t.config.Log.Error("transport: listener closed", "error", err)
			return
		}
		failures++
		pause := acceptBackoff.After(failures)
		t.config.Log.Warn("transport: accept failed", "error", err, "wait", pause)
		if !backoff.Sleep(t.ctx, pause) {
			return
		}
	}
}

// serveConn starts the goroutine of an accepted connection. It never waits, so that unknown clients
// cannot keep members from connecting.
func (t *Transport) serveConn(conn net.Conn) {
	address := share.Caller(conn)
	if !t.handshakes.Take(address, 1) {
		t.counters.handshakesDropped.Add(1)
		conn.Close()
		return
	}
	if !t.track(conn) {
		t.handshakes.Return(address, 1)
		return
	}
	t.goroutines.Go(func() {
		defer t.untrack(conn)
		s, err := t.acceptHandshake(conn)
		t.handshakes.Return(address, 1)
		if err != nil {
			t.config.Log.Debug("transport: handshake failed", "client", conn.RemoteAddr().String(), "error", err)
		}
		if s != nil {
			s.run()
		}
	})
}

// acceptHandshake does the whole handshake of an accepted connection. It returns nil if the
// connection was refused; the error is only for the log.
func (t *Transport) acceptHandshake(conn net.Conn) (*incoming, error) {
	conn.SetDeadline(time.Now().Add(t.config.HandshakeTimeout))
	conn, err := t.acceptTLS(conn)
	if err != nil {
		t.counters.handshakesDropped.Add(1)
		return nil, err
	}
	request, answer, err := t.checkHello(conn)
	if err != nil {
		t.counters.handshakesDropped.Add(1)
		return nil, err
	}
	level := slog.LevelInfo
	if t.reportForeignDial(request, answer) {
		level = slog.LevelDebug // its cluster keeps dialing
	}
	var s *incoming
	if answer.status == accepted {
		// Register before answering: the dialer sends its first frame after this answer, so the
		// older connection is already replaced by then. Otherwise two newer connections could
		// replace it in the wrong order.
		if s = t.register(conn, request); s == nil {
			answer.status = NotAccepting
			answer.message = fmt.Sprintf("it has %d connections, its limit", connectionsMax)
		}
	}
	if s == nil {
		t.counters.refusalsSent.Add(1)
		t.counters.refusals[answer.status].Add(1)
		t.config.Log.Log(t.ctx, level, "transport: connection refused", "client", conn.RemoteAddr().String(), "reason", answer.status.String(), "class", request.class.String(),
			"other_node", request.from.String(), "other_cluster", clusterName(request.cluster), "wanted", nodeName(request.wanted))
		return nil, refuse(conn, answer)
	}
	bytes, err := answer.append(nil)
	if err == nil {
		_, err = conn.Write(bytes)
	}
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	if err != nil {
		s.unregister(err)
		return nil, err
	}
	return s, nil
}

// incoming is the acceptor's end of one connection.
type incoming struct {
	transport *Transport
	writer    *frameWriter
	class     Class
	from      Member
	// ctx is cancelled with the connection. Handlers get it.
	ctx    context.Context
	cancel context.CancelFunc
	// unanswered holds a token for each call without a reply.
	unanswered chan struct{}
	// largeAnswer holds a token during answerLarge.
	largeAnswer chan struct{}
	// older is the Log connection that this one replaced, or nil.
	older *incoming
	// done is closed when no handler of this connection runs or will run, nor of those that it
	// replaced.
	done chan struct{}
}

// register counts a connection whose handshake succeeded, and closes the Log connection that it
// replaces. It returns nil if there are too many connections.
func (t *Transport) register(conn net.Conn, request hello) *incoming {
	s := &incoming{
		transport:   t,
		writer:      newFrameWriter(&t.counters, t.config.DeadAfter),
		class:       request.class,
		from:        request.from,
		unanswered:  make(chan struct{}, outstandingMax),
		largeAnswer: make(chan struct{}, 1),
		done:        make(chan struct{}),
	}
	s.writer.setConn(conn)
	t.mu.Lock()
	if t.incoming >= connectionsMax {
		t.mu.Unlock()
		return nil
	}
	t.incoming++
	s.ctx, s.cancel = context.WithCancel(t.ctx)
	if s.class == Log {
		s.older = t.current[s.from.ID]
		t.current[s.from.ID] = s
	}
	if s.class == Calls {
		t.callers[s] = request.starts.Count
	}
	t.mu.Unlock()

	if s.older != nil {
		s.older.end(errReplaced)
	}
	return s
}

// endEarlierStarts closes the Calls connections that a node has opened before one of its starts. After a power failure
// they would stay open for DeadAfter, and their waiting calls would take effect for callers who are gone.
func (t *Transport) endEarlierStarts(node NodeID, start uint64) {
	var earlier []*incoming
	t.mu.Lock()
	for in, itsStart := range t.callers {
		if in.from.ID == node && itsStart < start {
			earlier = append(earlier, in)
		}
	}
	t.mu.Unlock()
	for _, in := range earlier {
		in.end(errRestarted)
	}
}

// end closes the connection and cancels its handlers.
func (in *incoming) end(cause error) {
	in.cancel()
	in.writer.close(cause)
}

// unregister closes the connection and waits until none of its handlers runs.
func (in *incoming) unregister(cause error) {
	in.end(cause)
	if in.older != nil {
		// Handlers may still run frames of the older connection. The next connection waits for done
		// of this one, and thereby for both.
		<-in.older.done
		in.older = nil
	}
	in.transport.mu.Lock()
	in.transport.incoming--
	delete(in.transport.callers, in)
	if in.transport.current[in.from.ID] == in {
		delete(in.transport.current, in.from.ID)
	}
	in.transport.mu.Unlock()
	close(in.done)
}

// run serves the connection until it is closed.
func (in *incoming) run() {
	if in.older != nil {
		<-in.older.done
	}
	writer := make(chan struct{})
	every, tick := in.heartbeat()
	if secure, ok := in.writer.conn.(*secureConn); ok {
		every, tick = in.transport.config.PingInterval, in.transport.whileTrusted(secure, tick)
	}
	in.transport.goroutines.Go(func() {
		defer close(writer)
		in.writer.write(every, tick)
	})
	err := in.serve()
	in.unregister(err)
	<-writer
	in.transport.config.Log.Debug("transport: connection closed", "class", in.class.String(), "other_node", in.from.String(), "error", in.writer.closeCause())
}

// heartbeat returns what the writer does periodically: on Bulk both ends ping; on the other classes
// the acceptor only answers pings.
func (in *incoming) heartbeat() (every time.Duration, tick func() error) {
	if in.class == Bulk {
		return in.transport.config.PingInterval, in.writer.ping
	}
	return idleAfter, func() error { return nil }
}

// serve handles the frames of the connection and returns why it was closed. The dialer sends pings,
// so a silent dialer is dead.
func (in *incoming) serve() error {
	if in.class == Bulk {
		return in.serveStream(in.writer.frames(in.transport.config.DeadAfter, Bulk, formPing))
	}
	frames := in.writer.frames(in.transport.config.DeadAfter, in.class, formPong)
	for {
		f, err := frames.next(nil)
		if err != nil {
			return err
		}
		in.transport.counters.framesIn.Add(1)
		switch f.form {
		case formCall:
			err = in.call(f)
		case formPing:
			in.writer.notePing(f)
			err = in.writer.append(frame{form: formPong})
		default:
			err = fmt.Errorf("%w: form %d from a dialer", errMalformed, f.form)
		}
		if err != nil {
			return err
		}
	}
}

// call passes one call to its handler.
func (in *incoming) call(f frame) (err error) {
	handler, ok := in.transport.handlers.calls[f.method]
	if !ok || handler.class != in.class {
		return in.answer(f.id, nil, notServed(f.method, in.class))
	}
	defer in.recoverPanic(f.method, &err)
	if handler.notice != nil {
		handler.notice(in.from, f.body)
		return nil
	}
	select {
	case in.unanswered <- struct{}{}:
	case <-in.ctx.Done():
		return context.Cause(in.ctx)
	}
	if in.ctx.Err() != nil {
		// The frame was read before the connection was replaced.
		return context.Cause(in.ctx)
	}
	handler.serve(in.ctx, in.from, f.body, in.replyTo(f.id))
	return nil
}
