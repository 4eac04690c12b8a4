package node_test

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

// dialFunc is the type of Config.Dial.
type dialFunc = func(ctx context.Context, addr string) (net.Conn, error)

// founderOutage is a cluster whose founder, n0, is about to lose its disk.
type founderOutage struct {
	*cluster
	// failedDial replaces the dials to the founder while it is not nil.
	failedDial atomic.Pointer[dialFunc]
	// halfOpen makes the connections that were dialed before it was set hide their end.
	halfOpen atomic.Bool
}

func newFounderOutage(t *testing.T, size int, electionTimeout time.Duration) *founderOutage {
	o := &founderOutage{cluster: newCluster(t, size)}
	o.change = func(i int, config *node.Config) {
		config.Name, config.Join, config.Alone = host(i), []string{addr(0)}, i == 0
		config.ElectionTimeout, config.Dial = electionTimeout, o.wrap(config.Dial)
	}
	for i := range size {
		o.start(i)
		o.ready()
	}
	o.voters(size, 0)
	return o
}

func (o *founderOutage) wrap(dial dialFunc) dialFunc {
	return func(ctx context.Context, to string) (net.Conn, error) {
		if failed := o.failedDial.Load(); failed != nil && to == addr(0) {
			return (*failed)(ctx, to)
		}
		conn, err := dial(ctx, to)
		if err != nil || to != addr(0) || o.halfOpen.Load() {
			return conn, err
		}
		open, cancel := context.WithCancel(context.Background())
		return &halfOpenConn{conn, &o.halfOpen, open.Done(), cancel}, nil
	}
}

func (o *founderOutage) failDials(dial dialFunc) { o.failedDial.Store(&dial) }

// halfOpenConn does not notice that the other side is gone, as behind a firewall that has forgotten the connection.
type halfOpenConn struct {
	net.Conn
	enabled    *atomic.Bool
	closed     <-chan struct{}
	markClosed func()
}

func (c *halfOpenConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err != nil && c.enabled.Load() {
		<-c.closed
	}
	return n, err
}

func (c *halfOpenConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if c.enabled.Load() {
		return len(p), nil
	}
	return n, err
}

func (c *halfOpenConn) Close() error {
	c.markClosed()
	return c.Conn.Close()
}

// addressFailures has the ways in which the address of the founder fails.
var addressFailures = map[string]func(*founderOutage){
	"refused":   func(*founderOutage) {},
	"silent":    func(o *founderOutage) { o.net.Silence(host(0)) },
	"half-open": func(o *founderOutage) { o.halfOpen.Store(true) },
	"unresolvable": func(o *founderOutage) {
		o.failDials(func(context.Context, string) (net.Conn, error) { return nil, &net.DNSError{IsNotFound: true} })
	},
	"silent proxy": func(o *founderOutage) {
		o.failDials(func(context.Context, string) (net.Conn, error) {
			conn, _ := net.Pipe()
			return conn, nil
		})
	},
	"slow": func(o *founderOutage) {
		delay := func() time.Duration { return 600 * time.Millisecond }
		for i := 1; i < len(o.nodes); i++ {
			o.net.Delay(host(0), host(i), delay)
			o.net.Delay(host(i), host(0), delay)
		}
	},
	"one-way": func(o *founderOutage) {
		for i := 1; i < len(o.nodes); i++ {
			o.net.BlockDials(host(0), host(i), true)
		}
	},
}

func TestAlone_HoweverTheAddressFailed_FormsNoSecondCluster(t *testing.T) {
	cases := []struct {
		size                     int
		electionTimeout, absence time.Duration
		restart                  bool
	}{
		{2, time.Second, 1600 * time.Millisecond, false},
		{3, time.Second, 0, false},
		{3, 100 * time.Millisecond, 3300 * time.Millisecond, false},
		{3, 5 * time.Second, 400 * time.Millisecond, false},
		{2, time.Second, 41500 * time.Millisecond, true},
	}
	for name, fail := range addressFailures {
		for _, tt := range cases[:testkit.Size(1, len(cases))] {
			t.Run(fmt.Sprint(name, tt), func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					o := newFounderOutage(t, tt.size, tt.electionTimeout)
					defer o.close()
					fail(o)
					loseDisk(o.cluster, 0)
					if tt.restart {
						o.stop(1)
						o.start(1)
					}
					time.Sleep(tt.absence)
					o.failedDial.Store(nil)
					o.start(0)
					time.Sleep(15 * time.Second)
					if got, want := o.nodes[0].Cluster(), o.nodes[1].Cluster(); got != "" && got != want {
						t.Errorf("the founder has formed the cluster %s beside %s", got, want)
					}
				})
			})
		}
	}
}

func TestAlone_UnreachableDialerIsGone_FormsACluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newFounderOutage(t, 2, time.Second)
		defer o.close()
		addressFailures["one-way"](o)
		loseDisk(o.cluster, 0)
		o.start(0)
		time.Sleep(5 * time.Second)
		o.stop(1)
		o.ready()
	})
}

// A proxy or member that is slow to answer must not be overloaded with connections.
func TestKnock_AcceptedButUnanswered_IsRare(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := newFounderOutage(t, 2, time.Second)
		defer o.close()
		var dials atomic.Int64
		o.failDials(func(context.Context, string) (net.Conn, error) {
			dials.Add(1)
			conn, _ := net.Pipe()
			return conn, nil
		})
		o.stop(0)
		time.Sleep(20 * time.Second)
		if dials.Load() > 40 {
			t.Errorf("%d connections in 20 s", dials.Load())
		}
	})
}
