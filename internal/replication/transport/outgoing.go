package transport

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// outstandingMax bounds the unanswered calls of one connection, on either side. A node lets as
	// many calls wait.
	outstandingMax = 64 << 10

	// idleAfter is when a connection without calls is closed, so that connections to members that
	// left or moved do not stay open. The next call then needs two more round trips.
	idleAfter = time.Minute
)

var (
	// errIdle closes a connection that is not used.
	errIdle = errors.New("idle")
	// errOutstanding is returned when outstandingMax is reached.
	errOutstanding = fmt.Errorf("busy: %d calls have no answer yet", outstandingMax)
)

// route identifies the connection of a call.
type route struct {
	to    Member
	class Class
}

// outgoing is the dialer's end of one connection. It is used once: after it has ended, the next
// call creates a new one.
//
//	dialing --> up --> ended
//	    +--------------^
type outgoing struct {
	transport *Transport
	route     route
	writer    *frameWriter
	// ready is closed when the connection is up, or has ended before.
	ready chan struct{}
	// retired is when new calls began to use another connection. Only the writer uses it.
	retired time.Time
	// pinged is when Transport.Ping last sent a ping; zero if never.
	pinged moment
	// advanced is true if a pong has arrived since then, or the answer to a newer call than any answered before. The answer to an
	// older call, which has waited on the other side, does not show that frames still get there.
	advanced atomic.Bool
	// newestAnswered is the highest id of an answer. Only the reader uses it.
	newestAnswered uint64

	// mu guards the fields below. writer.mu may be locked while it is held.
	mu sync.Mutex
	// outstanding holds the callbacks of calls without an answer. It is nil once no more calls are
	// accepted.
	outstanding map[uint64]func(body []byte, err error)
	// lastID is the id of the newest call. Invariant: frames are sent in the order of their ids.
	lastID uint64
	// used is the time of the newest call.
	used time.Time
	// up is true after the handshake, and stays true.
	up bool
	// cause is why the connection ended; nil before.
	cause error
}

func newOutgoing(t *Transport, route route) *outgoing {
	return &outgoing{
		transport:   t,
		route:       route,
		writer:      newFrameWriter(&t.counters, t.config.DeadAfter),
		ready:       make(chan struct{}),
		outstanding: make(map[uint64]func([]byte, error)),
		used:        time.Now(),
	}
}

// run is the goroutine of the connection. It dials, reads answers until the connection ends, and
// then fails the outstanding calls.
func (o *outgoing) run() {
	conn, err := o.transport.dial(o.transport.ctx, o.route.to, o.route.class)
	if err == nil {
		o.writer.setConn(conn)
		o.writer.markRead()
		err = o.read()
		o.transport.untrack(conn)
	}
	o.finish(o.transport.closedError(err))
}

// read starts the writer and handles answers until the connection ends. It returns the reason.
func (o *outgoing) read() error {
	o.mu.Lock()
	o.up = true
	o.mu.Unlock()
	close(o.ready)

	var writer sync.WaitGroup
	writer.Go(func() { o.writer.write(o.transport.config.PingInterval, o.keepAlive) })
	frames := o.writer.frames(0, o.route.class, formPing)
	for {
		f, err := frames.next(nil)
		if err == nil {
			o.transport.counters.framesIn.Add(1)
			err = o.handle(f)
		}
		if err != nil {
			o.writer.close(err)
			writer.Wait()
			return o.writer.closeCause()
		}
	}
}

// handle handles one frame of the acceptor.
func (o *outgoing) handle(f frame) error {
	switch f.form {
	case formPong:
		o.writer.notePing(f)
		o.advanced.Store(true)
		return nil
	case formAnswer, formFailure:
	default:
		return fmt.Errorf("%w: form %d from an acceptor", errMalformed, f.form)
	}
	if f.id > o.newestAnswered {
		o.newestAnswered = f.id
		o.advanced.Store(true)
	}
	o.mu.Lock()
	done := o.outstanding[f.id]
	delete(o.outstanding, f.id)
	given := f.id > 0 && f.id <= o.lastID
	o.mu.Unlock()
	switch {
	case !given:
		return fmt.Errorf("%w: answer to call %d, which was never made", errMalformed, f.id)
	case done == nil: // its caller did not wait
	case f.form == formFailure:
		done(nil, remoteError(o.route.to, f))
	default:
		done(f.body, nil)
	}
	return nil
}

// queue gives a call to the writer. After an error, the call is never sent. Otherwise done is
// called once, on the goroutine that reads the connection. It is nil for a notice.
func (o *outgoing) queue(call frame, done func([]byte, error)) (id uint64, err error) {
	id, now, err := o.add(call, done)
	if err == nil {
		o.writer.push(now)
	}
	return id, err
}

// add gives a call its id and its place in the writer's queue. It reports whether the caller should write the call itself.
func (o *outgoing) add(call frame, done func([]byte, error)) (id uint64, now bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.outstanding == nil {
		return 0, false, o.cause
	}
	if len(o.outstanding) >= outstandingMax {
		return 0, false, errOutstanding
	}
	call.id, call.form = o.lastID+1, formCall
	if err := o.writer.add(call); err != nil {
		return 0, false, err
	}
	// Nobody waits for a notice, and its sender has more urgent work.
	now = o.up && done != nil && !o.route.class.expectsMore(len(o.outstanding))
	o.lastID = call.id
	if done != nil {
		o.outstanding[o.lastID] = done
	}
	o.used = time.Now()
	return o.lastID, now, nil
}

// forget drops a call whose caller no longer waits.
func (o *outgoing) forget(id uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.outstanding, id)
}

// open reports whether the connection accepts calls.
func (o *outgoing) open() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.outstanding != nil
}

// closed reports whether the connection was up and has ended. A new one may accept the call that it
// refuses.
func (o *outgoing) closed() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.up && o.outstanding == nil
}

// finish fails the outstanding calls in their order. It removes the route before, so that a caller
// can retry at once.
func (o *outgoing) finish(cause error) {
	o.transport.removeOutgoing(o)
	o.mu.Lock()
	up := o.up
	outstanding := o.outstanding
	o.outstanding = nil
	if o.cause == nil {
		o.cause = cause
	}
	o.mu.Unlock()

	o.writer.close(cause)
	failure := maybeSent(cause)
	if !up {
		// The writer never ran, so nothing was sent.
		failure = unsent(cause)
		close(o.ready)
	}
	for _, id := range slices.Sorted(maps.Keys(outstanding)) {
		outstanding[id](nil, failure)
	}
}

// keepAlive runs on the writer at each PingInterval. It pings even if answers arrive: an acceptor
// that only sends hears nothing, and would close the connection of a silent dialer.
func (o *outgoing) keepAlive() error {
	if silence := o.writer.silentFor(); silence >= o.transport.config.DeadAfter {
		return fmt.Errorf("%w for %v", errSilent, silence.Round(time.Millisecond))
	}
	switch {
	case !o.retired.IsZero():
		if o.closeIdle(0) || time.Since(o.retired) >= o.transport.config.DeadAfter {
			return errRetired
		}
	case o.transport.obsolete(o.writer.conn) || o.hasMoved():
		if o.route.class == Log {
			return errRetired // its frames must not overtake each other, and raft sends them again
		}
		o.retired = time.Now()
		o.transport.removeOutgoing(o) // its outstanding calls are still answered
	case o.closeIdle(idleAfter):
		return errIdle
	}
	return o.writer.ping()
}

// hasMoved reports whether a connection to whichever node has a name leads to a former address of that name. If a node was
// dialed by its id, the handshake has shown that it is the right one.
func (o *outgoing) hasMoved() bool {
	return o.route.to.ID == "" && o.transport.dialer.HasMoved(o.route.to.Addr, o.writer.conn)
}

// closeIdle stops accepting calls if there was none for a time.
func (o *outgoing) closeIdle(idle time.Duration) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.outstanding) > 0 || time.Since(o.used) < idle {
		return false
	}
	o.outstanding, o.cause = nil, errIdle
	return true
}

// connection returns the connection of a route, and starts to dial if there is none.
func (t *Transport) connection(route route) (*outgoing, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil, ErrClosed
	}
	if l := t.outgoing[route]; l != nil && l.open() {
		return l, nil
	}
	l := newOutgoing(t, route)
	t.outgoing[route] = l
	t.goroutines.Go(l.run)
	return l, nil
}

// removeOutgoing removes an ended or retired connection from its route.
func (t *Transport) removeOutgoing(l *outgoing) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.outgoing[l.route] == l {
		delete(t.outgoing, l.route)
	}
}

// Call sends body to the handler of a method at the member, and waits for the answer or for ctx. It
// dials if no connection is up, and never sends a call twice. If the error wraps ErrUnsent, the
// call was not sent. A *RemoteError is the answer of the handler. After any other error, the call
// may have arrived.
func (t *Transport) Call(ctx context.Context, to Member, class Class, method Method, body []byte) ([]byte, error) {
	return t.CallUntil(ctx, nil, to, class, method, body)
}

// CallUntil is Call that also waits no longer than until stop is closed. It then returns an error
// that wraps ErrStopped. A context for each call would cost more.
func (t *Transport) CallUntil(ctx context.Context, stop <-chan struct{}, to Member, class Class, method Method, body []byte) ([]byte, error) {
	answer, err := t.call(ctx, stop, route{to, class}, method, body)
	if err != nil {
		return nil, t.callFailed(to, class, method, err)
	}
	return answer, nil
}

// call is Call without the description of errors.
func (t *Transport) call(ctx context.Context, stop <-chan struct{}, route route, method Method, body []byte) ([]byte, error) {
	type outcome struct {
		body []byte
		err  error
	}
	arrived := make(chan outcome, 1)
	done := func(body []byte, err error) { arrived <- outcome{body, err} }
	up := func(l *outgoing) error { return l.wait(ctx, stop) }
	l, id, err := t.queue(route, frame{method: method, body: body}, done, up)
	if err != nil {
		return nil, unsent(err)
	}
	select {
	case o := <-arrived:
		return o.body, o.err
	case <-ctx.Done():
		l.forget(id)
		return nil, maybeSent(ctx.Err())
	case <-stop:
		l.forget(id)
		return nil, maybeSent(ErrStopped)
	}
}

// Send is Call without waiting. It returns at once, and done gets the answer or the error exactly
// once, on the goroutine that reads the connection. Frames of one goroutine are sent in the order
// of its calls, also while the connection is being dialed. After an error, which wraps ErrUnsent,
// nothing was queued and done is not called.
//
// The answers of a connection are handled one after the other, so done must not block, and must not
// close the Transport. There is no deadline, but a peer that is silent for DeadAfter ends the
// connection and with it the call.
func (t *Transport) Send(to Member, class Class, method Method, body []byte, done func(body []byte, err error)) error {
	route := route{to, class}
	finished := func(body []byte, err error) {
		if err != nil {
			err = t.callFailed(to, class, method, err)
		}
		done(body, err)
	}
	now := func(*outgoing) error { return nil }
	if _, _, err := t.queue(route, frame{method: method, body: body}, finished, now); err != nil {
		return t.callFailed(to, class, method, unsent(err))
	}
	return nil
}

// queue finds a connection, waits until it may be used, and gives it the call.
func (t *Transport) queue(route route, call frame, done func([]byte, error), wait func(*outgoing) error) (*outgoing, uint64, error) {
	route.class.mustCarryCalls()
	if limit := route.class.bodyBytesMax(); len(call.body) > limit {
		return nil, 0, fmt.Errorf("%d bytes, limit %d", len(call.body), limit)
	}
	for second := false; ; second = true {
		l, err := t.connection(route)
		if err != nil {
			return nil, 0, err
		}
		if err := wait(l); err != nil {
			return nil, 0, err
		}
		id, err := l.queue(call, done)
		// The connection may have ended since we found it. Nothing was queued, so nothing is sent
		// twice. Retry once.
		if err != nil && l.closed() && !second {
			continue
		}
		return l, id, err
	}
}

// wait returns when the connection is up or has ended, or with an error when ctx ends or stop is
// closed. A call with a ctx must not be queued earlier: its frame could not be taken back.
func (o *outgoing) wait(ctx context.Context, stop <-chan struct{}) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case <-o.ready:
		return nil
	case <-ctx.Done():
		return o.transport.explainWait(o.route.to.Addr, ctx.Err())
	case <-stop:
		return ErrStopped
	}
}
