package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/sys/nowait"
	"github.com/quorate/quorate/internal/sys/rawconn"
	"github.com/quorate/quorate/internal/types/shape"
)

const (
	// handshakeTimeout bounds the handshake: several round trips around the world. Package dial bounds the steps before it.
	handshakeTimeout = 2 * time.Second
	// answerBytesMax bounds one answer: 64 values of the largest size.
	answerBytesMax = 64 << 20
	// backoffTime is how long a node that did not serve a call is avoided: as long as an election
	// takes.
	backoffTime = time.Second
)

// node is one address and the state of the node there.
type node struct {
	addr string
	// learned is false if the address is in the configuration.
	learned bool
	// backingOff is set while backoffUntil is.
	backingOff atomic.Bool
	// leader is the other configured node that this node has last named as the leader, or nil.
	leader atomic.Pointer[node]

	// The fields below are guarded by mu of the Client.

	conns    []*conn // established ones
	dialling int     // dials under way
	// cluster is what it says about its cluster, as of the newest connection.
	cluster *cluster
	// backoffUntil is how long the node is avoided; zero if it is not.
	backoffUntil time.Time
	// failures counts failed dials and lost connections since the node last served a call.
	failures int
	// nextDial is when it may be dialed again.
	nextDial time.Time
	// lastErr is the error of the last dial; nil if it succeeded.
	lastErr error
	// dialled is when the last dial began. silent is set if the last failed dial took more than memberWaitMax.
	dialled time.Time
	silent  bool
	// nextWaitingDial is when it may be dialed for a blocked call; zero unless the last such dial has failed.
	nextWaitingDial time.Time
	// refusals has the operations that the node has refused since it was last without a connection, by qualified name.
	refusals map[string]refusal
	// rejected is set if the node refused this client for good.
	rejected bool
	// check is nil unless the node is being compared with others.
	check *check
	// probe is nil unless one is running.
	probe *probe
	// hungUp is when the node last closed a connection for calls.
	hungUp time.Time
	// nextAsk is when it may be asked as the rival of another node, after askFailures questions without an answer.
	nextAsk     time.Time
	askFailures int
}

// rejection is the answer of a node that will never serve this client.
type rejection struct{ text string }

// Error returns the answer of the node.
func (r rejection) Error() string { return "the node refused the client: " + r.text }

// dial starts to connect to a node. c.mu must be held.
func (c *Client) dial(n *node) {
	n.dialling++
	n.dialled = time.Now()
	c.running.Go(func() { c.runConn(n) })
}

// runConn dials a node and serves the connection until it ends.
func (c *Client) runConn(n *node) {
	wire, err := c.connect(c.ctx, n)
	if err != nil {
		c.dialFailed(n, err)
		return
	}
	c.follow(n, &wire.cluster)
	cn := newConn(n, c, wire)
	if err := c.connected(cn); err != nil {
		c.config.dialer.Avoid(n.addr, wire)
		_ = wire.Close() // the error says more
		c.dialFailed(n, err)
		return
	}
	cn.serve(wire.replies)
}

// serve sends frames and reads their answers until the connection ends.
func (cn *conn) serve(replies *resp.ReplyReader) {
	stop := context.AfterFunc(cn.client.ctx, func() {
		cn.close(errClosed)
		cn.closeWire() // it may have outlived the connection
	})
	defer stop()
	var writer sync.WaitGroup
	writer.Go(cn.write)
	err := cn.read(replies)
	if err != errUnexpected && !cn.wireClosed.Load() {
		cn.client.noteHangUp(cn.node)
	}
	cn.close(err)
	cn.closeWire()
	writer.Wait()
}

// greeted is a connection after the handshake.
type greeted struct {
	net.Conn
	socket  *nowait.Conn
	monitor *monitoredConn
	replies *resp.ReplyReader
	cluster cluster
	login   credentials
}

// connect dials a node and performs the handshake.
func (c *Client) connect(ctx context.Context, n *node) (*greeted, error) {
	return c.connectWith(ctx, n, "")
}

// connectWith is connect with a preface before the handshake.
func (c *Client) connectWith(ctx context.Context, n *node, preface string) (*greeted, error) {
	plain, err := c.config.Dial(ctx, n.addr)
	if err != nil {
		return nil, dialError{err}
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = plain.Close() })
	defer stop()
	monitor := &monitoredConn{Conn: rawconn.Wrap(plain), opened: time.Now()}
	socket := nowait.Wrap(monitor)
	wire := net.Conn(socket)
	if c.config.TLS != nil {
		wire = tls.Client(wire, tlsFor(c.config.TLS, n.addr))
	}
	login := c.credentials()
	hello := resp.AppendAuth(nil, login.user, login.password)
	made, err := c.greet(ctx, n, wire, preface, hello)
	if err == nil && !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		if !errors.Is(ctx.Err(), context.Canceled) {
			c.config.dialer.Avoid(n.addr, plain)
		}
		_ = wire.Close() // the error says more
		return nil, err
	}
	made.login = login
	made.socket = socket
	made.monitor = monitor
	return made, nil
}

// greet performs the handshake. A remembered address may have changed hands. So unless a name server confirms the address, it
// leads only to the client's own cluster or to its recovery, no other server gets a password in the clear, and no refusal is final.
func (c *Client) greet(ctx context.Context, n *node, wire net.Conn, preface string, hello []byte) (*greeted, error) {
	c.mu.Lock()
	own, addr := c.cluster, n.addr
	// The first dial has waited for its lookup, or the command line has just looked the name up and checks the cluster itself.
	isFirst := own == nil && n.failures == 0
	c.mu.Unlock()
	if isFirst || c.config.dialer.IsConfirmed(addr, wire) {
		return handshake(wire, preface, hello, bridge.Service(c.service).CallShapes())
	}
	if own == nil || len(hello) > 0 && c.config.TLS == nil {
		if err := c.recognize(ctx, addr, wire, preface, own); err != nil {
			return nil, err
		}
	}
	made, err := handshake(wire, preface, hello, bridge.Service(c.service).CallShapes())
	_, rejected := errors.AsType[rejection](err)
	if rejected || err == nil && own != nil && made.cluster.id != own.id && !made.cluster.history().IsRecoveryOf(own.id) {
		if err := c.config.dialer.Confirm(ctx, addr, wire); err != nil {
			return nil, err
		}
	}
	return made, err
}

// recognize returns nil if a server says, before a login, that it is in the client's cluster, if any, or in its recovery.
// Otherwise a name server must confirm its address.
func (c *Client) recognize(ctx context.Context, addr string, wire net.Conn, preface string, own *cluster) error {
	if own != nil {
		_, _ = wire.Write(resp.AppendCall([]byte(preface), "QUORATE", []byte("BELONGS-TO"), []byte(own.id))) // if it fails, so does the read
		answer, err := resp.NewReplyReader(wire, resp.DefaultReplyLimits()).Read()
		if err != nil || answer.Text() == own.id || answer.Text() == errNoRoom.Error() {
			return handshakeError(answer, err)
		}
	}
	return c.config.dialer.Confirm(ctx, addr, wire)
}

// dialError is an error of Config.Dial, as opposed to a refusal by a node.
type dialError struct{ error }

// Unwrap returns the error.
func (e dialError) Unwrap() error { return e.error }

// tlsFor returns a configuration that names the server, by its address if need be.
func tlsFor(config *tls.Config, addr string) *tls.Config {
	if config.ServerName != "" {
		return config
	}
	config = config.Clone()
	config.ServerName, _, _ = net.SplitHostPort(addr) // withDefaults checked it
	return config
}

// handshake sends AUTH, if there is one in hello, asks for the cluster, and tells the shapes of the calls. Calls go
// only to a server that answers: it is a node, it is running, and it accepts this client.
func handshake(wire net.Conn, preface string, hello []byte, shapes *shape.Calls) (*greeted, error) {
	lines := 1
	if len(hello) > 0 {
		lines++
	}
	if _, err := wire.Write(appendShapesCall(appendClusterCall(append([]byte(preface), hello...)), shapes, helloShapesBytesMax)); err != nil {
		return nil, fmt.Errorf("handshake: %w", err)
	}
	replies := resp.NewReplyReader(wire, resp.ReplyLimits{Bytes: answerBytesMax, BulkBytes: answerBytesMax, Values: nodesMax})
	var answer resp.Value
	for range lines {
		var err error
		answer, err = replies.Read()
		if err := handshakeError(answer, err); err != nil {
			return nil, err
		}
	}
	found, err := readCluster(answer)
	if err != nil {
		return nil, fmt.Errorf("handshake: %w", err)
	}
	made := &greeted{Conn: wire, replies: replies, cluster: found}
	return made, made.confirmShapes(shapes)
}

// errNoRoom is the answer of a node that has too many connections.
var errNoRoom = errors.New("ERR max number of clients reached")

// handshakeError returns the error, if any, in the result of reading an answer in the handshake.
func handshakeError(answer resp.Value, err error) error {
	switch {
	case err != nil:
		return fmt.Errorf("handshake: %w", err)
	case answer.IsError() && answer.Text() == errNoRoom.Error():
		return fmt.Errorf("handshake: %w", errNoRoom)
	case answer.IsError() && isPermanent(answer):
		return rejection{answer.Text()}
	case answer.IsError():
		return fmt.Errorf("handshake: %s", answer.Text())
	}
	return nil
}

// isPermanent reports whether a node will give the same error later.
func isPermanent(answer resp.Value) bool {
	switch answer.Prefix() {
	case "TRYAGAIN", "LOADING", "BUSY", "MASTERDOWN":
		return false
	}
	return true
}

// connected registers a new connection, unless the node is in another cluster than this client.
func (c *Client) connected(cn *conn) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := cn.node
	if c.cluster != nil && cn.cluster.id != c.cluster.id {
		return rejection{describeOther(cn.cluster.id, c.cluster.id)}
	}
	if c.firstAnswer.IsZero() {
		c.firstAnswer = time.Now()
	}
	n.dialling--
	n.lastErr, n.rejected, n.cluster = nil, false, cn.cluster
	if len(n.conns) == 0 {
		n.refusals, n.silent = nil, false
	}
	n.conns = append(n.conns, cn)
	c.noteLeader(n, cn.cluster.leader)
	if c.cluster != nil {
		c.learn(cn.cluster)
	}
	c.config.Log.Debug("connected", "resp", n.addr)
	c.broadcast()
	return nil
}

// describeOther says why a node of another cluster gets no calls.
func describeOther(named, own string) string {
	return fmt.Sprintf("it is in %s, and the client uses %s", clusterName(named), clusterName(own))
}

// dialFailed notes the error of a dial.
func (c *Client) dialFailed(n *node, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n.dialling--
	n.lastErr, n.silent = err, time.Since(n.dialled) > memberWaitMax
	_, n.rejected = errors.AsType[rejection](err)
	n.delayDial()
	c.config.Log.Debug("not connected", "resp", n.addr, "error", err)
	c.broadcast()
}

// disconnected removes a connection that has ended.
func (c *Client) disconnected(cn *conn, cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := cn.node
	i := slices.Index(n.conns, cn)
	if i < 0 {
		return // closeOthers removed it
	}
	n.conns = slices.Delete(n.conns, i, i+1)
	n.rejected = false // this connection may have kept the client from following a cluster at the address
	n.delayDial()
	if endedByClient := errors.Is(cause, errClosed) || errors.Is(cause, errLeft); endedByClient {
		c.config.Log.Debug("connection closed", "resp", n.addr, "error", cause)
	} else {
		c.config.Log.Info("connection lost", "resp", n.addr, "error", cause)
	}
	c.broadcast()
}

// delayDial sets the time of the next dial after a failure.
func (n *node) delayDial() {
	n.failures++
	n.nextDial = time.Now().Add(retryPauses.Jittered(n.failures))
}

// broadcast wakes all callers of pick. c.mu must be held.
func (c *Client) broadcast() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// reportResult notes whether a node, if any, served its calls.
func (c *Client) reportResult(n *node, served bool) {
	if n == nil || served && !n.backingOff.Load() {
		return // nearly always
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	n.backingOff.Store(!served)
	n.backoffUntil = time.Time{}
	if served {
		n.failures = 0
		return
	}
	n.backoffUntil = time.Now().Add(backoffTime)
}
