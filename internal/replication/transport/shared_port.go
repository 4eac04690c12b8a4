package transport

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/sys/rawconn"
)

// unclaimedMax bounds the connections of a shared port that no listener has accepted yet. It is the default backlog of
// Linux. Each holds a goroutine and at most clientHelloBytesMax twice: 4,096 x 40 KiB = 160 MiB, if all send a huge hello slowly.
const unclaimedMax = 4096

// sharedPort divides the connections of one port between a node and its host.
type sharedPort struct {
	port net.Listener
	host *branch
	// peers passes connections to the node that listens now, or to the next one.
	peers chan net.Conn
	// unclaimed has a place for each connection that route holds, shared among addresses.
	unclaimed *share.Pool

	// ctx ends when the port is closed.
	ctx        context.Context
	cancel     context.CancelFunc
	goroutines sync.WaitGroup

	// mu guards the fields below. The port is open while one of them is true.
	mu                       sync.Mutex
	hostListens, nodeListens bool
}

// SharePort is node.SharePort.
func SharePort(port net.Listener) (own net.Listener, listen func(addr string) (net.Listener, error)) {
	p := &sharedPort{port: port, peers: make(chan net.Conn), unclaimed: share.NewPool(unclaimedMax), hostListens: true}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.host = p.newBranch(make(chan net.Conn), &p.hostListens)
	p.goroutines.Go(p.accept)
	return p.host, p.listenForNode
}

// listenForNode returns the listener of one start of a node.
func (p *sharedPort) listenForNode(string) (net.Listener, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.ctx.Err() != nil:
		return nil, net.ErrClosed
	case p.nodeListens:
		return nil, errors.New("another node listens on the shared port")
	}
	p.nodeListens = true
	return p.newBranch(p.peers, &p.nodeListens), nil
}

// release clears hostListens or nodeListens. After the last one, it closes the port and waits for the goroutines.
func (p *sharedPort) release(listens *bool) error {
	p.mu.Lock()
	*listens = false
	last := !p.hostListens && !p.nodeListens
	if last {
		p.cancel()
	}
	p.mu.Unlock()
	if !last {
		return nil
	}
	defer p.goroutines.Wait()
	return p.port.Close()
}

// accept is the goroutine that accepts connections. It never waits for a client or for a listener.
func (p *sharedPort) accept() {
	defer p.cancel()
	for failures := 0; p.ctx.Err() == nil; {
		conn, err := p.port.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			failures++
			backoff.Sleep(p.ctx, acceptBackoff.After(failures))
		default:
			failures = 0
			p.admit(conn)
		}
	}
}

// admit starts the goroutine of a connection, or closes the connection if its address has too many.
func (p *sharedPort) admit(conn net.Conn) {
	address := share.Caller(conn)
	if !p.unclaimed.Take(address, 1) {
		conn.Close()
		return
	}
	p.goroutines.Go(func() {
		defer p.unclaimed.Return(address, 1)
		if !p.route(conn) {
			conn.Close()
		}
	})
}

// route passes a connection to the node or to the host, and reports whether that has accepted it.
func (p *sharedPort) route(conn net.Conn) bool {
	first := new(bytes.Buffer)
	conn.SetReadDeadline(time.Now().Add(handshakeTimeout))
	stop := context.AfterFunc(p.ctx, func() { conn.Close() })
	isPeer := IsPeer(io.TeeReader(conn, first))
	if !stop() {
		return false
	}
	conn.SetReadDeadline(time.Time{})
	if !isPeer {
		select {
		case p.host.conns <- &replayConn{conn, io.MultiReader(first, conn)}:
			return true
		case <-p.host.ctx.Done():
			return false
		}
	}
	// The transport cannot do these two through a replayConn.
	keepAlive(conn)
	conn = rawconn.Wrap(conn)
	// A node that is starting gets the connection, as from the backlog of a port of its own.
	ctx, cancel := context.WithTimeout(p.ctx, handshakeTimeout)
	defer cancel()
	select {
	case p.peers <- &replayConn{conn, io.MultiReader(first, conn)}:
		return true
	case <-ctx.Done():
		return false
	}
}

// branch is the listener of the host, or of one start of a node.
type branch struct {
	addr  net.Addr
	conns chan net.Conn
	// ctx ends when the branch or the port is closed.
	ctx   context.Context
	close func() error
}

func (p *sharedPort) newBranch(conns chan net.Conn, listens *bool) *branch {
	ctx, cancel := context.WithCancel(p.ctx)
	return &branch{addr: p.port.Addr(), conns: conns, ctx: ctx, close: sync.OnceValue(func() error {
		cancel()
		return p.release(listens)
	})}
}

// Accept implements net.Listener.
func (b *branch) Accept() (net.Conn, error) {
	if b.ctx.Err() != nil {
		return nil, net.ErrClosed // or the select could take a connection of the next node
	}
	select {
	case conn := <-b.conns:
		return conn, nil
	case <-b.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (b *branch) Close() error { return b.close() }

// Addr implements net.Listener.
func (b *branch) Addr() net.Addr { return b.addr }
