package remote

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/internal/sys/ports"
)

// ConnectFunc opens a connection to an address, without TLS.
type ConnectFunc func(ctx context.Context, addr string) (net.Conn, error)

// DialHTTP returns the DialContext of an http.Transport, with a time limit for each address.
func DialHTTP(network *dial.Dialer, limit time.Duration) func(ctx context.Context, _, addr string) (net.Conn, error) {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		return network.Dial(dial.WithConnectTimeout(ctx, limit), addr)
	}
}

// Dialer connects to nodes and records what each address turned out to be, so that an error can say
// which address is wrong and why.
type Dialer struct {
	addrs   []string
	connect ConnectFunc
	// network is the dialer behind connect.
	network *dial.Dialer
	TLS     *tls.Config
	// PasswordHint ends the message about a refused password.
	passwordHint string
	// onNoNode is called when all addresses have been tried and none is a node.
	onNoNode func()

	// wasDeferred is whether a node has answered the first command after the login with TRYAGAIN, as it does without a cluster.
	wasDeferred atomic.Bool

	// mu guards probes.
	mu     sync.Mutex
	probes map[string]probe
}

// probe is the result of connecting to an address.
type probe struct {
	kind probeKind
	// text is a message for the user; empty if the address has not been tried.
	text string
}

// The greater kind is the more useful one for an error message.
type probeKind int

const (
	unreachable   probeKind = iota // or not tried yet
	closedPort                     // refuses connections
	unresolved                     // the lookup has failed
	silent                         // accepts connections, but has not answered yet
	noHost                         // the host does not exist
	hungUp                         // has closed a connection without an answer, as a node that dies or its proxy does
	refusesNow                     // refuses this client for now
	wrongPassword                  // is a node that refuses the login
	notANode                       // or not one for this client
	isNode
)

// greetingBytesMax bounds how much of the first answer is examined.
const greetingBytesMax = 512

// NewDialer returns a dialer for checked flags. It calls onNoNode when all addresses have been tried and none is a node.
func NewDialer(nodes *Flags, onNoNode func()) *Dialer {
	addrs := slices.Compact(slices.Sorted(slices.Values(nodes.Addrs)))
	return &Dialer{addrs: addrs, connect: nodes.Connect, network: nodes.network, TLS: nodes.RedisTLS, passwordHint: settings.PasswordHint(nodes.Password.Current()), onNoNode: onNoNode, probes: make(map[string]probe)}
}

// Dial connects to the Redis address of a node. It is the Dial of client.Config.
func (d *Dialer) Dial(ctx context.Context, addr string) (net.Conn, error) {
	wire, err := d.Open(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &greetingConn{Conn: wire, dialer: d, addr: addr}, nil
}

// Open connects to an address, with TLS if the flags ask for it.
func (d *Dialer) Open(ctx context.Context, addr string) (net.Conn, error) {
	wire, err := d.connect(ctx, addr)
	if err != nil {
		// A lookup that is cut short continues, and a later dial may get its answer.
		if f := dialFailure(addr, err); ctx.Err() == nil || f.kind != unresolved && !errors.Is(ctx.Err(), context.Canceled) {
			d.record(addr, f)
		}
		return nil, err
	}
	d.record(addr, probe{silent, addr + " accepts the connection and does not answer"})
	if d.TLS == nil {
		return wire, nil
	}
	return d.handshake(ctx, wire, addr)
}

// dialFailure returns the result for an address that does not accept connections.
func dialFailure(addr string, err error) probe {
	lookup, isLookup := errors.AsType[*dial.LookupError](err)
	switch {
	case dial.IsNotFound(err):
		return probe{noHost, addr + ": the host does not exist"}
	case isLookup:
		return probe{unresolved, fmt.Sprintf("%s does not resolve: %v; check the name servers, raise --timeout, or give an IP address", addr, lookup)}
	case dial.IsRefused(err):
		return probe{closedPort, "connection refused"}
	case timedOut(err):
		return probe{unreachable, "connecting has timed out"}
	}
	return probe{unreachable, err.Error()}
}

// handshake returns the connection with TLS.
func (d *Dialer) handshake(ctx context.Context, wire net.Conn, addr string) (net.Conn, error) {
	secured, err := dial.Secure(ctx, wire, addr, d.TLS, dial.TimeoutOf(ctx))
	if err == nil || errors.Is(err, context.Canceled) {
		return secured, err
	}
	d.network.Avoid(addr, wire)
	if ctx.Err() == nil && !errors.Is(err, context.DeadlineExceeded) {
		d.record(addr, handshakeFailure(addr, d.TLS, err))
	}
	return nil, err
}

// handshakeFailure returns the result for an address with which the TLS handshake failed. Only an answer shows that the
// two sides do not match; a connection that breaks is an outage.
func handshakeFailure(addr string, config *tls.Config, err error) probe {
	untrusted, isCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case isCertificate && config.RootCAs == nil && isOfSecret(untrusted.UnverifiedCertificates):
		return probe{notANode, addr + " uses a different secret from the one in --secret-file"}
	case isCertificate && config.RootCAs == nil:
		return probe{notANode, addr + " has a certificate from your own PKI: add --tls-ca, or run the command on that node's machine"}
	case isCertificate:
		return probe{notANode, fmt.Sprintf("--tls-ca does not cover the certificate of %s: %v", addr, untrusted.Err)}
	case strings.Contains(err.Error(), "tls: "): // most errors of crypto/tls have no type, and alerts an unexported one
		return probe{notANode, fmt.Sprintf("TLS handshake with %s failed: %v; omit --tls-ca and --secret-file if it does not use TLS", addr, err)}
	}
	return probe{hungUp, fmt.Sprintf("the connection to %s broke during the TLS handshake: %v", addr, err)}
}

// isOfSecret reports whether a chain looks like one that package pki has derived from a secret. It only chooses a message.
func isOfSecret(chain []*x509.Certificate) bool {
	return len(chain) > 0 && chain[0].Subject.CommonName == "quorate node"
}

// record stores the result for an address. A node stays a node: its later errors are those of
// calls. A new connection without an answer does not replace an earlier result.
func (d *Dialer) record(addr string, f probe) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.probes[addr].kind
	if before == isNode || f.kind == silent && before > unresolved {
		return
	}
	d.probes[addr] = f
	for _, addr := range d.addrs {
		f, known := d.probes[addr]
		if !known || f.kind == silent || f.kind == hungUp || f.kind == refusesNow || f.kind == isNode {
			return
		}
	}
	d.onNoNode()
}

// WasDeferred reports whether a node has refused the beginning of a connection for now. It may have no cluster: see AskUnfounded.
func (d *Dialer) WasDeferred() bool { return d.wasDeferred.Load() }

// Failure returns the failure of a call if no address is a node, otherwise nil.
func (d *Dialer) Failure(program string) *failure.Error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var most probe
	for _, addr := range d.addrs {
		f := d.probes[addr]
		if err := d.network.Unresolved(addr); err != nil && f.kind < unresolved {
			f = dialFailure(addr, err)
		}
		switch {
		case f.kind == isNode:
			return nil
		case f.kind > most.kind:
			most = f
		}
	}
	switch most.kind {
	case unreachable, closedPort:
		return d.nothingAnswers(program)
	case wrongPassword:
		return failure.New("%s%s", most.text, d.passwordHint)
	case notANode:
		return failure.New("%s", most.text)
	}
	return failure.Unavailable(false, "%s", most.text)
}

// nothingAnswers returns the failure for addresses that accept no connection. A new node helps only on this machine.
// d.mu must be held.
func (d *Dialer) nothingAnswers(program string) *failure.Error {
	if !slices.ContainsFunc(d.addrs, func(addr string) bool { return !ports.IsLoopback(addr) || d.probes[addr].kind != closedPort }) {
		return failure.Unavailable(false, "nothing answers at %s: start a node with: %s dev", strings.Join(d.addrs, ", "), program)
	}
	var causes []string
	for _, addr := range d.addrs {
		causes = append(causes, fmt.Sprintf("%s (%s)", addr, cmp.Or(d.probes[addr].text, "no connection in time")))
	}
	return failure.Unavailable(false, "nothing answers at %s: check the address and the network, and that a node runs there", strings.Join(causes, ", "))
}

// greetingConn is a connection that records how the other side begins.
type greetingConn struct {
	net.Conn
	dialer *Dialer
	addr   string
	// greeted is true after the first Read.
	greeted bool
	// isPastLogin is true once a reply other than the OK of a login has begun.
	isPastLogin bool
}

// Read implements net.Conn.
func (l *greetingConn) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b)
	if reply := bytes.TrimPrefix(b[:n], []byte("+OK\r\n")); !l.isPastLogin && len(reply) > 0 {
		l.isPastLogin = true
		if bytes.HasPrefix(reply, []byte("-TRYAGAIN")) {
			l.dialer.wasDeferred.Store(true)
		}
	}
	if l.greeted || n == 0 && err == nil {
		return n, err
	}
	l.greeted = true
	switch {
	case n > 0:
		l.dialer.record(l.addr, classify(l.addr, b[:min(n, greetingBytesMax)]))
	case !errors.Is(err, net.ErrClosed) && !timedOut(err): // not closed by this side
		text := l.addr + " closes the connection without an answer: is it the Redis address of a running node?"
		if l.dialer.TLS == nil {
			text += " If it uses TLS, add --tls-ca"
		}
		l.dialer.record(l.addr, probe{hungUp, text})
	}
	return n, err
}

func timedOut(err error) bool {
	e, ok := errors.AsType[net.Error](err)
	return ok && e.Timeout()
}

// classify returns what answers with these first bytes.
func classify(addr string, greeting []byte) probe {
	line, _, _ := bytes.Cut(greeting, []byte("\r\n"))
	text := string(line)
	switch {
	case strings.HasPrefix(text, "HTTP/"):
		return probe{notANode, addr + " speaks HTTP: give the Redis address of a node, such as " + settings.DefaultRESP}
	case greeting[0] == 0x15: // a TLS alert
		return probe{notANode, addr + " uses TLS: add --tls-ca with the file of its certificates"}
	case strings.HasSuffix(text, resp.RequiresTLSText):
		return probe{notANode, addr + " requires TLS: add --secret-file, or --tls-ca and a login"}
	case strings.HasPrefix(text, "-NOAUTH"):
		return probe{notANode, addr + " requires a password: add --password-file"}
	case strings.HasPrefix(text, "-WRONGPASS"):
		return probe{wrongPassword, addr + " refuses the password in --password-file"}
	case strings.HasPrefix(text, "-ERR unknown command"):
		return probe{notANode, addr + " speaks the Redis protocol, but is not a node"}
	case strings.HasPrefix(text, "-ERR AUTH"):
		return probe{notANode, addr + " has no password: omit --password-file"}
	case greeting[0] == '-':
		return probe{refusesNow, fmt.Sprintf("%s answers: %.200s", addr, text[1:])}
	case greeting[0] == '+' || greeting[0] == '*' || greeting[0] == '$' || greeting[0] == ':':
		return probe{kind: isNode}
	}
	return probe{notANode, fmt.Sprintf("%s answers %.40q: is it the Redis address of a node?", addr, text)}
}

// kindOf returns what an address has turned out to be.
func (d *Dialer) kindOf(addr string) probeKind {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.probes[addr].kind
}
