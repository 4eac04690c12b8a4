package raftgroup

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/syncmap"
	"github.com/quorate/quorate/internal/replication/raftgroup/loghold"
	"github.com/quorate/quorate/internal/replication/raftgroup/termlimit"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/storage/stall"
)

// raftTransport connects one instance of hashicorp/raft to the other nodes. This file has its fields and its lifetime.
// transport_send.go has the RPCs that raft sends, and transport_receive.go has the RPCs that it receives.
//
// The connections belong to package transport, which also carries other traffic and outlives a raft instance. When raft is
// restarted, it gets a new raftTransport. Every message passes through this type, so it is also where Quorate checks
// messages, watches followers and influences raft without changing raft's code.
//
// Invariants:
//
//   - Nothing waits for raft after Close. raft does not answer the RPCs that it has yet to handle when it shuts down, so
//     every such wait also ends with ctx.
//   - Close waits for every goroutine that start has begun, and none begins afterwards.
//   - A node that no longer leads a term begins no append or heartbeat in that term (hasSteppedDown).
//
// raft's goroutines call the sending methods, and the goroutines that read the connections call the receiving methods. Only
// raft's main goroutine receives from consumer. mu guards closed; each other field is constant, atomic or has its own lock.

// raftTransport implements raft.Transport for one raft instance.
type raftTransport struct {
	config *Config
	// stable has the term that is durable on this node.
	stable *stableStore
	// guard stops the node if a leader lacks entries that this node has applied.
	guard *overwriteGuard
	// stall knows whether the disk hangs. Appends, heartbeats and votes are then neither sent nor received.
	stall *stall.Watchdog
	// configurations is told when a member has accepted a heartbeat.
	configurations *Configurations
	// holds keeps the log entries that members need after their snapshots.
	holds *loghold.Holds
	// snapshots orders the members that never vote and wait for a snapshot.
	snapshots snapshotQueue
	// followers is what this node has learned of the other members while it led.
	followers followers
	// terms refuses implausibly high terms.
	terms termlimit.Limit
	// election adapts raft's timers to slow disks.
	election *election
	// consumer passes RPCs to raft's main goroutine. It has no buffer, so raft handles the RPCs of one sender in order.
	consumer chan raft.RPC
	// pipelines is the set of *pipeline that are not closed. A leader has one for each follower that keeps up.
	pipelines syncmap.Map

	// heartbeatHandler handles a heartbeat concurrently with raft's main goroutine. raft.NewRaft sets it before the field
	// raft is set, so a goroutine that has loaded that field may use the handler.
	heartbeatHandler func(raft.RPC)
	// raft is the raft instance. It is nil until the instance runs: raft needs its transport first, and may already use it.
	raft atomic.Pointer[raftState]
	// commitHint is the newest commit index that a leader has sent outside of an append, until raft is told; may be nil.
	commitHint atomic.Pointer[commitHint]
	// leaderTerm is the term of the last leader that was heard, even if raft refused it; 0 if none was heard.
	leaderTerm atomic.Uint64
	// refusalLogged is when a refused RPC was last logged; nil if none was.
	refusalLogged atomic.Pointer[time.Time]

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	pending sync.WaitGroup // the goroutines of start

	// mu guards closed, so that no goroutine is added to pending while Close waits for it.
	mu     sync.Mutex
	closed bool
}

// raftState is the part of raft.Raft that the transport reads. No method waits for raft's main goroutine.
type raftState interface {
	State() raft.RaftState
	CommitIndex() uint64
	LastIndex() uint64
	LeaderWithID() (raft.ServerAddress, raft.ServerID)
	GetConfiguration() raft.ConfigurationFuture
}

func newTransport(config *Config, stable *stableStore, guard *overwriteGuard, stall *stall.Watchdog, configurations *Configurations) *raftTransport {
	ctx, cancel := context.WithCancel(context.Background())
	return &raftTransport{
		config:         config,
		stable:         stable,
		guard:          guard,
		stall:          stall,
		configurations: configurations,
		holds:          loghold.New(config.Log, config.HeldBytesMax, config.lastProgress),
		election:       &election{config: config, stall: stall},
		consumer:       make(chan raft.RPC),
		ctx:            ctx,
		cancel:         cancel,
	}
}

// Close implements raft.WithClose. It may be called more than once, and leaves the connections open.
func (t *raftTransport) Close() error {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.cancel()
	t.pending.Wait()
	return nil
}

// start runs f on a goroutine that Close waits for, so f must return once ctx has ended. If the transport is closed, start
// returns false and does not run f.
func (t *raftTransport) start(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	t.pending.Go(f)
	return true
}

// Consumer implements raft.Transport.
func (t *raftTransport) Consumer() <-chan raft.RPC { return t.consumer }

// LocalAddr implements raft.Transport. What raft calls an address is the member's id. raft records votes by address, and a
// network address may later belong to another member. Config.Locate finds the network address for each RPC.
func (t *raftTransport) LocalAddr() raft.ServerAddress { return wire.AddressOf(t.config.Self) }

// EncodePeer implements raft.Transport.
func (t *raftTransport) EncodePeer(id raft.ServerID, _ raft.ServerAddress) []byte { return []byte(id) }

// DecodePeer implements raft.Transport.
func (t *raftTransport) DecodePeer(addr []byte) raft.ServerAddress { return raft.ServerAddress(addr) }

// SetHeartbeatHandler implements raft.Transport.
func (t *raftTransport) SetHeartbeatHandler(f func(raft.RPC)) { t.heartbeatHandler = f }

// lastIndex returns the last index of this node, 0 before raft runs.
func (t *raftTransport) lastIndex() uint64 {
	if state := t.raft.Load(); state != nil {
		return (*state).LastIndex()
	}
	return 0
}

// hasSteppedDown reports whether this node does not lead a term, or no longer does. Senders check it before each append
// and heartbeat.
//
// A deposed raft continues to send heartbeats until the goroutine that replicates to that follower has returned
// (replication.go: replicate), and that goroutine may be waiting for a response that never comes. Followers that still
// heard those heartbeats would elect no successor.
func (t *raftTransport) hasSteppedDown(term uint64) bool {
	state := t.raft.Load()
	if state == nil {
		return false // raft has only just started, and cannot be asked yet
	}
	return (*state).State() != raft.Leader || t.stable.term.Load() != term
}

// inject passes an RPC to raft's main goroutine as if another node had sent it. raft has no other way to be told to campaign,
// to adopt a term or to advance its commit index. The RPC's response channel needs a buffer, because no one reads it.
func (t *raftTransport) inject(request raft.RPC) {
	select {
	case t.consumer <- request:
	case <-t.ctx.Done():
	}
}
