package sim_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// process is one run of a node.
type process struct {
	machine *machine
	// id is that of the node.
	id   string
	node *node.Node
	// service is its release. stopServer stops the server around the node; it is nil in a core plan.
	service    *quorate.Service
	stopServer func()
	// began is when it started.
	began time.Duration
	// levelMax is the highest level that its release supports.
	levelMax int
	disk     *disk
	host     *memnet.Host
	// ended is set when the node no longer counts: later actions, such as closing after a power
	// failure, are ignored.
	ended atomic.Bool
	// probed ends with the faults or with the power. A call on a hung disk would outlast the process.
	probed    context.Context
	endProbes context.CancelFunc
	// closing is set during an orderly shutdown: the last replies count.
	closing atomic.Bool
	// removed is set when the data directory was removed.
	removed atomic.Bool
	// probing holds, for each probe, since when it has waited for a success; 0 while it does not wait.
	probing [len(probeNames)]atomic.Int64
}

// status returns the node's own view, without asking others.
func (l *process) status() node.Status { return l.node.Status(canceled()) }

func (l *process) transferLeadership() {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	l.node.TransferLeadership(ctx)
}

// probeNames holds the kinds of probes, in the order of process.probing.
var probeNames = [...]string{"write", "read"}

// oldestProbe returns the probe of a node that has waited longest, and when it began; 0 if none waits.
func (l *process) oldestProbe() (name string, since time.Duration) {
	for which := range l.probing {
		if began := time.Duration(l.probing[which].Load()); began > 0 && (since == 0 || began < since) {
			name, since = probeNames[which], began
		}
	}
	return name, since
}

// launch starts the node of a process: alone in a core plan, and inside a server in a product plan.
func (l *process) launch() (err error) {
	w, i := l.machine.sim, l.machine.index
	config := server.Config{Node: w.config(l.machine, l.disk, l.host)}
	if w.plan.Product == nil {
		l.node, err = node.Start(l.service, config.Node)
		return err
	}
	config.HTTP, config.RESP, config.Redis = httpAddr(i), respAddr(i), redis.Table()
	// TLS holds a mutex while it waits for the network, which stops virtual time.
	config.Password, config.Insecure = adminPassword, true
	w.configure(l, &config)
	return l.serve(config)
}

// errRestartWanted ends a server that would start its node again. It is no node.ErrRestart, at which the server retries.
var errRestartWanted = errors.New("the server restarts its node")

// serve runs a server until stopServer is called.
func (l *process) serve(config server.Config) error {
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
		return l.host.Listen(addr)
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
		err = server.Run(ctx, l.service, config)
		close(started)
	}()
	if l.node = <-started; l.node != nil {
		return nil
	}
	if errors.Is(err, errRestartWanted) {
		return node.ErrRestart
	}
	return err
}

// close closes the node. A server drains first, unless ctx has ended.
func (l *process) close(ctx context.Context) error {
	if l.stopServer == nil {
		return l.node.Close(ctx)
	}
	if ctx.Err() == nil {
		end := l.machine.sim.beginGap()
		l.stopServer()
		end()
	}
	defer l.stopServer()
	return l.node.Close(ctx)
}

// config returns the configuration of a machine's node.
func (w *simulation) config(p *machine, d *disk, h *memnet.Host) node.Config {
	w.mu.Lock()
	alone := w.plan.Nodes == 1 && p.index == 0 && w.cluster == ""
	w.mu.Unlock()
	var join []string
	for i, q := range w.machines {
		if !alone && !q.isSpare() {
			join = append(join, w.joinAddr(i))
		}
	}
	config := node.Config{
		Dir: dataDir, Peer: p.address, Join: join, Alone: alone, Log: p.log(),
		ElectionTimeout: w.plan.ElectionTimeout, ReplaceAfter: w.plan.ReplaceAfter,
		SnapshotEntries: w.plan.SnapshotEntries, TrailingEntries: max(1, w.plan.TrailingEntries), CallTimeout: w.plan.CallTimeout,
		VerifyInterval: w.plan.Verification.Interval, VerifyBytesPerSecond: w.plan.Verification.BytesPerSecond,
	}
	if w.plan.SnapshotEntries == 0 {
		config.TrailingEntries = 0 // both have their defaults
	}
	if w.plan.Members {
		config.Name = host(p.index)
	}
	if w.plan.Priorities != nil {
		config.LeaderPriority = w.plan.Priorities[p.index]
	}
	config.Listen = func(string) (net.Listener, error) { return h.Listen(addr(p.index)) }
	config.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := h.Dial(ctx, w.locate(address))
		if err != nil {
			return nil, err
		}
		return damagedConn{conn, w, p.index}, nil
	}
	return platform.With(config, platform.Platform{
		FS: d, Now: p.clock.now, SinceBoot: p.clock.sinceBoot, SegmentBytes: w.plan.SegmentBytes, MemtableBytes: w.plan.MemtableBytes,
		LevelMax: p.levelMax(), Window: w.plan.Window, Spacing: min(windowSpacing, w.plan.Links.Delay/4), Followed: w.stats.countFollower,
		AlwaysCold: pick(source(w.plan.Seed, "cold"), false, true),
	})
}
