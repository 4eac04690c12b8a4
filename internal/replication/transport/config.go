package transport

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/pki"
)

// The defaults of Config.
const (
	// handshakeTimeout gives a busy node time to answer. Silent clients hold up to handshakesMax
	// connections for as long.
	handshakeTimeout = 5 * time.Second
	// pingInterval finds a dead peer before users do, at 9 bytes/s in each direction.
	pingInterval = 2 * time.Second
	// deadAfter is four lost pings. It also bounds how long a Handler may block, because pings wait
	// for it: deadAfter - pingInterval = 8 s.
	deadAfter = 10 * time.Second
)

// Config configures a Transport.
type Config struct {
	// Listener accepts connections of other nodes. The Transport closes it. If it is nil, the
	// Transport only dials.
	Listener net.Listener

	// Dial and Lookup are the Connect and Lookup of dial.Network. The default is TCP with the system's resolver.
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
	Lookup func(ctx context.Context, host string) ([]string, error)

	// TLS, if set, encrypts and authenticates all connections.
	TLS pki.Peers
	// AlsoPlain accepts and dials nodes without TLS too.
	AlsoPlain bool
	// Group is the raft group of the node. Both ends of a connection must have the same.
	Group uint64

	// Self returns the identity of this node. It is called for each handshake, because the cluster
	// id exists only after bootstrap.
	Self func() (ClusterID, Member)

	// RollbackDetector finds members whose data directory is older than it was. It is called for
	// each handshake with a member of the same cluster. The default remembers nothing.
	RollbackDetector RollbackDetector

	// Ready reports whether this node already accepts connections other than Probe. The default is
	// yes.
	Ready func() bool

	// Admits reports whether the release that a member runs since one of its starts is known to be supported. If
	// not, this node neither accepts nor opens connections other than Probe with that member. The default is yes.
	Admits func(member NodeID, start uint64) bool

	// OnForeignDial, if set, is called when a node of another cluster dials this one because it
	// takes it for a member of its own. It runs on the goroutine of the handshake and must not
	// block.
	OnForeignDial func(by Member, cluster ClusterID)

	// OnHandshake, if set, is called with the result of each handshake with a node that was dialed
	// by its id. refused is nil if the right node answered and accepted the connection. It must not
	// block.
	OnHandshake func(to Member, refused *RefusedError)

	// Log gets connection events. The default discards them.
	Log *slog.Logger

	// DialTimeout bounds the attempt to connect to one address, without the lookup. The default is 2 s.
	DialTimeout time.Duration

	// HandshakeTimeout bounds the handshake, on either side. The default is 5 s.
	HandshakeTimeout time.Duration

	// PingInterval is the time between two pings of the dialer. The default is 2 s.
	PingInterval time.Duration

	// DeadAfter is how long a peer may be silent before its connection is closed. It must be at
	// least twice the PingInterval of both sides. The default is 10 s.
	DeadAfter time.Duration
}

// withDefaults checks the configuration and fills in the defaults.
func (c Config) withDefaults() Config {
	invariant.Must(c.Self != nil, "Config.Self is set")
	if c.RollbackDetector == nil {
		c.RollbackDetector = noDetector{}
	}
	if c.Ready == nil {
		c.Ready = func() bool { return true }
	}
	if c.Admits == nil {
		c.Admits = func(NodeID, uint64) bool { return true }
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	for _, timeout := range []struct {
		value    *time.Duration
		fallback time.Duration
	}{
		{&c.DialTimeout, dial.ConnectTimeout},
		{&c.HandshakeTimeout, handshakeTimeout},
		{&c.PingInterval, pingInterval},
		{&c.DeadAfter, deadAfter},
	} {
		if *timeout.value == 0 {
			*timeout.value = timeout.fallback
		}
	}
	invariant.Must(c.DeadAfter >= 2*c.PingInterval, "DeadAfter %v is at least twice PingInterval %v", c.DeadAfter, c.PingInterval)
	return c
}
