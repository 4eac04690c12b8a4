package loadgen

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/calls/retry"
)

// protocol is what a rawClient speaks.
type protocol interface {
	// probe returns the cluster of the node at addr, if it names one, or why there is no node.
	probe(ctx context.Context, addr string) (cluster string, err error)
	// identify returns the cluster of the node on a result of dial, if it names one.
	identify(ctx context.Context, conn net.Conn, addr string) (cluster string)
	// dial returns a connection that is ready for calls.
	dial(ctx context.Context, addr string) (net.Conn, error)
	// appendCall appends a call with a number, for the node at addr.
	appendCall(dst []byte, addr string, t *task, n uint64) []byte
	// replies returns a function that reads the next reply. An error that is not a *quorate.Error
	// is one of the connection. The server closes the connection after the last reply.
	replies(conn net.Conn) func() (last bool, err error)
}

// redialPause is how long a client waits after a failed dial.
const redialPause = 100 * time.Millisecond

// rawClient has a connection of its own, and does not retry calls. If the connection breaks, the
// next one is to the next node.
type rawClient struct {
	*Load
	*chooser
	protocol protocol
	node     int // its address is reached[node%len(reached)]

	conn net.Conn // nil if there is none
	read func() (last bool, err error)
	// keep stops the end of the run from closing conn; nil before the first call on it.
	keep func() bool

	out  []byte
	sent []*task
}

// openRaw connects client i to the first node that accepts it.
func (l *Load) openRaw(ctx context.Context, p protocol, i int) (w worker, err error) {
	c := &rawClient{Load: l, chooser: l.chooser(i), protocol: p, node: i}
	for range l.reached {
		if err = c.dial(ctx); err == nil {
			return c, nil
		}
	}
	return nil, err
}

func (c *rawClient) addr() string { return c.reached[c.node%len(c.reached)] }

// dial connects to the node, or chooses the next one if that fails.
func (c *rawClient) dial(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if c.conn, err = c.dialMember(ctx, c.protocol, c.addr()); err != nil {
		c.conn = nil
		c.node++
		return err
	}
	c.read = c.protocol.replies(c.conn)
	return nil
}

// dialMember connects to an address that must still belong to the cluster of the run.
func (l *Load) dialMember(ctx context.Context, p protocol, addr string) (net.Conn, error) {
	conn, err := p.dial(ctx, addr)
	if err == nil && l.cluster != "" && p.identify(ctx, conn, addr) != l.cluster {
		_ = conn.Close() // the error says more
		return nil, errors.New(addr + " no longer answers as a node of cluster " + l.cluster)
	}
	return conn, err
}

// Close implements worker.
func (c *rawClient) Close() {
	if c.conn == nil {
		return
	}
	if c.keep != nil {
		c.keep()
	}
	_ = c.conn.Close() // it has failed, or all is done
	c.conn, c.keep = nil, nil
}

// Do implements worker.
func (c *rawClient) Do(ctx context.Context) (errs []error) {
	if c.conn == nil {
		if err := c.dial(ctx); err != nil {
			backoff.Sleep(ctx, redialPause)
			return slices.Repeat([]error{quorate.Errorf(quorate.CodeUnavailable, "%v", err)}, int(c.Pipeline))
		}
	}
	if c.keep == nil {
		conn := c.conn
		c.keep = context.AfterFunc(ctx, func() { _ = conn.Close() }) // a read does not see ctx
	}
	c.out, c.sent = c.out[:0], c.sent[:0]
	for range c.Pipeline {
		t, n := c.next()
		c.out = c.protocol.appendCall(c.out, c.addr(), t, n)
		c.sent = append(c.sent, t)
	}
	broken := c.conn.SetDeadline(time.Now().Add(c.Timeout))
	if broken == nil {
		_, broken = c.conn.Write(c.out)
	}
	last := false
	for _, t := range c.sent {
		var err error
		if broken == nil {
			if last, err = c.read(); err == nil {
				continue
			}
			if _, refused := errors.AsType[*quorate.Error](err); !refused {
				broken = err
			}
		}
		if broken != nil {
			err = c.lost(broken)
		}
		if err = failure(t, err); err != nil {
			errs = append(errs, err)
		}
	}
	if last || broken != nil {
		c.Close()
		c.node++
	}
	return errs
}

// lost returns the error of a call that was sent on a connection that broke.
func (c *rawClient) lost(err error) error {
	e := quorate.Errorf(quorate.CodeUnavailable, "%s: %v", c.addr(), err)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		e.Message = c.addr() + " did not answer within " + c.Timeout.String()
	case errors.Is(err, net.ErrClosed):
		e.Message = c.addr() + ": the run ended"
	}
	e.OutcomeUnknown = true
	return e
}

// failure returns the error of a call if it counts as failed. A query has failed without an effect,
// and has not failed if it found nothing.
func failure(t *task, err error) error {
	e, ok := errors.AsType[*quorate.Error](err)
	switch {
	case !ok || t.operation.Writes():
		return err
	case e.Code == quorate.CodeNotFound:
		return nil
	}
	return &quorate.Error{Code: e.Code, Message: retry.Reason(e)}
}
