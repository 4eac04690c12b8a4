package raftgroup

import (
	"cmp"
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/chanmutex"
	"github.com/quorate/quorate/internal/base/watermark"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/stats"
	"github.com/quorate/quorate/internal/storage/stall"
)

// Group is this node's part in one raft group.
type Group struct {
	config        Config
	stable        *stableStore
	guard         *overwriteGuard
	monitor       *leaderMonitor
	placement     *placement
	leaderChanges leaderpolicy.Changes
	contact       contact
	unawareLeader unawareLeader
	// slowCommit may be nil. Only snapshotLoop sets it.
	slowCommit atomic.Pointer[slowCommit]

	// probeMu is held while the disk is probed. It guards lastProbeEnd, which is when that last ended.
	probeMu      chanmutex.Mutex
	lastProbeEnd time.Time

	// mergeMu is held while entries are merged or the state is replaced, and receiveMu while a snapshot is received and
	// installed. refill is nil unless this node has asked for one.
	mergeMu, receiveMu chanmutex.Mutex
	refill             atomic.Pointer[refill]

	// current is the running raft instance; nil while it is being replaced.
	current atomic.Pointer[instance]
	// running is set while raft's goroutines use the log and the stable store.
	running atomic.Bool
	// noOpTerm is the last term that this node led and was ready to serve in. noOpIndex is the
	// index of its no-op entry; all entries before it are applied.
	noOpTerm, noOpIndex atomic.Uint64
	// applied is the index of the last entry that was applied. raft passes only commands and
	// configurations to the state machine.
	applied watermark.Mark
	// installed is the index of the newest snapshot from another node. The log agrees with it.
	installed atomic.Uint64
	// logEnd caches the last LogEnd that was read from the log.
	logEnd atomic.Value
	// Term is the newest term that this node has heard of.
	Term watermark.Mark
	// Configurations is what this node knows of the members, and changes them.
	Configurations Configurations
	// Stall knows whether the disk of this node hangs.
	Stall *stall.Watchdog
	// Aside is set while this node should neither serve nor lead.
	Aside Aside

	ctx      context.Context // ends with Close
	cancel   context.CancelFunc
	tasks    sync.WaitGroup
	restart  chan struct{} // raft must be restarted
	observed chan struct{} // raft's state or leader may have changed

	// mu guards the fields below.
	mu      sync.Mutex
	changed chan struct{} // closed and replaced when role, term or leader change
	err     error
}

// Start joins the group.
func Start(config Config) (*Group, error) {
	if config.SetStoredIndex == nil {
		config.SetStoredIndex = func(transport.NodeID, uint64) {}
	}
	if config.Removed == nil {
		config.Removed = func([]transport.NodeID) {}
	}
	if config.NeverVotes == nil {
		config.NeverVotes = func(transport.NodeID) bool { return false }
	}
	if config.NeverVote { // a leader cannot give up its own vote, so any other voter should lead
		config.Priority = math.MinInt + 1
	}
	config.Counters = cmp.Or(config.Counters, new(stats.Counters))
	config.LogBytes = cmp.Or(config.LogBytes, logBytesDefault)
	ctx, cancel := context.WithCancel(context.Background())
	g := &Group{
		config: config, ctx: ctx, cancel: cancel, Stall: cmp.Or(config.Stall, new(stall.Watchdog)),
		restart: make(chan struct{}, 1), observed: make(chan struct{}, 1), changed: make(chan struct{}),
	}
	g.Configurations.group, g.Configurations.contacts = g, make(map[transport.NodeID]time.Time)
	g.stable = newStableStore(config.WAL, &g.running)
	g.guard = &overwriteGuard{config: &g.config, stable: g.stable, applied: &g.applied, fail: g.fail}
	config.Snapshots.Attach(config.Machine)
	g.monitor, g.placement, g.probeMu = &leaderMonitor{group: g}, newPlacement(g), chanmutex.New()
	g.mergeMu, g.receiveMu = chanmutex.New(), chanmutex.New()
	config.RPC.stable.Store(g.stable)
	config.RPC.group.Store(g)
	s := &failover{group: g, woken: make(chan struct{}, 1)}
	config.RPC.failover.Store(s)
	err := bootstrap(&g.config, g.stable)
	if err == nil {
		err = g.guard.recover()
	}
	if err == nil {
		err = mergeCommitted(&g.config, g.guard.recovered)
	}
	if err == nil || isStateDamage(err) {
		err = g.startRaft()
	}
	if err != nil {
		cancel()
		return nil, err
	}
	g.tasks.Go(g.supervise)
	g.tasks.Go(s.run)
	g.tasks.Go(g.noOpLoop)
	g.tasks.Go(g.snapshotLoop)
	g.tasks.Go(g.keepContact)
	g.tasks.Go(g.monitor.run)
	g.tasks.Go(g.placement.run)
	return g, nil
}

// Close leaves the group. Propose must not be called any more.
func (g *Group) Close() {
	g.cancel()
	g.tasks.Wait()
	if i := g.current.Swap(nil); i != nil {
		g.stopRaft(i)
	}
	g.notifyChanged()
}

// Err returns why the group has to stop, or nil.
func (g *Group) Err() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.err
}

// fail stops the node.
func (g *Group) fail(err error) {
	g.mu.Lock()
	first := g.err == nil
	if first {
		g.err = err
	}
	g.mu.Unlock()
	if first {
		g.config.Failed(err)
	}
}

// Changed returns a channel that is closed at the next change of role, term or leader.
func (g *Group) Changed() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.changed
}

func (g *Group) notifyChanged() {
	g.mu.Lock()
	defer g.mu.Unlock()
	close(g.changed)
	g.changed = make(chan struct{})
}
