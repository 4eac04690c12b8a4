// Package tlsconn serves TLS and plain connections on one port. The first byte of the client decides.
// Each server decides what a plain client may do: all during the change to TLS, and otherwise little
// more than to hear that TLS is required.
package tlsconn

import (
	"crypto/tls"
	"io"
	"net"
	"sync/atomic"
	"time"
)

const (
	// HandshakeRecord is the first byte that a TLS client sends (RFC 8446, 5.1).
	HandshakeRecord = 0x16
	// closeTimeout bounds how long Close waits for a client that does not read.
	closeTimeout = 10 * time.Millisecond
)

// Conn is an accepted connection. The server must read before it writes.
type Conn struct {
	net.Conn
	config *tls.Config
	// reader and err are the results of Handshake. They belong to the goroutine that reads.
	reader io.Reader
	err    error
	secure atomic.Pointer[tls.Conn]
	// received counts the bytes that were read below TLS.
	received atomic.Int64
}

// Server returns the server's end of a connection. It does no I/O.
func Server(conn net.Conn, config *tls.Config) *Conn { return &Conn{Conn: conn, config: config} }

// Handshake reads the first byte, and does the TLS handshake if that begins one. The deadlines of the
// connection bound it. The first Read calls it.
func (c *Conn) Handshake() error {
	if c.reader != nil {
		return c.err
	}
	peeked := &peekedConn{c.Conn, make([]byte, 1), &c.received}
	if _, err := io.ReadFull(c.Conn, peeked.first); err != nil {
		return err
	}
	c.reader = peeked
	if peeked.first[0] == HandshakeRecord {
		secure := tls.Server(peeked, c.config)
		c.secure.Store(secure)
		c.reader, c.err = secure, secure.Handshake()
	}
	return c.err
}

// TLS returns the TLS connection after Handshake, or nil if the client is a plain one.
func (c *Conn) TLS() *tls.Conn { return c.secure.Load() }

// Received counts the bytes that have arrived, also those of an incomplete record. Any goroutine may call it.
func (c *Conn) Received() int64 { return c.received.Load() }

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	if err := c.Handshake(); err != nil {
		return 0, err
	}
	return c.reader.Read(p)
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) { return c.outer().Write(p) }

// Close implements net.Conn.
func (c *Conn) Close() error {
	defer time.AfterFunc(closeTimeout, func() { c.Conn.Close() }).Stop()
	return c.outer().Close()
}

// CloseWrite ends the direction to the client, if the connection can do that.
func (c *Conn) CloseWrite() error {
	if half, ok := c.outer().(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

func (c *Conn) outer() net.Conn {
	if secure := c.TLS(); secure != nil {
		return secure
	}
	return c.Conn
}

// peekedConn returns a byte again that was read from its connection.
type peekedConn struct {
	net.Conn
	first    []byte
	received *atomic.Int64
}

// Read implements net.Conn.
func (c *peekedConn) Read(p []byte) (int, error) {
	if n := copy(p, c.first); n > 0 {
		c.first = nil
		return n, nil
	}
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}
