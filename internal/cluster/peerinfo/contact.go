package peerinfo

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/quorate/quorate/internal/replication/transport"
)

// The words for a failed contact, which the status, the log and errors share.

// CredentialsAdvice is the next step after a contact of the class transport.Rejected. The member runs, so it is never a recovery.
const CredentialsAdvice = "give all nodes the same secret, or valid peer certificates from the same CA"

// NamesAdvice is the next step after a contact of the class transport.Unresolved.
const NamesAdvice = "a name that does not resolve is no proof that its node is lost, so check the name and the name servers"

// Cause returns the part of an error of a call that does not repeat the address.
func Cause(err error) error {
	if class, cause := transport.FailureOf(err); class != transport.Silent {
		return cause
	}
	if remote, ok := errors.AsType[*transport.RemoteError](err); ok {
		return errors.New(remote.Text)
	}
	if dialed, ok := errors.AsType[*net.OpError](err); ok {
		return dialed.Err
	}
	return err
}

// DescribeFailure says how the contact with one or more nodes has failed, as in "n1 and n2 do not answer".
func DescribeFailure(class transport.Failure, who ...string) string {
	one, several := "does not answer", "do not answer"
	switch class {
	case transport.Unresolved:
		one, several = "has a name that does not resolve", "have names that do not resolve"
	case transport.Rejected:
		one, several = "answers, but the credentials are rejected", "answer, but the credentials are rejected"
	}
	if len(who) == 1 {
		return who[0] + " " + one
	}
	return JoinNames(who) + " " + several
}

// Answer is the result of asking the node at an address. After an error, Info is empty.
type Answer struct {
	Addr string
	Info
	Err error
}

// ErrNoAddress is the error for a member that cannot be asked.
var ErrNoAddress = errors.New("its address is not known")

// DescribeError says how and why the contact has failed.
func (a *Answer) DescribeError() string {
	class, _ := transport.FailureOf(a.Err)
	return fmt.Sprintf("%s (%v)", DescribeFailure(class, a.Addr), Cause(a.Err))
}

// JoinNames returns one or more names in the form "a, b and c".
func JoinNames(names []string) string {
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}
