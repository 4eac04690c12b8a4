package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/resp"
)

// A node at its connection limit still accepts a few short connections that carry only upkeep. So a holder can renew
// and release its lock while waiters have all other connections. All clients share that reserve, so a client closes
// such a connection as soon as it has no attempt.

// reservedAgeMax is the age up to which a reserved connection gets more attempts. The node closes it after 2 s.
const reservedAgeMax = time.Second

// errUnused ends a reserved connection.
var errUnused = errors.New("its calls have ended")

// reserve lets concurrent attempts share a reserved connection.
type reserve struct {
	// turn holds a value while an attempt finds or dials the connection. It guards newest.
	turn   chan struct{}
	newest *conn
}

// pickFor returns the connection for the next attempt at calls. A reserved one must be released.
func (c *Client) pickFor(ctx context.Context, calls []quorate.Call, h *history) (*conn, error) {
	if h.polled == polledQuery || h.polled == polledCommand {
		// The node is healthy, so the next poll does not wait for the dials that look for a node with room.
		if cn, _, _, _ := c.tryPick(h.node, true); cn != nil {
			return c.avoidRefusal(cn, calls, h), nil
		}
	}
	upkeep := bridge.AllUpkeep(c.service, calls)
	cn, err := c.pick(ctx, h.node, upkeep)
	if err == errNoRoom || err == nil && upkeep && c.isBackingOff(cn.node) {
		if full := c.fullNode(h.node, true); full != nil {
			reserved, reserveErr := c.takeReserved(ctx, full)
			if reserveErr == nil || err != nil {
				return reserved, reserveErr
			}
		}
	}
	if err != nil {
		return nil, err
	}
	return c.avoidRefusal(c.preferLeader(cn, calls, h), calls, h), nil
}

func (c *Client) isBackingOff(n *node) bool {
	if !n.backingOff.Load() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Before(n.backoffUntil)
}

// fullNode returns the node with the oldest failure among those that had no room at their last dial, and avoid only if
// there is no other. Unless late is set, it returns nil while a dial to a node that may have room is under way.
func (c *Client) fullNode(avoid *node, late bool) (full *node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.nodes {
		switch isFull := errors.Is(n.lastErr, errNoRoom); {
		case len(n.conns) > 0:
		case !isFull && n.dialling > 0 && !late:
			return nil
		case isFull && (full == nil || full == avoid || n != avoid && n.backoffUntil.Before(full.backoffUntil)):
			full = n
		}
	}
	return full
}

// takeReserved returns a reserved connection to a node.
func (c *Client) takeReserved(ctx context.Context, n *node) (*conn, error) {
	select {
	case c.reserve.turn <- struct{}{}:
		defer func() { <-c.reserve.turn }()
	case <-ctx.Done():
		return nil, contextErr(ctx)
	}
	if cn := c.reserve.newest; cn != nil && cn.node == n && c.shareReserved(cn) {
		return cn, nil
	}
	if !c.isFull(n) {
		return nil, fmt.Errorf("%s: %w", n.addr, errNoRoom) // an attempt before this one has found it down
	}
	cn, err := c.dialReserved(ctx, n)
	if err == nil {
		c.reserve.newest = cn
		return cn, nil
	}
	c.reportResult(n, false)
	if ctx.Err() == nil {
		c.mu.Lock()
		n.lastErr = err // a node that has died since it was full must not attract further attempts
		c.mu.Unlock()
	}
	return nil, fmt.Errorf("%s: %w", n.addr, err)
}

func (c *Client) isFull(n *node) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return errors.Is(n.lastErr, errNoRoom)
}

// shareReserved adds an attempt to a reserved connection, and reports whether it could.
func (c *Client) shareReserved(cn *conn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	usable := cn.users > 0 && time.Since(cn.monitor.opened) < reservedAgeMax
	if usable {
		cn.users++
	}
	return usable
}

func (c *Client) dialReserved(ctx context.Context, n *node) (*conn, error) {
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout(time.Until(deadline), 0)) // which leaves time for another node
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	wire, err := c.connectWith(ctx, n, resp.UpkeepPreface)
	if err != nil {
		return nil, err
	}
	c.follow(n, &wire.cluster)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
		err = errClosed
	case c.cluster != nil && c.cluster.id != wire.cluster.id:
		err = errors.New(describeOther(wire.cluster.id, c.cluster.id))
	}
	if err != nil {
		_ = wire.Close() // the error says more
		return nil, err
	}
	cn := newConn(n, c, wire)
	cn.reserved, cn.users = true, 1
	c.running.Go(func() { cn.serve(wire.replies) })
	return cn, nil
}

// releaseReserved ends the use of a reserved connection by one attempt.
func (c *Client) releaseReserved(cn *conn) {
	c.mu.Lock()
	cn.users--
	unused := cn.users == 0
	c.mu.Unlock()
	if unused {
		cn.close(errUnused)
	}
}
