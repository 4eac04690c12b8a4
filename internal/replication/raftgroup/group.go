package raftgroup

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/chanmutex"
	"github.com/quorate/quorate/internal/base/watermark"
	"github.com/quorate/quorate/internal/replication/leaderpolicy"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/stall"
)

// This file starts and stops a Group, which is this node's part in one raft group. "raft" is hashicorp/raft. Its memory
// can become wrong when a snapshot replaces the log, so the Group outlives its raft instance and can replace it. The
// "state" is the replicated data on this node's disk, and to "merge" an entry is to apply its writes to the state.
//
// Invariants:
//
//   - At most one raft instance uses the log at a time. Callers load Group.current, and must expect nil.
//   - Before raft starts, the group knows which entries the state reflects, so that no leader can overwrite them unnoticed.
//   - A failure is permanent. The group then accepts no proposal and merges no entry, and Config.Failed is called once.
//     A damaged state is no failure: the node still votes and stores the log.
//
// Start begins these goroutines, and Close waits for them:
//
//	supervise      publishes changes of leadership, restarts raft, and fails the group if the log has failed
//	failover       replaces a leader whose process has exited
//	noOpLoop       commits the entry that makes a new leader ready to serve
//	snapshotLoop   takes snapshots, and truncates the log
//	keepContact    reports to the leader, as a follower
//	leaderMonitor  checks the disk, and the progress of a leader
//	placement      hands leadership over to another voter
//
// raft's own goroutines, and the goroutines that serve its RPCs, belong to the instance and stop with it. The methods of
// Group are safe for concurrent use.

// Group is this node's part in one raft group.
type Group struct {
	// Start sets these fields, and they never change.
	config    Config
	stable    *stableStore
	guard     *overwriteGuard
	monitor   *leaderMonitor
	placement *placement

	// leaderChanges has the changes of leader that this node has seen, and their reasons.
	leaderChanges leaderpolicy.Changes
	// contact is what this node has learned from its leader's answers, as a follower.
	contact contact
	// unawareLeader is a leader that this node refuses because its release knows no observers, and might promote
	// this node to a voter: see Config.NeverVote.
	unawareLeader unawareLeader
	// slowCommit is an entry that stays in the log longer because its commit was slow; may be nil. Only snapshotLoop sets it.
	slowCommit atomic.Pointer[slowCommit]

	// probeMu is held during a sync that measures the disk. It guards lastProbeEnd. Like the next two mutexes it is a
	// channel, because it is held during I/O.
	probeMu      chanmutex.Mutex
	lastProbeEnd time.Time

	// mergeMu is held while entries are merged or the state is replaced.
	mergeMu chanmutex.Mutex
	// receiveMu is held while a snapshot is received and installed. It is locked before mergeMu.
	receiveMu chanmutex.Mutex
	// refill is this node's request for a snapshot that replaces its damaged state; nil if there is none.
	refill atomic.Pointer[refill]

	// current is the running raft instance; nil while it is being replaced, and after Close.
	current atomic.Pointer[instance]
	// running is set once raft's goroutines use the log and the stable store. The stores may end such a goroutine after a
	// disk error, but must return the error to the goroutine that is starting raft.
	running atomic.Bool
	// noOpTerm is the last term in which this node led and became ready to serve. noOpIndex is the index of the no-op
	// entry that it committed for that purpose; all entries up to it are applied. Only noOpLoop sets them.
	noOpTerm, noOpIndex atomic.Uint64
	// applied is the index of the last entry that raft's state machine goroutine has finished with. It can stay below
	// the commit index, because raft passes only commands and configurations to that goroutine.
	applied watermark.Mark
	// installed is the index of the newest snapshot from another node. The log agrees with that snapshot.
	installed atomic.Uint64
	// logEnd caches the last LogEnd that was read from the log.
	logEnd atomic.Value

	// Term is the newest term that this node has heard of.
	Term watermark.Mark
	// Configurations is what this node knows of the members, and changes them.
	Configurations Configurations
	// Stall knows whether the disk of this node hangs.
	Stall *stall.Watchdog
	// Aside is set while this node should neither serve nor lead, for example because its disk is nearly full.
	Aside Aside

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	tasks  sync.WaitGroup // the goroutines that Start begins
	// supervise receives from these two channels. Each holds one pending signal.
	restart  chan struct{} // raft must be restarted
	observed chan struct{} // raft's role or leader may have changed

	// mu guards the fields below.
	mu      sync.Mutex
	changed chan struct{} // closed and replaced when the role, the term or the leader changes
	err     error         // the first failure
}

// Start joins the group. It returns once raft runs, and does not wait for a leader.
func Start(config Config) (*Group, error) {
	config.setDefaults()
	g := newGroup(config)
	config.Snapshots.Attach(config.Machine)
	failover := &failover{group: g, woken: make(chan struct{}, 1)}
	config.RPC.stable.Store(g.stable)
	config.RPC.group.Store(g)
	config.RPC.failover.Store(failover)

	err := g.recoverFromDisk()
	// The log and the vote do not depend on the state, and the other members may need both for a majority. So raft starts
	// even if the state is damaged, and a snapshot from another member can replace that state later.
	if err == nil || isStateDamage(err) {
		err = g.startRaft()
	}
	if err != nil {
		g.cancel()
		return nil, err
	}
	g.tasks.Go(g.supervise)
	g.tasks.Go(failover.run)
	g.tasks.Go(g.noOpLoop)
	g.tasks.Go(g.snapshotLoop)
	g.tasks.Go(g.keepContact)
	g.tasks.Go(g.monitor.run)
	g.tasks.Go(g.placement.run)
	return g, nil
}

// newGroup returns a group that runs nothing yet.
func newGroup(config Config) *Group {
	ctx, cancel := context.WithCancel(context.Background())
	g := &Group{
		config:    config,
		probeMu:   chanmutex.New(),
		mergeMu:   chanmutex.New(),
		receiveMu: chanmutex.New(),
		Stall:     cmp.Or(config.Stall, new(stall.Watchdog)),
		ctx:       ctx,
		cancel:    cancel,
		restart:   make(chan struct{}, 1),
		observed:  make(chan struct{}, 1),
		changed:   make(chan struct{}),
	}
	g.Configurations.group = g
	g.Configurations.contacts = make(map[transport.NodeID]time.Time)
	g.stable = newStableStore(config.WAL, &g.running)
	g.guard = &overwriteGuard{config: &g.config, stable: g.stable, applied: &g.applied, fail: g.fail}
	g.monitor = &leaderMonitor{group: g}
	g.placement = newPlacement(g)
	return g
}

// recoverFromDisk prepares the log and the state for raft. It writes the first entry of a new cluster, finds out which
// entries are known to be committed, and merges the committed entries that the state has lost in a crash.
func (g *Group) recoverFromDisk() error {
	if err := bootstrap(&g.config, g.stable); err != nil {
		return err
	}
	if err := g.guard.recover(); err != nil {
		return err
	}
	return mergeCommitted(&g.config, g.guard.recovered)
}

// Close stops this node's part in the group, which remains a member. Submit must not be called any more.
func (g *Group) Close() {
	// The goroutines end first. Otherwise supervise could start a new raft instance after this one has stopped.
	g.cancel()
	g.tasks.Wait()
	i := g.current.Swap(nil)
	if i != nil {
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

// fail records that the group cannot continue, and tells its owner, which stops the node. Only the first failure counts.
// fail does not stop raft itself: raft's own goroutines call it, and a shutdown waits for them.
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

// Changed returns a channel that is closed at the next change of role, term or leader, and by Close. A caller that waits
// for a condition must get the channel before it checks the condition, or it may miss the change.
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
