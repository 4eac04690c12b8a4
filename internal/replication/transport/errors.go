package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
)

// ErrUnsent is wrapped by the error of a call that was surely not sent: the dial failed, the
// handshake was refused, or the call did not fit. After an error without it that is no
// *RemoteError, the call may have arrived.
var ErrUnsent = errors.New("not sent")

// ErrClosed is wrapped by the errors of calls on a closed Transport.
var ErrClosed = errors.New("transport closed")

// ErrStopped is wrapped by the error of CallUntil if it was told to stop.
var ErrStopped = errors.New("stopped waiting for the reply")

// ErrAborted is wrapped by the error of a stream's body if the sender gave up or the connection
// broke. A complete body ends with io.EOF.
var ErrAborted = errors.New("stream aborted")

// RemoteError is an error that the handler returned: the call arrived.
type RemoteError struct {
	// From is the member that answered.
	From Member
	// Text is the error of the handler, cut at 4 KiB.
	Text string
	// Code is that of the *CodedError that the error of the handler is or wraps, and otherwise 0.
	Code Code
}

// Code identifies an error of a handler on which its caller acts. The numbers are part of the protocol, and are never reused.
type Code uint8

// The codes of errors.
const (
	CodeRefused  Code = 1 // raft does not get the message
	CodeNoSpace  Code = 2 // the disk has no room for an append or a snapshot
	CodeNoAnswer Code = 3 // the node serves MethodCensus, but cannot answer now
)

// CodedError is an error of a handler whose code reaches the caller.
type CodedError struct {
	Code Code
	Text string
}

// Error returns the text.
func (e *CodedError) Error() string { return e.Text }

// failureFrame returns the answer to a call whose handler has failed.
func failureFrame(id uint64, err error) frame {
	text := err.Error()
	f := frame{id: id, form: formFailure, body: []byte(text[:min(len(text), errorBytesMax)])}
	if coded, ok := errors.AsType[*CodedError](err); ok {
		f.method = Method(coded.Code)
	}
	return f
}

// remoteError decodes a result of failureFrame.
func remoteError(from Member, f frame) *RemoteError {
	return &RemoteError{From: from, Text: string(f.body), Code: Code(f.method)}
}

// Error returns the address and the text.
func (e *RemoteError) Error() string { return e.From.Addr + ": " + e.Text }

// notServed is the answer to a call of a method without a handler.
func notServed(method Method, class Class) error {
	return fmt.Errorf("method %d is not served on %s connections", method, class)
}

// errorBytesMax bounds the text of an error in a reply.
const errorBytesMax = 4 << 10

// Reason is why a handshake was refused. The numbers are part of the protocol; they are never
// reused.
type Reason uint8

// Reasons of a refusal.
const (
	accepted     Reason = 0
	WrongVersion Reason = 1 // the other side speaks another version of the protocol
	WrongGroup   Reason = 2 // the other side serves another raft group
	NoCluster    Reason = 3 // one of the two is in no cluster yet
	WrongCluster Reason = 4 // the two are in different clusters
	WrongNode    Reason = 5 // another node has the address
	NotAccepting Reason = 6 // the other side has too many connections, or is still starting
	Outdated     Reason = 7 // the data of one of the two is older than the other one remembers
)

// String returns the reason in words.
func (r Reason) String() string {
	switch r {
	case accepted:
		return "accepted"
	case WrongVersion:
		return "wrong version"
	case WrongGroup:
		return "wrong group"
	case NoCluster:
		return "no cluster yet"
	case WrongCluster:
		return "wrong cluster"
	case WrongNode:
		return "wrong node"
	case NotAccepting:
		return "not accepting"
	case Outdated:
		return "outdated data"
	default:
		return "reason " + strconv.Itoa(int(r))
	}
}

// RefusedError is the error of a call whose handshake was refused by one of the two ends. Nothing
// was sent.
type RefusedError struct {
	Reason Reason
	// Addr is the address that was dialed.
	Addr string
	// Cluster and Node are who is there.
	Cluster ClusterID
	Node    NodeID
	// WantedCluster and WantedNode are the cluster of the dialer and the node that it wanted to
	// reach; "" is any.
	WantedCluster ClusterID
	WantedNode    NodeID
	// Message is an explanation by the acceptor.
	Message string
}

// Error returns one sentence with both ids.
func (r *RefusedError) Error() string {
	text := fmt.Sprintf("%s: %s: found node %s of cluster %s, wanted node %s of cluster %s", r.Addr, r.Reason,
		nodeName(r.Node), clusterName(r.Cluster), nodeName(r.WantedNode), clusterName(r.WantedCluster))
	if r.Message != "" {
		text += " (" + r.Message + ")"
	}
	return text
}

// Unwrap returns ErrUnsent.
func (r *RefusedError) Unwrap() error { return ErrUnsent }

// unsent wraps cause in ErrUnsent.
func unsent(cause error) error {
	if errors.Is(cause, ErrUnsent) {
		return cause
	}
	return fmt.Errorf("%w: %w", ErrUnsent, cause)
}

// maybeSentError is a cause after which the call may have arrived.
type maybeSentError struct{ cause error }

// maybeSent marks cause as one that leaves open whether the call arrived.
func maybeSent(cause error) error { return &maybeSentError{cause} }

// Error returns the cause. io.EOF, which means that the other side closed the connection, would
// tell a user little.
func (e *maybeSentError) Error() string {
	if errors.Is(e.cause, io.EOF) {
		return "the connection was closed"
	}
	return e.cause.Error()
}

// Unwrap is the cause.
func (e *maybeSentError) Unwrap() error { return e.cause }

// callError is the error of one call. Users read it who know nothing of classes and methods, so it
// says which node was asked and what is known.
type callError struct {
	to    Member
	cause error
}

// Error is one sentence.
func (e *callError) Error() string {
	_, open := errors.AsType[*maybeSentError](e.cause)
	remote, answered := errors.AsType[*RemoteError](e.cause)
	switch {
	case answered:
		return fmt.Sprintf("%s answered: %s", e.to, remote.Text)
	case open && errors.Is(e.cause, context.DeadlineExceeded):
		return fmt.Sprintf("no answer from %s in time; the request may have arrived", e.to)
	case open:
		return fmt.Sprintf("no answer from %s: %v; the request may have arrived", e.to, e.cause)
	}
	return fmt.Sprintf("call %s: %v", e.to, e.cause)
}

// Unwrap is the cause.
func (e *callError) Unwrap() error { return e.cause }

// callFailed returns the error of a call. The log has the details that the error leaves out.
func (t *Transport) callFailed(to Member, class Class, method Method, cause error) error {
	t.config.Log.Debug("transport: call failed", "member", to.String(), "class", class.String(), "method", method, "error", cause)
	return &callError{to, cause}
}

// IsSilence reports whether a call failed because the other node did not respond in time.
func IsSilence(err error) bool {
	timeout, ok := errors.AsType[net.Error](err)
	return ok && timeout.Timeout() || errors.Is(err, errSilent)
}
