package dial

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
)

var (
	errPending = errors.New("no name server has answered yet")
	errGone    = errors.New("the name has no address any more")
	errMoved   = errors.New("the name has other addresses now")
	errLate    = errors.New("the name server has answered too late")
)

// LookupError is the error of a dial to a name that does not resolve now.
type LookupError struct {
	Host string
	Err  error
	// Last is why the last known addresses have failed; nil if none was tried.
	Last error
}

// Error names the lookup, and the last address if there is one.
func (e *LookupError) Error() string {
	cause := e.Err.Error()
	if dns, ok := errors.AsType[*net.DNSError](e.Err); ok {
		// Without the name, and without the random local port: monitors take a new text for a new event.
		steps := strings.Split(dns.Err, ": ")
		cause = steps[len(steps)-1]
		if dns.Server != "" {
			cause += " at the name server " + dns.Server
		}
	}
	if e.Last != nil {
		cause += fmt.Sprintf(" (last known address: %v)", e.Last)
	}
	return fmt.Sprintf("lookup %s: %s", e.Host, cause)
}

// Unwrap returns both errors.
func (e *LookupError) Unwrap() []error {
	if e.Last == nil {
		return []error{e.Err}
	}
	return []error{e.Last, e.Err}
}

// IsNotFound reports whether a name server has answered that a name does not exist.
func IsNotFound(err error) bool {
	dns, ok := errors.AsType[*net.DNSError](err)
	return ok && dns.IsNotFound
}

// IsRefused reports whether nothing listens at the address that was dialed.
func IsRefused(err error) bool {
	const windows = syscall.Errno(10061) // WSAECONNREFUSED
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, windows)
}

// rank decides which error of several addresses is returned. Callers take a refusal as proof that the process has ended,
// which it is not while another address is silent. A refusal still says more than a missing route, as for IPv6.
func rank(err error) int {
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return 2
	}
	if IsRefused(err) {
		return 1
	}
	return 0
}
