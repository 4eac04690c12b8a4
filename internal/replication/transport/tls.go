package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/quorate/quorate/internal/sys/tlsconn"
)

var (
	// errNoTLS is wrapped by the error of a dialer whose TLS handshake ended before it saw a certificate. A node
	// without TLS closes the connection just as one that stops, so the dialer tries again in both cases.
	errNoTLS = errors.New("the connection ended in the TLS handshake; if the node is running, does it have the secret?")
	// errPlain refuses a dialer without TLS.
	errPlain = errors.New("it does not use TLS")
	// errRetired closes a connection whose certificates were replaced.
	errRetired = errors.New("the certificates have changed")
)

// secureConn is a connection with mutual TLS.
type secureConn struct {
	*tls.Conn
	raw   net.Conn
	own   *tls.Certificate
	chain []*x509.Certificate // of the other side
	// peer is the id in that chain; "" if it is valid for any node.
	peer NodeID
}

// Close sends no TLS alert, which could block. Frames show by themselves whether they are complete.
func (c *secureConn) Close() error { return c.raw.Close() }

// newSecureConn returns a connection before its TLS handshake, and the configuration for either end.
func (t *Transport) newSecureConn(raw net.Conn) (*secureConn, *tls.Config, error) {
	own, err := t.config.TLS.PeerCertificate(string(t.self().member.ID))
	if err != nil {
		return nil, nil, credentialsError{err}
	}
	c := &secureConn{raw: raw, own: own}
	return c, &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{*own}, ClientAuth: tls.RequireAnyClientCert,
		SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
		InsecureSkipVerify: true, // VerifyConnection does it, by node id instead of host name
		VerifyConnection: func(state tls.ConnectionState) error {
			id, err := t.config.TLS.VerifyPeer(state.PeerCertificates)
			c.chain, c.peer = state.PeerCertificates, NodeID(id)
			if err != nil {
				return credentialsError{err}
			}
			return nil
		},
	}, nil
}

// dialTLS does the dialer's half of the TLS handshake.
func (t *Transport) dialTLS(raw net.Conn) (net.Conn, error) {
	c, config, err := t.newSecureConn(raw)
	if err != nil {
		return nil, err
	}
	config.NextProtos = []string{protocolName}
	c.Conn = tls.Client(raw, config)
	if err = c.Handshake(); err != nil && c.chain == nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("%w (%v)", errNoTLS, err)
	}
	return c, err
}

// acceptTLS does the acceptor's half, if TLS is configured.
func (t *Transport) acceptTLS(raw net.Conn) (net.Conn, error) {
	if t.config.TLS == nil {
		return raw, nil
	}
	c, config, err := t.newSecureConn(raw)
	if err != nil {
		return nil, err
	}
	either := tlsconn.Server(raw, config)
	if err := either.Handshake(); err != nil {
		if c.chain != nil {
			// As in refuse: the dialer's hello would reset a closed connection, and the alert could be lost.
			io.CopyN(io.Discard, raw, clientHelloBytesMax)
		}
		return nil, err
	}
	if c.Conn = either.TLS(); c.Conn != nil {
		return c, nil
	}
	if !t.config.AlsoPlain {
		return nil, errPlain
	}
	return either, nil
}

// checkCertified returns an error if the other side claims another id than the one in its certificate.
func checkCertified(conn net.Conn, claimed NodeID) error {
	if c, ok := conn.(*secureConn); ok && c.peer != "" && c.peer != claimed {
		return credentialsError{fmt.Errorf("it claims to be node %s, with the certificate of node %s", nodeName(claimed), c.peer)}
	}
	return nil
}

// trusted reports whether the certificate of the other side would still be accepted.
func (t *Transport) trusted(c *secureConn) bool {
	_, err := t.config.TLS.VerifyPeer(c.chain)
	return err == nil
}

// obsolete reports whether the dialer should replace a connection, because its own certificate has
// changed or the other one is no longer trusted.
func (t *Transport) obsolete(conn net.Conn) bool {
	c, ok := conn.(*secureConn)
	if !ok {
		return false
	}
	own, _ := t.config.TLS.PeerCertificate(string(t.self().member.ID)) // the next dial reports an error
	return own != c.own || !t.trusted(c)
}

// whileTrusted returns tick, which also fails once the dialer has not been trusted for DeadAfter. A member
// replaces its connection in that time, without losing a call.
func (t *Transport) whileTrusted(c *secureConn, tick func() error) func() error {
	last := time.Now()
	return func() error {
		if t.trusted(c) {
			last = time.Now()
		} else if time.Since(last) >= t.config.DeadAfter {
			return errRetired
		}
		return tick()
	}
}
