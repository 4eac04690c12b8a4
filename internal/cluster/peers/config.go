package peers

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/sys/ports"
	"github.com/quorate/quorate/pki"
)

// This file has the settings that package node passes to the protocols. They do not change while the node runs. Package
// node has validated them and has filled in the defaults. The functions that work on the directory of a stopped node
// may get a Config with most fields empty.

// Config configures the protocols.
type Config struct {
	// Name is the operator's name for the node, and may be empty.
	Name string
	// Peer is the address on which the peer port listens, and Advertise the address that other nodes dial.
	Peer, Advertise string
	// HTTP, RESP and Addrs are the addresses for clients. The protocols only pass them on to the other members.
	HTTP, RESP string
	Addrs      peerinfo.Addrs
	// Join lists the peer addresses at which the node looks for its cluster. It may include the node's own address.
	Join []string
	// Alone makes the node a cluster of its own that admits nobody. NeverVote makes it an observer, which never votes.
	Alone, NeverVote bool
	// AloneAfter, if it is positive, is how long a new node without Join waits before it runs alone. If it is negative, a
	// node with Alone does not wait either.
	AloneAfter time.Duration
	// ElectionTimeout is raft's timeout, and the unit of several waits in this package.
	ElectionTimeout time.Duration
	// ReplaceAfter is how long a member may be silent before it counts as lost. If it is negative, no member ever does.
	ReplaceAfter time.Duration
	// RecoverCommand and InitCommand are the commands that messages advise an operator to run.
	RecoverCommand, InitCommand string
	// Dial, if it is set, replaces the network of Platform for connections to other nodes.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// PeerTLS secures the connections between nodes, and AlsoPlain permits connections without TLS beside it.
	PeerTLS   pki.Peers
	AlsoPlain bool
	Log       *slog.Logger

	Platform platform.Platform
	// Backups is true if the node has a backup schedule.
	Backups bool
	// Restore begins a cluster from the backup that RestoreFrom names; both are empty if there is no backup. first
	// lists the initial members and voters is the number of voters, or nil and 0 for a lone node. If opened is false,
	// the backup could not be opened and nothing has changed.
	Restore     func(first []datadir.InitialMember, voters int) (opened bool, err error)
	RestoreFrom string
	// NotReady asks the members, and returns why each of them cannot serve.
	NotReady func(context.Context) map[transport.NodeID]string
	// Fail stops the node. It returns immediately.
	Fail func(error)
}

// JoinMax bounds Config.Join. A list may name members that were replaced long ago.
const JoinMax = 32

// Settings returns the settings for package clusterpolicy. It divides Join into the distinct addresses of other nodes,
// and the first position of this node's own address among them, counted from 1.
func (c Config) Settings() clusterpolicy.Settings {
	s := clusterpolicy.Settings{Alone: c.Alone, InitCommand: c.InitCommand}
	for _, addr := range c.Join {
		switch {
		case addr == c.Advertise || addr == c.Peer:
			s.Position = cmp.Or(s.Position, len(s.Others)+1)
		case !slices.Contains(s.Others, addr):
			s.Others = append(s.Others, addr)
		}
	}
	switch {
	case c.AloneAfter < 0:
	case c.Alone && !ports.IsLoopback(c.Peer):
		// The node may be a member that has lost its disk. On loopback it is a trial or a test, which must start quickly.
		s.AloneAfter = c.listenTime()
	case !c.Alone && len(c.Join) == 0: // a node that was told of a cluster must wait for it, however long that takes
		s.AloneAfter = c.AloneAfter
	}
	return s
}

// listenTime returns the time within which a cluster that has a member at the address of this node dials it.
func (c Config) listenTime() time.Duration { return min(DialInterval, 3*c.ElectionTimeout) }

// network returns the network of the node.
func (c Config) network() dial.Network {
	if c.Dial != nil {
		return dial.Network{Connect: c.Dial}
	}
	return c.Platform.Network.WithDefaults()
}

// HasOthers reports whether Join has the address of another node.
func (c Config) HasOthers() bool { return len(c.Settings().Others) > 0 }

// CheckAddress returns an error for an address that other nodes could not dial.
func CheckAddress(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return err
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return errors.New("specify the host at which the other nodes reach this node")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return errors.New("name a port from 1 to 65535")
	}
	return nil
}
