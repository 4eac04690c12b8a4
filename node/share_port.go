package node

import (
	"io"
	"net"

	"github.com/quorate/quorate/internal/replication/transport"
)

// SharePort lets one port serve the other nodes and a protocol of your own, in which the client sends first. listen is for
// Config.Listen, and accepts the connections for which IsPeer is true. own accepts all other connections, with
// no bytes consumed.
//
//	clients, config.Listen = node.SharePort(port)
//
// Add your TLS to own, and not to port. Without Config.PeerTLS, every client of the port can read and destroy all data.
//
// A connection that is silent for 5 s goes to own. Up to 4,096 connections can wait to be classified or accepted, a limit
// that is shared among client addresses; further connections are closed. The port is closed when own is closed and no
// node is listening. This means that a node can restart, and your server can stop before the node.
func SharePort(port net.Listener) (own net.Listener, listen func(addr string) (net.Listener, error)) {
	return transport.SharePort(port)
}

// IsPeer reads the first bytes of a connection and reports whether another node has dialed it. It is for a program
// that has its own multiplexer, which must pass those bytes on; others use SharePort.
//
// A node begins with the four bytes "QRT1", or with a TLS ClientHello that offers the protocol "quorate" (ALPN). IsPeer
// stops at the first byte that rules out both. It does not authenticate the peer: the node does that, with
// Config.PeerTLS.
func IsPeer(first io.Reader) bool { return transport.IsPeer(first) }
