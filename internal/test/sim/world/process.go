package world

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// Process is one run of a node.
type Process struct {
	Machine *Machine
	// ID is that of the node.
	ID   string
	Node *node.Node
	// Service is its release. stopServer stops the server around the node; it is nil in a core plan.
	Service    *quorate.Service
	stopServer func()
	// began is when it started.
	began time.Duration
	// LevelMax is the highest level that its release supports.
	LevelMax int
	// NeverVote is that of its node.Config.
	NeverVote bool
	Disk      *disk.Disk
	Host      *memnet.Host
	// Ended is set when the node no longer counts: later actions, such as closing after a power
	// failure, are ignored.
	Ended atomic.Bool
	// Probed ends with the faults or with the power. A call on a hung disk would outlast the process.
	Probed    context.Context
	endProbes context.CancelFunc
	// Closing is set during an orderly shutdown: the last replies count.
	Closing atomic.Bool
	// Removed is set when the data directory was removed.
	Removed atomic.Bool
	// Probing holds, for each probe, since when it has waited for a success; 0 while it does not wait.
	Probing [len(ProbeNames)]atomic.Int64
}

// Status returns the node's own view, without asking others.
func (l *Process) Status() node.Status { return l.Node.Status(Canceled()) }

// TransferLeadership asks the node to transfer leadership, and ignores the result.
func (l *Process) TransferLeadership() {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	l.Node.TransferLeadership(ctx)
}

// ProbeNames holds the kinds of probes, in the order of Process.Probing.
var ProbeNames = [...]string{"write", "read"}

// OldestProbe returns the probe of a node that has waited longest, and when it began; 0 if none waits.
func (l *Process) OldestProbe() (name string, since time.Duration) {
	for which := range l.Probing {
		if began := time.Duration(l.Probing[which].Load()); began > 0 && (since == 0 || began < since) {
			name, since = ProbeNames[which], began
		}
	}
	return name, since
}

// launch starts the node of a process: alone in a core plan, and inside a server in a product plan.
func (l *Process) launch() (err error) {
	w, i := l.Machine.World, l.Machine.Index
	config := server.Config{Node: w.Config(l.Machine, l.Disk, l.Host)}
	if w.Plan.Product == nil {
		l.Node, err = node.Start(l.Service, config.Node)
		return err
	}
	config.HTTP, config.RESP, config.Redis = HTTPAddr(i), RESPAddr(i), redis.Table()
	// TLS holds a mutex while it waits for the network, which stops virtual time.
	config.Password, config.Insecure = adminPassword, true
	w.Configure(l, &config)
	return l.serve(config)
}

// errRestartWanted ends a server that would start its node again. It is no node.ErrRestart, at which the server retries.
var errRestartWanted = errors.New("the server restarts its node")

// serve runs a server until stopServer is called.
func (l *Process) serve(config server.Config) error {
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	l.stopServer = func() {
		cancel()
		<-stopped
	}
	started, opened := make(chan *node.Node, 1), make(map[string]bool)
	platform.Of(&config.Node).ListenForClients = func(_, addr string) (net.Listener, error) {
		if opened[addr] { // after node.ErrRestart; the machine starts a new process instead
			return nil, errRestartWanted
		}
		opened[addr] = true
		return l.Host.Listen(addr)
	}
	onStart := config.OnStart
	config.OnStart = func(n *node.Node, addrs map[string]string) {
		if onStart != nil {
			onStart(n, addrs)
		}
		started <- n
	}
	var err error
	go func() {
		defer close(stopped)
		err = server.Run(ctx, l.Service, config)
		close(started)
	}()
	if l.Node = <-started; l.Node != nil {
		return nil
	}
	if errors.Is(err, errRestartWanted) {
		return node.ErrRestart
	}
	return err
}

// Close closes the node. A server drains first, unless ctx has ended.
func (l *Process) Close(ctx context.Context) error {
	if l.stopServer == nil {
		return l.Node.Close(ctx)
	}
	if ctx.Err() == nil {
		end := l.Machine.World.beginGap()
		l.stopServer()
		end()
	}
	defer l.stopServer()
	return l.Node.Close(ctx)
}

// Config returns the configuration of a machine's node.
func (w *World) Config(p *Machine, d *disk.Disk, h *memnet.Host) node.Config {
	alone := p.Index == 0 && w.isAlone.Load()
	var join []string
	if !alone {
		join = w.joinList(p)
	}
	config := node.Config{
		Dir: disk.DataDir, Peer: p.Address, Join: join, Alone: alone, NeverVote: p.NeverVote.Load(), Log: p.log(),
		ElectionTimeout: w.Plan.ElectionTimeout, ReplaceAfter: w.Plan.ReplaceAfter,
		SnapshotEntries: w.Plan.SnapshotEntries, TrailingEntries: max(1, w.Plan.TrailingEntries), CallTimeout: w.Plan.CallTimeout,
		VerifyInterval: w.Plan.Verification.Interval, VerifyBytesPerSecond: w.Plan.Verification.BytesPerSecond,
		AloneAfter: -1, // the plans expect a lone node to have its cluster at once
	}
	if w.Plan.SnapshotEntries == 0 {
		config.TrailingEntries = 0 // both have their defaults
	}
	if w.Plan.Members {
		config.Name = Host(p.Index)
	}
	if pod := p.Pod.Load(); pod > 0 {
		config.Name = fmt.Sprint(Host(p.Index), "-", pod)
	}
	if w.Plan.Priorities != nil {
		config.LeaderPriority = w.Plan.Priorities[p.Index]
	}
	config.Listen = func(string) (net.Listener, error) { return h.Listen(Addr(p.Index)) }
	config.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := h.Dial(ctx, w.locate(address))
		if err != nil {
			return nil, err
		}
		return damagedConn{conn, w, p.Index}, nil
	}
	return platform.With(config, platform.Platform{
		FS: d, Now: p.Clock.now, SinceBoot: p.Clock.sinceBoot, SegmentBytes: w.Plan.SegmentBytes, MemtableBytes: w.Plan.MemtableBytes,
		LevelMax: p.levelMax(), Window: w.Plan.Window, Spacing: min(plan.WindowSpacing, w.Plan.Links.Delay/4), Followed: w.Stats.countFollower,
		AlwaysCold: draw.Pick(draw.Source(w.Plan.Seed, "cold"), false, true), NodeID: p.nextID(), PeerLevelMin: level.WrittenMin,
	})
}

// nextID returns the id that the next node of a machine takes if it needs a new id. Ids break ties, so the seed decides them.
func (p *Machine) nextID() string {
	return fmt.Sprintf("%016x", 1|draw.Source(p.World.Plan.Seed, fmt.Sprint("id ", p.Index, "/", p.idsDrawn.Add(1))).Uint64())
}
