package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/sys/dial"
)

// Failure is the class of a failed contact. Advice to operators and recoveries depend on it.
type Failure string

// The classes. The texts are part of the status.
const (
	// Silent means that nothing has answered, or not as the member.
	Silent Failure = "silent"
	// Unresolved means that the host name does not resolve, and that its last address, if any, is silent. The member may run.
	Unresolved Failure = "unresolved"
	// Rejected means that a node runs at the address, and that one side does not accept the credentials of the other.
	Rejected Failure = "rejected"
)

// FailureOf returns the class of the error of a call, and the part of the error that shows it. For Silent that is the
// whole error. The class of nil is "".
func FailureOf(err error) (Failure, error) {
	if err == nil {
		return "", nil
	}
	if rejected, ok := errors.AsType[credentialsError](err); ok {
		return Rejected, rejected
	}
	if lookup, ok := errors.AsType[*dial.LookupError](err); ok {
		return Unresolved, lookup
	}
	if lookup, ok := errors.AsType[*net.DNSError](err); ok { // from Config.Dial
		return Unresolved, lookup
	}
	return Silent, err
}

// IsAlive reports whether the error of a call shows that a member runs with its data, although the call has failed.
func IsAlive(member NodeID, err error) bool {
	if refused, ok := errors.AsType[*RefusedError](err); ok {
		return refused.Node == member && refused.Reason != Outdated && refused.Reason != WrongCluster
	}
	_, answered := errors.AsType[*RemoteError](err)
	_, rejected := errors.AsType[credentialsError](err)
	return answered || rejected
}

// credentialsError is an error of the class Rejected. It needs an answer as evidence: a connection that just ends may be
// that of a proxy whose node is lost.
type credentialsError struct{ error }

// Unwrap returns the error.
func (e credentialsError) Unwrap() error { return e.error }

// explainAlert returns a credentialsError if err is a TLS alert of the other side, and otherwise err.
func explainAlert(err error) error {
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" { // the type of an alert is not exported
		return credentialsError{fmt.Errorf("it does not accept the certificate of this node (%v)", alert.Err)}
	}
	return err
}

// explainHangUp finds out why an address has closed the connection in the handshake.
func (t *Transport) explainHangUp(ctx context.Context, addr string, err error) error {
	switch {
	case errors.Is(err, errNoTLS) && t.sideCheck(ctx, addr, t.greetPlain):
		return credentialsError{errors.New("it does not use TLS, and this node does; does it have the secret?")}
	case t.config.TLS == nil && t.sideCheck(ctx, addr, greetTLS):
		return credentialsError{errors.New("it requires TLS; does it have a secret that this node lacks?")}
	}
	return err
}

// sideCheck reports whether a greeting succeeds on a connection of its own, which carries nothing else.
func (t *Transport) sideCheck(ctx context.Context, addr string, greet func(net.Conn) error) bool {
	conn, err := t.dialer.Dial(dial.WithConnectTimeout(ctx, t.config.DialTimeout), addr)
	if err != nil || !t.track(conn) {
		return false
	}
	defer t.untrack(conn)
	return t.withHandshakeTimeout(ctx, conn, func() error { return greet(conn) }) == nil
}

// greetPlain succeeds if a node answers a hello without TLS. The hello says nothing about this node.
func (t *Transport) greetPlain(conn net.Conn) error {
	request, err := hello{class: Probe, group: t.config.Group}.append(nil)
	if err == nil {
		_, err = conn.Write(request)
	}
	if err == nil {
		_, err = readHelloReply(conn)
	}
	return err
}

// greetTLS succeeds if the other side shows a certificate.
func greetTLS(conn net.Conn) error {
	config := &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{protocolName},
		InsecureSkipVerify: true, // VerifyConnection ends every handshake
		VerifyConnection:   func(tls.ConnectionState) error { return errHelloRead },
	}
	if err := tls.Client(conn, config).Handshake(); !errors.Is(err, errHelloRead) {
		return err
	}
	return nil
}

const (
	// rejectionsMax bounds the addresses whose rejection is remembered: 41 members and 32 addresses to join, with room to spare.
	rejectionsMax = 128
	// rejectionMemory is longer than the pause between two dials to a member, plus a handshake.
	rejectionMemory = 10 * time.Second
)

// rejections has the addresses whose last dial was rejected. On a slow link, callers stop waiting before each handshake ends.
type rejections struct {
	mu     sync.Mutex // guards byAddr
	byAddr map[string]rejection
}

type rejection struct {
	err error
	at  time.Time
}

// note takes the result of a dial.
func (r *rejections) note(addr string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.byAddr, func(other string, old rejection) bool { return other == addr || time.Since(old.at) >= rejectionMemory })
	if class, cause := FailureOf(err); class == Rejected && len(r.byAddr) < rejectionsMax {
		r.byAddr[addr] = rejection{cause, time.Now()}
	}
}

// recent returns the last rejection at an address, or nil.
func (r *rejections) recent(addr string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if last := r.byAddr[addr]; time.Since(last.at) < rejectionMemory {
		return last.err
	}
	return nil
}

// explainWait adds what is known about a dial in progress to the error of a caller who has stopped waiting for it.
func (t *Transport) explainWait(addr string, err error) error {
	cause := t.rejections.recent(addr)
	if cause == nil {
		cause = t.dialer.Unresolved(addr)
	}
	if cause == nil {
		return err
	}
	return fmt.Errorf("%w: %w", err, cause)
}
