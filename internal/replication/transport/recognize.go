package transport

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"

	"github.com/quorate/quorate/internal/sys/nowait"
	"github.com/quorate/quorate/internal/sys/tlsconn"
)

const (
	// protocolName is what a dialer with TLS offers (ALPN). It only marks the connection: no acceptor selects or
	// requires it.
	protocolName = "quorate"
	// clientHelloBytesMax bounds what IsPeer reads. The ClientHello of a node has about 1.5 KiB.
	clientHelloBytesMax = 16 << 10
)

// IsPeer is node.IsPeer.
func IsPeer(first io.Reader) bool {
	next := make([]byte, 1)
	for i := range len(magic) {
		if _, err := io.ReadFull(first, next); err != nil {
			return false
		}
		if i == 0 && next[0] == tlsconn.HandshakeRecord {
			return offersProtocol(io.LimitReader(io.MultiReader(bytes.NewReader(next), first), clientHelloBytesMax))
		}
		if next[0] != magic[i] {
			return false
		}
	}
	return true
}

// errHelloRead ends the TLS handshake of offersProtocol.
var errHelloRead = errors.New("the ClientHello was read")

// offersProtocol reads a TLS ClientHello and reports whether it offers protocolName.
func offersProtocol(hello io.Reader) (offers bool) {
	config := &tls.Config{GetConfigForClient: func(info *tls.ClientHelloInfo) (*tls.Config, error) {
		offers = slices.Contains(info.SupportedProtos, protocolName)
		return nil, errHelloRead
	}}
	// Package tls parses a hello only in a handshake. Its alert goes to a closed pipe.
	closed, _ := net.Pipe()
	closed.Close()
	_ = tls.Server(&replayConn{closed, hello}, config).Handshake() // it always fails
	return offers
}

// replayConn is a connection whose bytes come from a reader.
type replayConn struct {
	net.Conn
	reader io.Reader
}

// Read implements net.Conn.
func (c *replayConn) Read(p []byte) (int, error) { return c.reader.Read(p) }

// TryWrite implements nowait.TryWriter.
func (c *replayConn) TryWrite(p []byte) int { return nowait.TryWrite(c.Conn, p) }

// CloseWrite ends the direction to the client, if the connection can do that.
func (c *replayConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
