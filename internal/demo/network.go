package demo

import (
	"context"
	"fmt"
	"net"
	"sync"
	"syscall"
)

// network connects the nodes in memory, and can hold back or break the connections of each.
type network struct {
	// mu guards the fields below, and those of the hosts.
	mu    sync.Mutex
	hosts map[string]*host // by address
	// changed is closed and replaced when a host is held or released.
	changed chan struct{}

	copiers sync.WaitGroup
}

// host is one life of a node on the network. It is its listener.
type host struct {
	network  *network
	addr     string
	accepted chan net.Conn
	// listening ends when the node closes its port. One that was killed notices nothing until then.
	listening context.Context
	close     context.CancelFunc
	// alive ends before that if the node is killed, and with it all its connections.
	alive context.Context
	kill  context.CancelFunc
	// held is true while no byte leaves or reaches the node.
	held bool
}

func newNetwork() *network {
	return &network{hosts: make(map[string]*host), changed: make(chan struct{})}
}

// add returns a new host at an address.
func (n *network) add(addr string) *host {
	h := &host{network: n, addr: addr, accepted: make(chan net.Conn)}
	h.listening, h.close = context.WithCancel(context.Background())
	h.alive, h.kill = context.WithCancel(h.listening)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts[addr] = h
	return h
}

// hold stops or resumes the traffic of the host. As with TCP, bytes are late and not lost.
func (h *host) hold(held bool) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	h.held = held
	close(n.changed)
	n.changed = make(chan struct{})
}

// await waits until bytes may pass between two hosts. It returns false if ctx ends first.
func (n *network) await(ctx context.Context, a, b *host) bool {
	for ctx.Err() == nil {
		n.mu.Lock()
		open, changed := !a.held && !b.held, n.changed
		n.mu.Unlock()
		if open {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return false
}

// dial connects the host to another one.
func (h *host) dial(ctx context.Context, addr string) (net.Conn, error) {
	refused := &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	h.network.mu.Lock()
	to := h.network.hosts[addr]
	h.network.mu.Unlock()
	if to == nil || to.alive.Err() != nil || h.alive.Err() != nil {
		return nil, refused
	}
	if !h.network.await(ctx, h, to) {
		return nil, fmt.Errorf("dial %s: %w", addr, ctx.Err())
	}
	near, a := net.Pipe()
	far, b := net.Pipe()
	select {
	case to.accepted <- far:
	case <-to.alive.Done():
		return nil, refused
	case <-ctx.Done():
		return nil, fmt.Errorf("dial %s: %w", addr, ctx.Err())
	}
	h.network.copiers.Go(func() { h.network.connect(h, to, a, b) })
	return near, nil
}

// connect copies bytes in both directions until one end closes or one host is killed.
func (n *network) connect(from, to *host, a, b net.Conn) {
	ctx, cancel := context.WithCancel(from.alive)
	defer context.AfterFunc(to.alive, cancel)()
	forward := func(dst, src net.Conn) {
		defer cancel()
		buffer := make([]byte, 32<<10)
		for {
			size, err := src.Read(buffer)
			if !n.await(ctx, from, to) || err != nil {
				return
			}
			if _, err := dst.Write(buffer[:size]); err != nil {
				return
			}
		}
	}
	n.copiers.Go(func() { forward(a, b) })
	n.copiers.Go(func() { forward(b, a) })
	<-ctx.Done()
	_, _ = a.Close(), b.Close() // pipes always close
}

// Accept implements net.Listener.
func (h *host) Accept() (net.Conn, error) {
	select {
	case conn := <-h.accepted:
		return conn, nil
	case <-h.listening.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (h *host) Close() error {
	h.close()
	return nil
}

// Addr implements net.Listener.
func (h *host) Addr() net.Addr { return &net.UnixAddr{Net: "memory", Name: h.addr} }
