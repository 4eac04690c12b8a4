package node

import (
	"errors"
	"fmt"
	"net"

	"github.com/quorate/quorate"
)

// A node with port 0 lets the system choose its port. At later starts it prefers the same port, which node.json has as
// a part of its address. If all members of a cluster came back at new ports, none of them would find the others.

// choosesPort reports whether the advertised port is the one that the system chooses for Peer.
func (c Config) choosesPort() bool { return portOf(c.Peer) == "0" && portOf(c.Advertise) == "0" }

// startOnAnyPort is Start for a node that chooses its port. It listens first, because the data directory records the address.
func startOnAnyPort(service *quorate.Service, config Config) (*Node, error) {
	listener, err := config.listenOnAnyPort()
	if err != nil {
		return nil, fmt.Errorf("open peer port: %w", err)
	}
	port := portOf(listener.Addr().String())
	if port == "" || port == "0" {
		err := fmt.Errorf("open peer port: the listener has the address %q: name a port in Advertise", listener.Addr())
		return nil, errors.Join(err, listener.Close())
	}
	config.Peer, config.Advertise = withPort(config.Peer, port), withPort(config.Advertise, port)
	config.Listen = func(string) (net.Listener, error) { return listener, nil }
	n, err := Start(service, config)
	if err != nil {
		_ = listener.Close() // Start may have closed it
	}
	return n, err
}

// listenOnAnyPort listens on the port of the previous start if that is free, and otherwise on a new one.
func (c Config) listenOnAnyPort() (net.Listener, error) {
	dir := c.directory()
	id, _ := dir.Load() // identify reports the error
	if port := portOf(id.Peer); port != "" {
		listener, err := c.Listen(withPort(c.Peer, port))
		if err == nil {
			return listener, nil
		}
		c.Log.Warn("the peer port of the previous start cannot be opened; choosing another port", "peer", id.Peer, "error", err)
	}
	return c.Listen(c.Peer)
}

// portOf returns the port of an address; "" if it has none.
func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

// withPort returns a valid address with another port.
func withPort(addr, port string) string {
	host, _, _ := net.SplitHostPort(addr)
	return net.JoinHostPort(host, port)
}
