// Package replica executes calls, queries and transactions of one raft group, on this node or
// through the leader.
//
// The rules it keeps: a call is checked before it is executed. It is forwarded at most
// once. An attempt is repeated only if the call was surely not applied, or if repeating it cannot
// apply it twice, as for a query or a call with an id.
//
// A Replica accepts calls from the start of the process, and retries them. The parts that need a cluster are in running,
// which Start builds.
//
//	execute.go, recall.go   calls of this node, with retries; cached replies of refused calls
//	router.go               one attempt: execute it here, or forward it to the leader
//	forward*.go, lost.go    forwarded calls, and replies that were lost with the leader
//	server.go               the requests of other nodes
//	propose.go              commands on the leader, and their entry in the log
//	read.go, stale.go       linearizable and stale reads
//	update*.go, view.go     functions as transactions, and on a snapshot
//	wait*.go, watch.go      calls that wait while their operations are blocked; steps of watches
//	leadership.go           functions that run while this node leads, and their fence
//	legacy.go               members of older releases
//
// Goroutines: those of Start; one for each call that another node sends; one for each Update while this node leads; and one
// while a session is closed.
package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/deadline"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/diskspace"
	"github.com/quorate/quorate/internal/replication/inflight"
	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/logarchive"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/shapeguard"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// Config configures a replica.
type Config struct {
	// Data must have all its fields but those that a replica sets.
	Data      localdata.Config
	Integrity integrity.Config
	// Waiting says why Start has not been called yet. Until then, most methods call it, so it must not call the replica.
	Waiting func() string
	// DeleteOldData is as in diskspace.Config.
	DeleteOldData func() (bool, error)
	// The fields of node.Config with the same names.
	ElectionTimeout time.Duration
	LeaderPriority  int
	SnapshotEntries uint64
	TrailingEntries uint64
	LogRetention    time.Duration
	LogBytesMax     int64
}

// Replica is this node's part in one raft group. Its owner calls Open, Serve, Start, Stop and Close, in this order.
type Replica struct {
	config   Config
	service  *quorate.Service
	policy   retry.Policy
	counters counters
	shapes   *forwardedShapes

	// closing is done when the replica begins to close.
	closing context.Context
	calls   *inflight.Calls
	// retries is done when calls in flight are not retried any longer, and do not wait for an outcome.
	retries     context.Context
	stopRetries context.CancelFunc
	background  sync.WaitGroup

	data       *localdata.Data
	integrity  *integrity.Monitor
	shapeGuard *shapeguard.Guard
	port       *transport.Transport
	rpc        *raftgroup.RPC
	// started is nil until Start. Only the method running reads it.
	started atomic.Pointer[running]

	// Calls that wait have sessions of their own: a session keeps all its replies while one call is unanswered.
	sessions, waitSessions session.Tracker
	deadlines              deadline.Shared // of calls without a deadline
	rates                  admission.Rates
	lookups                lookups
	// termWithoutTasks is a term in whose entries UnreadyIndexes has found no work on indexes.
	termWithoutTasks atomic.Uint64
}

// New returns a replica that is not open yet. It begins to close when ctx ends.
func New(ctx context.Context, config Config) *Replica {
	service := config.Data.Service
	r := &Replica{
		config: config, service: service, counters: newCounters(service), shapes: newForwardedShapes(service), closing: ctx, calls: inflight.New(ctx),
		integrity: integrity.New(ctx, config.Integrity, config.Data.Platform.Now, config.Data.Log),
	}
	r.sessions.Prefix = session.NodePrefix
	r.waitSessions.Prefix = session.NodePrefix
	r.lookups.roundLock = make(chan struct{}, 1)
	r.policy.Writes = func(call *quorate.Call) bool { return writes(service, call) }
	r.retries, r.stopRetries = context.WithCancel(r.calls.Forced)
	config.Data.Integrity = r.integrity
	config.Data.Syncs = &r.counters.Syncs
	config.Data.OnTrigger = func(trigger statemachine.TriggerRun) (pauseMin, pauseMax time.Duration) {
		run, _ := r.running() // only its proposer executes triggers
		return run.jobs.TriggerRan(trigger)
	}
	r.data = localdata.New(config.Data)
	return r
}

// Open opens the log and the state. After an error the replica must be closed.
func (r *Replica) Open() error {
	if err := r.data.Open(); err != nil {
		return err
	}
	r.shapeGuard = shapeguard.New(r.data.Machine, r.calls, r.config.Data.Log)
	return nil
}

// Serve lets other nodes reach the replica through a port that has not started yet.
func (r *Replica) Serve(port *transport.Transport) {
	r.port = port
	r.rpc = raftgroup.NewRPC(port)
	r.integrity.Serve(port)
	r.shapeGuard.Serve(port)
	r.data.Clock.Serve(port)
	logarchive.Serve(port, r.calls, r.CommittedLog)
	diskspace.Serve(port, r.calls, func() (*diskspace.Monitor, error) {
		run, err := r.running()
		if err != nil {
			return nil, err
		}
		return run.proposer.space, nil
	})
	s := &server{
		service: r.service, machine: r.data.Machine, counters: r.counters, shapes: r.shapes,
		calls: r.calls, closing: r.closing, retries: r.retries, running: r.running, withCachedReplies: r.withCachedReplies,
	}
	s.register(port)
}

// Data returns the log and the state.
func (r *Replica) Data() *localdata.Data { return r.data }

// Integrity returns the monitor of the data.
func (r *Replica) Integrity() *integrity.Monitor { return r.integrity }

// ShapeGuard returns the guard of the shapes, once the replica is open.
func (r *Replica) ShapeGuard() *shapeguard.Guard { return r.shapeGuard }

// CommittedLog returns the reader of the log for archives, or an error until Start.
func (r *Replica) CommittedLog() (*logarchive.Reader, error) {
	run, err := r.running()
	if err != nil {
		return nil, inflight.Closing()
	}
	return &logarchive.Reader{Self: run.peers.Self, Port: r.port, Group: run.group, WAL: r.data.WAL}, nil
}

// Calls returns the calls in flight, for work on behalf of other nodes that Stop must wait for.
func (r *Replica) Calls() *inflight.Calls { return r.calls }
