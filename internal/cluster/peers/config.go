package peers

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/pki"
)

// Config configures the protocols.
type Config struct {
	// The fields of node.Config with the same names, with their defaults.
	Name, Peer, Advertise, HTTP, RESP string
	Addrs                             peerinfo.Addrs
	Join                              []string
	Alone, NeverVote                  bool
	AloneWait, AloneAfter             time.Duration
	ElectionTimeout, ReplaceAfter     time.Duration
	RecoverCommand                    string
	Dial                              func(ctx context.Context, addr string) (net.Conn, error)
	PeerTLS                           pki.Peers
	AlsoPlain                         bool
	Log                               *slog.Logger

	Platform platform.Platform
	// Backups is true if the node has a backup schedule.
	Backups bool
	// Restore forms a cluster of this node alone from a backup. found is false only if there is nothing to restore. May be nil.
	Restore func() (found bool, err error)
	// NotReady is as in replica.Members.
	NotReady func(context.Context) map[transport.NodeID]string
	// Fail stops the node. It returns immediately.
	Fail func(error)
}

// JoinMax bounds Config.Join. A list may name members that were replaced long ago.
const JoinMax = 32

// Settings returns the settings for package clusterpolicy.
func (c Config) Settings() clusterpolicy.Settings {
	others := slices.DeleteFunc(slices.Clone(c.Join), func(addr string) bool { return addr == c.Advertise || addr == c.Peer })
	return clusterpolicy.Settings{Others: others, MayBeAlone: c.Alone || c.AloneAfter > 0}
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
