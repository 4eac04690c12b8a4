package respapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/sys/tlsconn"
	"github.com/quorate/quorate/internal/types/shape"
)

// conn is one connection. Its goroutine owns all fields that are not marked as shared.
type conn struct {
	server *Server
	id     uint64
	net    net.Conn
	// address and port are those of the client.
	address string
	port    uint16
	reader  connReader
	// releasePlace frees its place among the connections. upkeepOnly is set if that place is over the limit.
	releasePlace func()
	upkeepOnly   bool

	state atomic.Int32 // a connState; shared
	info  clientInfo   // for CLIENT LIST; shared
	// dismissed is true if the connection ends as soon as no reply is owed; shared.
	dismissed atomic.Bool
	// ended is closed when the server has forgotten the connection; shared.
	ended chan struct{}

	// authenticated is true if the client has logged in, or need not.
	authenticated bool
	// usersUnavailable is set if the client is not authenticated, and the node could not read its users at the last look.
	usersUnavailable error
	// database is the selected one, or noDatabase.
	database  int
	replyMode replyMode
	queue     *queue  // of the transaction between MULTI and EXEC, nil outside
	watched   []watch // of WATCH
	// shapes is what QUORATE SHAPES has told, or shape.Untold.
	shapes *shape.Calls

	away redirection
	// readOnly is true after READONLY, with which a cluster client says that it takes this node for a replica.
	readOnly bool

	pipeline pipeline
	out      output // shared
	// subscriber is nil until the first subscription.
	subscriber *subscriber
	// tracker is nil without CLIENT TRACKING ON.
	tracker *tracker
	// errors counts the errors that were sent.
	errors int
	// held is the memory of large calls that arrive, and of transactions; replies that of replies
	// that are not written yet.
	held, replies *share.Account
	// transactionBytes is how much of held is for queue and watched.
	transactionBytes int
	// work is for the calls that are served now.
	work share.Work
	// overtime is checkOvertime, which would otherwise be allocated for each call.
	overtime func() error
	// closing is true if the connection ends once its replies are written.
	closing bool
}

// newConn returns a connection. It does no I/O before serve.
func newConn(s *Server, id uint64, nc, wire net.Conn) *conn {
	c := &conn{server: s, id: id, shapes: shape.Untold, ended: make(chan struct{})}
	c.net, c.address = wire, share.Caller(nc)
	c.held, c.replies = s.memory.Account(c.address), s.memory.Account(c.address)
	c.out.init(c.net, nc, &s.buffers, &c.work)
	c.out.guard.reader = &c.reader
	c.reader.net, c.reader.idleTimeout = c.net, s.config.IdleTimeout
	c.reader.socket, c.reader.memory = nc, c.held
	c.reader.reader = resp.NewReader(&c.reader, c.limits())
	c.info.init(id, nc)
	c.port = share.Port(c.info.remote)
	c.overtime = c.checkOvertime
	c.setAnonymous()
	return c
}

// limits returns the limits of the client before or after authentication.
func (c *conn) limits() resp.Limits {
	limits := c.server.limitsBeforeAuth
	if c.authenticated {
		limits = c.server.limitsAfterAuth
	}
	limits.Memory = c.held
	return limits
}

// serve answers the client until the connection ends. A panic closes only this connection.
func (c *conn) serve() {
	defer func() {
		if p := recover(); p != nil {
			c.server.config.Log.Error("panic while answering a Redis client", "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
		}
	}()
	if err := c.handshake(); err != nil {
		c.server.config.Log.Debug("TLS handshake with a Redis client failed", "client", c.info.remote, "error", err)
		return
	}
	for {
		calls, err := c.reader.next()
		if !c.state.CompareAndSwap(stateIdle, stateActive) {
			return
		}
		if large, ok := errors.AsType[*resp.TooLargeError](err); ok {
			c.refuseLarge(large)
		} else if err == errOverflow {
			c.refuseSkipped()
			return
		} else if err != nil {
			c.end(err)
			return
		}
		c.serveCalls(calls)
		// The order matters: Shutdown and dismiss set their flag first, and then read the state.
		c.state.Store(stateIdle)
		if c.closing || c.server.draining.Load() || c.dismissed.Load() {
			return
		}
	}
}

// handshake does the TLS handshake, if TLS is used.
func (c *conn) handshake() error {
	secure, ok := c.net.(*tlsconn.Conn)
	if !ok {
		return nil
	}
	if !c.server.config.AlsoPlain { // the pools of plain clients connect long before they send
		defer time.AfterFunc(handshakeTimeout, func() { _ = secure.Close() }).Stop()
	}
	if err := secure.Handshake(); err != nil || secure.TLS() != nil || c.server.config.AlsoPlain {
		return err
	}
	_ = c.out.respond(func() { c.out.appendReply(resp.ErrorValue(prefixError, errPlain.Error())) }) // the client may be gone
	if secure.CloseWrite() == nil {
		_, _ = io.CopyN(io.Discard, secure, rejectBytesMax) // as in Server.refuseOverflow
	}
	return errPlain
}

var errPlain = errors.New("this port " + resp.RequiresTLSText)

// end sends a protocol error to the client. A client that speaks HTTP gets no reply.
func (c *conn) end(err error) {
	if wrong, ok := errors.AsType[*resp.ProtocolError](err); ok {
		_ = c.out.respond(func() { c.replyError(prefixError, wrong.Error()) }) // the client may be gone
		c.server.config.Log.Debug("protocol error from a Redis client", "client", c.info.remote, "error", err)
		return
	}
	if !errors.Is(err, io.EOF) {
		c.server.config.Log.Debug("connection to a Redis client lost", "client", c.info.remote, "error", err)
	}
}

// refuseLarge answers a call over a limit, which was skipped.
func (c *conn) refuseLarge(large *resp.TooLargeError) {
	cmd, err := c.server.find(resp.Call{large.Name}, c.authenticated)
	if err == nil && large.Text == "" {
		err = callreply.ErrNoMemory
	} else if err == nil {
		err = errorf("%s", large.Text)
	}
	_ = c.out.respond(func() { // the next write returns the error too
		if reply, found := c.recallLarge(large); found {
			c.reply(reply)
		} else {
			c.reject(cmd, err)
		}
	})
	c.replyMode.callDone()
}

// serveCalls runs calls and writes their replies.
func (c *conn) serveCalls(calls []resp.Call) {
	c.server.stats.commands.Add(int64(len(calls)))
	c.info.touch()
	if err := c.out.respond(func() { c.dispatchAll(calls) }); err != nil {
		c.closing = true
		c.server.config.Log.Debug("write to a Redis client failed", "client", c.info.remote, "error", err)
	}
}

// dispatchAll runs calls and appends their replies.
func (c *conn) dispatchAll(calls []resp.Call) {
	words := 0
	for _, call := range calls {
		words += len(call)
	}
	c.work = c.server.turns.Work()
	c.work.Add(words)
	defer c.work.Pause() // before the replies are written, which waits for the client
	c.retryAnonymous()
	revoked := c.endRevoked()
	c.away.outage = nil
	for _, call := range calls {
		if c.closing || c.out.replyLost {
			break
		}
		c.dispatch(call)
		c.replyMode.callDone()
		if c.tracker != nil && c.queue == nil && !isWord(call[0], "CLIENT") {
			c.tracker.caching = false
		}
	}
	c.closing = c.closing || revoked && !c.authenticated // so that a pool connects again
	c.flush()
}

// dispatch answers one call, or adds it to the calls that run together.
func (c *conn) dispatch(args resp.Call) {
	if looksLikeHTTP(args[0]) {
		c.closing = true
		return
	}
	cmd, err := c.server.find(args, c.authenticated)
	if err == nil {
		err = c.check(cmd, args)
	}
	if err == nil && cmd.needsMajority() && c.sendsAway() {
		err = c.redirect(cmd, args)
	}
	if err != nil {
		c.flush()
		c.reject(cmd, err)
		return
	}
	c.info.setLastCommand(cmd)
	c.tracker.received(cmd, args[1:])
	switch {
	case c.queue != nil && !cmd.immediate:
		c.flush()
		c.enqueue(cmd, args)
	case cmd.runsAsCall(args):
		c.addCall(cmd, args, callOptions{})
	default:
		if cmd.batched {
			cmd.handler(c, args)
			return
		}
		c.flush()
		c.work.Pause()
		began, errors := time.Now(), c.errors
		cmd.handler(c, args)
		cmd.stats.ran(time.Since(began), c.errors > errors)
		c.work.Resume()
	}
}

// looksLikeHTTP reports whether the first argument of a call is the first word of an HTTP request.
func looksLikeHTTP(name []byte) bool {
	return bytes.EqualFold(name, []byte("POST")) || bytes.EqualFold(name, []byte("Host:"))
}

// check returns why the client may not run the command now, or nil.
func (c *conn) check(cmd *command, args resp.Call) error {
	switch {
	case c.upkeepOnly && !slices.Contains(upkeepCommands, cmd.name):
		return errFull
	case !cmd.validArity(len(args)):
		return errorf("wrong number of arguments for '%s' command", cmd.name)
	case !c.authenticated && !cmd.noAuth:
		return noAuth()
	case c.out.subscribed && c.out.version == resp.RESP2 && !cmd.allowsSubscriber():
		return errorf("Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context", cmd.name)
	case c.queue != nil && !cmd.immediate && !cmd.queueable():
		return errorf("Command not allowed inside a transaction")
	}
	return c.checkDatabase(cmd)
}

func noAuth() error { return &Error{Prefix: "NOAUTH", Text: "Authentication required."} }

// errorf returns an error with the prefix ERR.
func errorf(format string, args ...any) *Error {
	return &Error{Prefix: prefixError, Text: fmt.Sprintf(format, args...)}
}

// reject answers a call that is not executed.
func (c *conn) reject(cmd *command, err error) {
	if own, ok := errors.AsType[*Error](err); ok && own.Prefix == prefixLogin && c.usersUnavailable != nil {
		err = c.usersUnavailable
	}
	if cmd != nil {
		cmd.stats.rejected.Add(1)
	}
	if c.queue != nil {
		c.queue.broken = true
	}
	if r, ok := errors.AsType[*Error](err); ok && cmd != nil && cmd.name == "exec" {
		c.endTransaction()
		c.replyError("EXECABORT", "Transaction discarded because of: "+strings.TrimPrefix(r.Error(), prefixError+" "))
		return
	}
	c.reply(ErrorReply(err))
}

// replyMode is the state of CLIENT REPLY.
type replyMode struct {
	// off suppresses all replies, skip those to this call, next those to the next call.
	off, skip, next bool
}

// callDone is called after each call.
func (m *replyMode) callDone() { m.skip, m.next = m.next, false }

// muted reports whether replies to this call are suppressed.
func (m *replyMode) muted() bool { return m.off || m.skip }

// reply sends a value unless the client has suppressed replies.
func (c *conn) reply(v resp.Value) {
	if c.replyMode.muted() {
		return
	}
	size := v.Size()
	if size > outputBytesMax && !c.replies.Grow(size) {
		c.appendReply(ErrorReply(callreply.ErrNoMemory)) // only reads have such replies
		return
	}
	c.appendReply(v)
	if size > outputBytesMax {
		c.replies.Shrink(size)
	}
}

// appendReply sends a value in any case.
func (c *conn) appendReply(v resp.Value) {
	if v.IsError() {
		c.errors++
		c.server.stats.errors.Add(1)
		c.server.errorStats.count(v)
	}
	c.out.appendReply(v)
}

// replySimple answers with a word.
func (c *conn) replySimple(text string) { c.reply(resp.SimpleValue(text)) }

// replyOK answers that it is done.
func (c *conn) replyOK() { c.replySimple("OK") }

// replyError answers with an error.
func (c *conn) replyError(prefix, text string) { c.reply(resp.ErrorValue(prefix, text)) }
