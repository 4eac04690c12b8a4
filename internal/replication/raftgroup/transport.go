package raftgroup

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/loghold"
	"github.com/quorate/quorate/internal/replication/raftgroup/termlimit"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/storage/stall"
)

// raftTransport implements raft.Transport for one raft instance, on the transport between nodes.
type raftTransport struct {
	config *Config
	stable *stableStore
	guard  *overwriteGuard
	stall  *stall.Watchdog
	// configurations is told when a member has accepted a heartbeat.
	configurations *Configurations
	holds          *loghold.Holds
	snapshots      snapshotQueue
	followers      followers
	terms          termlimit.Limit
	election       *election
	consumer       chan raft.RPC
	// pipelines is the set of *pipeline that are not closed.
	pipelines sync.Map

	// heartbeatHandler handles heartbeats concurrently with raft's main goroutine. NewRaft sets it,
	// before raft is set.
	heartbeatHandler func(raft.RPC)
	// raft is the state of the raft instance; nil until it runs.
	raft atomic.Pointer[raftState]
	// commitHint is the newest commit index that raft was not told yet; may be nil.
	commitHint atomic.Pointer[commitHint]
	// leaderTerm is the term of the last leader that was heard, also if raft refused it; 0 if none was.
	leaderTerm atomic.Uint64
	// refusalLogged is when a refused RPC was last logged; nil if none was.
	refusalLogged atomic.Pointer[time.Time]

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	pending sync.WaitGroup // goroutines that wait for raft

	// mu guards closed, so that no goroutine is started after Close.
	mu     sync.Mutex
	closed bool
}

// raftState is implemented by raft.Raft.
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
		config: config, stable: stable, guard: guard, stall: stall, configurations: configurations,
		election: &election{config: config, stall: stall},
		holds:    loghold.New(config.Log, config.HeldBytesMax, config.lastProgress), consumer: make(chan raft.RPC), ctx: ctx, cancel: cancel,
	}
}

// Close implements raft.WithClose.
func (t *raftTransport) Close() error {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.cancel()
	t.pending.Wait()
	return nil
}

// start runs f on a goroutine that Close waits for. It returns false if the transport is closed.
func (t *raftTransport) start(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.pending.Go(f)
	}
	return !t.closed
}

// Consumer implements raft.Transport.
func (t *raftTransport) Consumer() <-chan raft.RPC { return t.consumer }

// LocalAddr implements raft.Transport.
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

// hasSteppedDown reports whether this node no longer leads a term.
//
// raft goes on sending heartbeats until the goroutine that replicates has returned (replication.go: replicate), and that
// may wait for answers which never come. Followers that still hear those heartbeats would elect no successor.
func (t *raftTransport) hasSteppedDown(term uint64) bool {
	state := t.raft.Load()
	return state != nil && ((*state).State() != raft.Leader || t.stable.term.Load() != term)
}

// inject passes a request of this node to raft's main goroutine.
func (t *raftTransport) inject(request raft.RPC) {
	select {
	case t.consumer <- request:
	case <-t.ctx.Done():
	}
}
