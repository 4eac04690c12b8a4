package cli

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
)

// connectFunc opens a connection to an address, without TLS.
type connectFunc func(ctx context.Context, addr string) (net.Conn, error)

func connectTCP(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// dialer connects to nodes and records what each address turned out to be, so that an error can say
// which address is wrong and why.
type dialer struct {
	addrs   []string
	connect connectFunc
	tls     *tls.Config
	// passwordHint ends the message about a refused password.
	passwordHint string
	// onNoNode is called when all addresses have been tried and none is a node.
	onNoNode func()

	// mu guards probes.
	mu     sync.Mutex
	probes map[string]probe
}

// probe is the result of connecting to an address.
type probe struct {
	kind probeKind
	// text is a message for the user; empty if nothing answers.
	text string
}

// The greater kind is the more useful one for an error message.
type probeKind int

const (
	unreachable probeKind = iota // or not tried yet
	silent                       // accepts connections, but has not answered yet
	noHost                       // the host does not exist
	hungUp                       // has closed a connection without an answer, as a node that dies or its proxy does
	refusesNow                   // refuses this client for now
	notANode                     // or not one for this client
	isNode
)

// greetingBytesMax bounds how much of the first answer is examined.
const greetingBytesMax = 512

func newDialer(nodes *clientFlags, onNoNode func()) *dialer {
	addrs := slices.Compact(slices.Sorted(slices.Values(nodes.addrs)))
	return &dialer{addrs: addrs, connect: nodes.connect, tls: nodes.tls, passwordHint: passwordHint(nodes.password.current()), onNoNode: onNoNode, probes: make(map[string]probe)}
}

// dial connects to an address. It is the Dial of client.Config.
func (d *dialer) dial(ctx context.Context, addr string) (net.Conn, error) {
	wire, err := d.connect(ctx, addr)
	if err != nil {
		if !errors.Is(ctx.Err(), context.Canceled) {
			d.record(addr, dialFailure(addr, err))
		}
		return nil, err
	}
	d.record(addr, probe{silent, addr + " accepts the connection and does not answer"})
	if d.tls != nil {
		if wire, err = d.handshake(ctx, wire, addr); err != nil {
			return nil, err
		}
	}
	return &greetingConn{Conn: wire, dialer: d, addr: addr}, nil
}

// dialFailure returns the result for an address that does not accept connections.
func dialFailure(addr string, err error) probe {
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		return probe{noHost, addr + ": the host does not exist"}
	}
	return probe{kind: unreachable}
}

// handshake returns the connection with TLS.
func (d *dialer) handshake(ctx context.Context, wire net.Conn, addr string) (net.Conn, error) {
	config := d.tls.Clone()
	config.ServerName, _, _ = net.SplitHostPort(addr) // checked before
	secured := tls.Client(wire, config)
	err := secured.HandshakeContext(ctx)
	if err == nil {
		return secured, nil
	}
	_ = wire.Close() // the error says more
	if ctx.Err() == nil {
		d.record(addr, handshakeFailure(addr, config, err))
	}
	return nil, err
}

// handshakeFailure returns the result for an address with which the TLS handshake failed. Only an answer shows that the
// two sides do not match; a connection that breaks is an outage.
func handshakeFailure(addr string, config *tls.Config, err error) probe {
	untrusted, isCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case isCertificate && config.RootCAs == nil:
		return probe{notANode, addr + " uses a different secret from the one in --secret-file; if it has a certificate from your own PKI, add --tls-ca"}
	case isCertificate:
		return probe{notANode, fmt.Sprintf("--tls-ca does not cover the certificate of %s: %v", addr, untrusted.Err)}
	case strings.Contains(err.Error(), "tls: "): // most errors of crypto/tls have no type, and alerts an unexported one
		return probe{notANode, fmt.Sprintf("TLS handshake with %s failed: %v; omit --tls-ca and --secret-file if it does not use TLS", addr, err)}
	}
	return probe{hungUp, fmt.Sprintf("the connection to %s broke during the TLS handshake: %v", addr, err)}
}

// record stores the result for an address. A node stays a node: its later errors are those of
// calls. A new connection without an answer does not replace an earlier result.
func (d *dialer) record(addr string, f probe) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.probes[addr].kind
	if before == isNode || f.kind == silent && before != unreachable {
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

// failure returns the failure of a call if no address is a node, otherwise nil.
func (d *dialer) failure(program string) *failure {
	d.mu.Lock()
	defer d.mu.Unlock()
	var most probe
	for _, addr := range d.addrs {
		switch f := d.probes[addr]; {
		case f.kind == isNode:
			return nil
		case f.kind > most.kind:
			most = f
		}
	}
	switch most.kind {
	case unreachable:
		return unavailable(false, "nothing answers at %s: start a node with: %s dev", strings.Join(d.addrs, ", "), program)
	case notANode:
		if strings.HasSuffix(most.text, wrongPassword) {
			most.text += d.passwordHint
		}
		return failed("%s", most.text)
	}
	return unavailable(false, "%s", most.text)
}

// greetingConn is a connection that records how the other side begins.
type greetingConn struct {
	net.Conn
	dialer *dialer
	addr   string
	// greeted is true after the first Read.
	greeted bool
}

// Read implements net.Conn.
func (l *greetingConn) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b)
	if l.greeted || n == 0 && err == nil {
		return n, err
	}
	l.greeted = true
	switch {
	case n > 0:
		l.dialer.record(l.addr, classify(l.addr, b[:min(n, greetingBytesMax)]))
	case !errors.Is(err, net.ErrClosed) && !timedOut(err): // not closed by this side
		text := l.addr + " closes the connection without an answer: is it the Redis address of a running node?"
		if l.dialer.tls == nil {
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
		return probe{notANode, addr + " speaks HTTP: give the Redis address of a node, such as " + defaultRESP}
	case greeting[0] == 0x15: // a TLS alert
		return probe{notANode, addr + " uses TLS: add --tls-ca with the file of its certificates"}
	case strings.HasSuffix(text, "requires TLS"):
		return probe{notANode, addr + " requires TLS: add --secret-file, or --tls-ca and a login"}
	case strings.HasPrefix(text, "-NOAUTH"):
		return probe{notANode, addr + " requires a password: add --password-file"}
	case strings.HasPrefix(text, "-WRONGPASS"):
		return probe{notANode, addr + wrongPassword}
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
