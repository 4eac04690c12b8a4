package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/quorate/quorate/internal/sys/dial"
)

// identity is the identity of this node at the time of one handshake.
type identity struct {
	group   uint64
	cluster ClusterID
	member  Member
}

// check returns why the handshake of a dialer is refused, or accepted.
//
// A Probe needs no cluster, because it is used during bootstrap. On all other classes both nodes
// must be in the same cluster. This stops a node with a wrong address, or an address that another
// cluster uses now, before a byte of raft is read.
func (i identity) check(h hello) Reason {
	switch {
	case h.group != i.group:
		return WrongGroup
	case h.class == Probe:
	case i.cluster.IsZero() || h.cluster.IsZero():
		return NoCluster
	case h.cluster != i.cluster:
		return WrongCluster
	}
	if h.wanted != "" && h.wanted != i.member.ID {
		return WrongNode
	}
	return accepted
}

// checkReply returns why the dialer refuses the reply of an acceptor. The acceptor has compared the
// same ids, but the dialer does not rely on it.
func (h hello) checkReply(reply helloReply) Reason {
	switch {
	case reply.version != ProtocolVersion:
		return WrongVersion
	case reply.status != accepted:
		return reply.status
	case h.class != Probe && reply.cluster != h.cluster:
		return WrongCluster
	case h.wanted != "" && reply.node != h.wanted:
		return WrongNode
	default:
		return accepted
	}
}

// errHungUp is the error of a dialer without TLS whose hello was not answered.
var errHungUp = errors.New("it closed the connection; if the node is running, does it have a secret that this node lacks?")

// handshake does the dialer's half of the handshake.
func (t *Transport) handshake(ctx context.Context, conn net.Conn, to Member, class Class) error {
	self := t.self()
	request := hello{class: class, group: self.group, cluster: self.cluster, from: self.member, wanted: to.ID, starts: t.config.RollbackDetector.Starts()}
	bytes, err := request.append(nil)
	if err != nil {
		return err
	}
	stored := t.config.RollbackDetector.StoredIndex(to.ID)
	if _, err := conn.Write(bytes); err != nil {
		return err
	}
	answer, err := readHelloReply(conn)
	if _, broken := errors.AsType[*net.OpError](err); t.config.TLS == nil && (err == io.EOF || broken) && !errors.Is(err, os.ErrDeadlineExceeded) {
		err = errHungUp
	}
	if err != nil {
		return fmt.Errorf("no reply to the handshake: %w", err)
	}
	if err := checkCertified(conn, answer.node); err != nil {
		return err
	}
	if to.ID == "" && !answer.cluster.IsZero() && answer.cluster != self.cluster && !t.config.RollbackDetector.HasMet(answer.node) {
		// Nodes join another cluster, or stop, because it answers at an address. A remembered address may have changed
		// hands, for example to the rehearsal of a restore.
		if err := t.dialer.Confirm(ctx, to.Addr, conn); err != nil {
			return err
		}
	}
	refused := &RefusedError{Reason: request.checkReply(answer), Addr: to.Addr, Cluster: answer.cluster, Node: answer.node,
		WantedCluster: request.cluster, WantedNode: request.wanted, Message: answer.message}
	cluster := answer.cluster
	if cluster.IsZero() && answer.node == to.ID {
		cluster = self.cluster // a member that does not know yet that the cluster was bootstrapped
	}
	switch {
	case refused.Reason == accepted && class != Probe && !t.config.Admits(answer.node, answer.starts.Count):
		refused.Reason, refused.Message = NotAccepting, "it has not reported a release that this node supports"
	case refused.Reason == accepted:
		if refused.Message = t.checkStarts(self, cluster, answer.node, class, answer.starts, stored); refused.Message == "" {
			return nil
		}
		refused.Reason = Outdated
	case refused.Reason == Outdated && answer.cluster == self.cluster:
		t.config.RollbackDetector.Refused(refused)
	}
	t.counters.refusalsReceived.Add(1)
	return refused
}

// checkStarts returns what is wrong with the starts of the other side. It does not compare nodes of
// different clusters, or of none. A node that searches for its cluster also dials itself, by its
// own address. If the starts are right, the calls of earlier ones end.
func (t *Transport) checkStarts(self identity, cluster ClusterID, from NodeID, class Class, starts Starts, stored uint64) (wrong string) {
	if self.cluster.IsZero() || cluster != self.cluster || from == "" || from == self.member.ID {
		return ""
	}
	if err := t.config.RollbackDetector.Check(from, class, starts, stored); err != nil {
		return err.Error()
	}
	t.endEarlierStarts(from, starts.Count)
	return ""
}

// dial connects to a member and does the handshake. After an error, nothing of a call was sent.
// Close closes the connection.
func (t *Transport) dial(ctx context.Context, to Member, class Class) (net.Conn, error) {
	t.counters.dials.Add(1)
	conn, err := t.connect(ctx, to, class, t.config.TLS != nil)
	if t.config.AlsoPlain && errors.Is(err, errNoTLS) {
		conn, err = t.connect(ctx, to, class, false)
	}
	if errors.Is(err, errHungUp) || errors.Is(err, errNoTLS) {
		err = t.explainHangUp(ctx, to.Addr, err)
	}
	if ctx.Err() == nil {
		t.rejections.note(to.Addr, err)
	}
	if err != nil {
		t.counters.dialsFailed.Add(1)
		return nil, unsent(err)
	}
	return conn, nil
}

// connect is one attempt of dial, with or without TLS.
func (t *Transport) connect(ctx context.Context, to Member, class Class, secure bool) (net.Conn, error) {
	if class != Probe && t.self().cluster.IsZero() {
		return nil, &RefusedError{Reason: NoCluster, Addr: to.Addr, WantedNode: to.ID, Message: "this node is in no cluster yet and did not dial"}
	}
	raw, err := t.dialer.Dial(dial.WithConnectTimeout(ctx, t.config.DialTimeout), to.Addr)
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", to.Addr, err)
	}
	if raw = wrapSocket(raw); !t.track(raw) {
		return nil, ErrClosed
	}
	conn := raw
	err = t.withHandshakeTimeout(ctx, raw, func() (err error) {
		if secure {
			if conn, err = t.dialTLS(raw); err != nil {
				return err
			}
		}
		return t.handshake(ctx, conn, to, class)
	})
	t.reportHandshake(to, err)
	if err != nil {
		if refused, ok := errors.AsType[*RefusedError](err); ctx.Err() == nil && (!ok || refused.Node != to.ID) {
			t.dialer.Avoid(to.Addr, raw)
		}
		t.untrack(raw)
		return nil, fmt.Errorf("handshake with %s: %w", to.Addr, explainAlert(err))
	}
	return conn, nil
}

// reportHandshake calls Config.OnHandshake if the other side answered.
func (t *Transport) reportHandshake(to Member, err error) {
	refused, answered := errors.AsType[*RefusedError](err)
	if t.config.OnHandshake != nil && to.ID != "" && (err == nil || answered) {
		t.config.OnHandshake(to, refused)
	}
}

// reportForeignDial calls Config.OnForeignDial for a dialer of another cluster, and reports whether
// it was one.
func (t *Transport) reportForeignDial(request hello, answer helloReply) bool {
	if t.config.OnForeignDial == nil || request.cluster.IsZero() || request.cluster == answer.cluster {
		return false
	}
	t.config.OnForeignDial(request.from, request.cluster)
	return true
}

// withHandshakeTimeout runs handshake, bounded by HandshakeTimeout and ctx. When ctx is cancelled,
// the deadline of the connection expires.
func (t *Transport) withHandshakeTimeout(ctx context.Context, conn net.Conn, handshake func() error) error {
	conn.SetDeadline(time.Now().Add(t.config.HandshakeTimeout))
	release := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	err := handshake()
	if !release() {
		return errors.Join(ctx.Err(), err)
	}
	if err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}

// checkHello reads and checks the hello of a dialer. After an error, the dialer gets no reply.
func (t *Transport) checkHello(conn net.Conn) (hello, helloReply, error) {
	self := t.self()
	answer := helloReply{cluster: self.cluster, node: self.member.ID}
	request, err := readHello(conn)
	answer.starts = t.config.RollbackDetector.Starts() // after readHello: the dialer needs the state after its hello
	switch {
	case errors.Is(err, errVersion):
		answer.status, answer.message = WrongVersion, fmt.Sprintf("it speaks version %d", ProtocolVersion)
		return request, answer, nil
	case err != nil:
		return request, answer, err
	case !request.class.valid():
		return request, answer, fmt.Errorf("%w: %s", errNotHandshake, request.class)
	case request.from.ID == "" && request.class != Probe:
		return request, answer, fmt.Errorf("%w: no node id", errNotHandshake)
	}
	if err := checkCertified(conn, request.from.ID); err != nil {
		return request, answer, err
	}
	switch answer.status = self.check(request); answer.status {
	case WrongGroup:
		answer.message = fmt.Sprintf("it serves group %d", self.group)
	case accepted:
		if request.class != Probe && !t.config.Ready() {
			answer.status, answer.message = NotAccepting, "it is still starting"
			return request, answer, nil
		}
		if request.class != Probe && !t.config.Admits(request.from.ID, request.starts.Count) {
			answer.status, answer.message = NotAccepting, "it does not know that this node runs a release that it supports"
			return request, answer, nil
		}
		if answer.message = t.checkStarts(self, request.cluster, request.from.ID, request.class, request.starts, 0); answer.message != "" {
			answer.status = Outdated
		}
	}
	return request, answer, nil
}

// refuse sends the reply and waits for the dialer to close the connection. Closing it with unread
// bytes would reset it, and the reply could be lost.
func refuse(conn net.Conn, answer helloReply) error {
	bytes, err := answer.append(nil)
	if err != nil {
		return err
	}
	if _, err := conn.Write(bytes); err != nil {
		return err
	}
	io.CopyN(io.Discard, conn, helloFixedBytes+addressBytesMax+checksumBytes)
	return nil
}
