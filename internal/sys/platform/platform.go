// Package platform holds what a node uses of its machine: file system and clocks. Tests replace them by
// simulated ones. Users of the library do not need that, so it is not in node.Config. The package also has the
// default of node.Config.Listen.
package platform

import (
	"cmp"
	"math"
	"net"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/sys/boottime"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/internal/sys/ports"
)

// Platform is what a node uses of its machine. The zero value is the real machine.
type Platform struct {
	// FS holds the data directory. Default: the file system of the machine.
	FS vfs.FS
	// Inodes measures the file system with a directory. Default: the machine does, unless FS is set.
	Inodes func(dir string) Inodes
	// Now is the wall clock. It may be wrong and may be set. Default: time.Now.
	Now func() time.Time
	// SinceBoot is a clock that starts at any moment and is never set. It should include the time
	// that the machine sleeps. Default: package boottime, which does so on Linux, macOS and
	// Windows.
	SinceBoot func() time.Duration
	// ListenForClients opens the ports of package server. Default: ports.Listen.
	ListenForClients func(network, addr string) (net.Listener, error)
	// Network resolves and dials the addresses of other nodes, unless node.Config.Dial is set.
	Network dial.Network
	// SegmentBytes is the size of a segment of the raft log. Default: 16 MiB, less on a small disk.
	SegmentBytes int64
	// LogBytes is the size of the raft log at which a snapshot is taken. Default: 128 MiB, less on a
	// small disk.
	LogBytes int64
	// MemtableBytes is the size at which the memtable of the state is flushed. Default: by Memory,
	// less on a small disk.
	MemtableBytes int
	// Memory is the budget of the node. Default: the memory limit of the process.
	Memory share.Budget
	// Version is the version of the program. A node takes it from its service.
	Version string
	// AlwaysCold reads keys ahead however fast the disk is.
	AlwaysCold bool
	// Merged is called after each log entry with the revision and the log time since 1970, also
	// when the log is replayed after a restart. Default: nothing.
	Merged func(revision uint64, now time.Time)
	// Window is how many entries a leader may have in flight, and Spacing the time between two of them. Default: by
	// the measured round trip and sync time.
	Window  int
	Spacing time.Duration
	// Followed is called for each entry that is executed while another one is in flight. Default: nothing.
	Followed func()
	// NodeID is the id of a new data directory, as 16 hex digits. Default: a random one.
	NodeID string
	// LevelMax is the highest cluster level that the node supports. Default: level.Max. With a lower one the node stands for an
	// older release, which refuses no member. Below level.WrittenMin it does not raise the level by itself either.
	LevelMax int
	// PeerLevelMin is the lowest LevelMax of a member with which the node shares a cluster. Default: level.PreviousMax. A test of
	// an upgrade that raises the level lowers it.
	PeerLevelMin int
	// AdmitsUnfit lets a new table have types that cannot be stored or ordered faithfully. A test needs that to make the data
	// that an earlier release has left.
	AdmitsUnfit bool
}

// WithDefaults sets the defaults.
func (p Platform) WithDefaults() Platform {
	if p.Inodes == nil {
		p.Inodes = systemInodes
		if p.FS != nil {
			p.Inodes = func(string) Inodes { return Inodes{} }
		}
	}
	if p.FS == nil {
		p.FS = privateFS{systemFS()}
	}
	if p.Now == nil {
		p.Now = time.Now
	}
	if p.SinceBoot == nil {
		p.SinceBoot = boottime.New()
	}
	p.LevelMax = cmp.Or(p.LevelMax, level.Max)
	p.PeerLevelMin = cmp.Or(p.PeerLevelMin, level.PreviousMax)
	if p.LevelMax < level.Max {
		p.PeerLevelMin = 0
	}
	return p
}

// FitDisk sets the sizes that have no value yet, so that the log and the memtables take no more than
// a part of the disk with the given directory.
func (p Platform) FitDisk(dir string) Platform {
	disk := int64(math.MaxInt64)
	if usage, err := p.FS.GetDiskUsage(dir); err == nil && usage.TotalBytes > 0 {
		disk = int64(min(usage.TotalBytes, math.MaxInt64))
	}
	p.SegmentBytes = cmp.Or(p.SegmentBytes, max(min(16<<20, disk/64), 64<<10))
	p.LogBytes = cmp.Or(p.LogBytes, min(128<<20, disk/8))
	p.Memory = share.BudgetOf(int64(p.Memory))
	p.MemtableBytes = cmp.Or(p.MemtableBytes, p.Memory.Memtable(disk))
	return p
}

// Listen listens on an address. If the host name of this machine resolves to a loopback address, it
// listens on all interfaces.
func Listen(addr string) (net.Listener, error) {
	l, err := ports.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	host, port, _ := net.SplitHostPort(addr) // Listen has checked it
	if !hidesMachine(host, l.Addr().(*net.TCPAddr).IP) {
		return l, nil
	}
	if err := l.Close(); err != nil {
		return nil, err
	}
	return ports.Listen("tcp", ":"+port)
}

// ForLoopback returns a function whose listeners close the connections of other machines. If listen is nil, it
// is Listen.
func ForLoopback(listen func(addr string) (net.Listener, error)) func(addr string) (net.Listener, error) {
	if listen == nil {
		listen = Listen
	}
	return func(addr string) (net.Listener, error) {
		l, err := listen(addr)
		if err != nil {
			return nil, err
		}
		return loopbackListener{l}, nil
	}
}

type loopbackListener struct{ net.Listener }

// Accept implements net.Listener.
func (l loopbackListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		// Only a connection over TCP can come from another machine.
		if remote, isTCP := conn.RemoteAddr().(*net.TCPAddr); !isTCP || remote.IP.IsLoopback() {
			return conn, nil
		}
		conn.Close()
	}
}

// hidesMachine reports whether a host name is meant for other machines, but resolves to a loopback
// address here. Debian maps the name of a machine to 127.0.1.1.
func hidesMachine(host string, resolved net.IP) bool {
	return resolved.IsLoopback() && net.ParseIP(host) == nil && host != "localhost" && !strings.HasSuffix(host, ".localhost")
}

// Of returns the platform of a *node.Config, for reading and writing, or of a *node.Node, for reading. Package node
// sets it when it is initialized.
var Of func(config any) *Platform

// With returns a copy of a node.Config with a platform.
func With[Config any](config Config, p Platform) Config {
	*Of(&config) = p
	return config
}
