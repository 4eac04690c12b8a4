// Package replica executes the calls and transactions of one raft group, on this node or through the leader.
//
// A call invokes an operation of the user's service: a command, which may write, or a query, which only reads. Any node
// accepts any call, although only the leader can execute commands, and the leader can change at any moment. This
// package hides that from the caller: it routes a call, retries it, and finds out what became of it.
//
// # A write
//
// The node that receives a command checks it, and forwards it if another node leads. The leader executes the command,
// and proposes its writes, not the command, as a log entry. Every node merges the committed writes into its state. The
// caller gets the reply once the leader has merged the entry.
//
//	execute.go     checks the calls of this node, and retries them until their deadline
//	router.go      one attempt: on this node, or through the leader
//	forward*.go    calls on their way to the leader; server.go lists the requests that a node serves
//	propose.go     the leader's commit pipeline
//	session.go     ids for commands, under which the state caches their replies for retries
//	lost.go        the outcome of a forwarded command without an id, after its leader was lost
//	recall.go      the outcome of a command whose retry was refused
//	update*.go     Go functions as transactions
//
// # A read
//
// The node that receives a query answers it from its own state, once a majority has confirmed the leader and the state
// has reached the leader's index.
//
//	read.go        linearizable reads
//	stale.go       reads that tolerate a state of some age
//	view.go        Go functions that read a snapshot
//	watch.go       the changes to a table
//	wait*.go       commands and queries that wait while their operations are blocked
//
// # Members and leaders
//
//	members.go                 the path of a change of members, which package membership makes
//	leadership.go              functions that run while this node leads, and the fence on their writes
//	transfer.go, successor.go  reasons for a leadership transfer that arise from calls
//	running.go, shutdown.go    starting and stopping
//	stopping.go                the end of waits and watches when a stop begins
//
// # Invariants
//
//   - A call is checked before it is executed.
//   - An attempt at a call makes at most one hop: a node never forwards a call that another node has forwarded.
//   - A call is attempted again only if it was surely not applied, or if that cannot apply it twice, as for a query or
//     a command with an id.
//   - An outcome is never guessed. An error says "not applied" only if the call has no effect and never will, and
//     otherwise says that the outcome is unknown.
//   - A linearizable read sees every write that was acknowledged before the read began.
//
// # Goroutines
//
// A call of this node runs on its caller's goroutine, except that the batcher (package batch) executes commands on the
// leader. The replica starts the background loops that Start lists, a goroutine for each request of another node, a
// goroutine for each Update while this node leads, and short-lived goroutines for tasks such as closing a session. Stop
// and Close wait for them, unless user code never returns.
//
// # Tests
//
// The tests in this directory cover only small parts. Most tests need a cluster, and are in package node:
//
//	go test ./node -run '^Test(Execute|Do|CallID|CallWithoutID|Forward|Retry|Throttle)_'  # writes
//	go test ./node -run '^Test(Read|StaleRead|View|Watch)_'                               # reads
//	go test ./node -run '^Test(Update|UpdateOnce)_'                                       # transactions
//	go test ./node -run '^Test(Members|RunOnLeader|ConfirmTerm|Upgrade|Node_Close)_'      # members and leaders
//
// With -tags=long they run at their full size. The simulator checks the invariants under random faults:
//
//	go test ./internal/test/sim -run '^TestSeeds$' -seeds=100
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
	"github.com/quorate/quorate/internal/replication/leaderjob"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/logarchive"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/shapeguard"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/types/args"
)

// Config configures a replica.
type Config struct {
	// Data configures the log and the state. New sets its fields Integrity, Syncs and OnTrigger.
	Data      localdata.Config
	Integrity integrity.Config
	// Waiting says why Start has not been called yet. Until then most methods of the replica call it, so it must not
	// call the replica.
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

// Replica is this node's part in one raft group.
//
// Its owner calls New, Open, Serve, Start, Stop and Close, in this order. The other methods are safe for concurrent use.
//
// A node may wait long for its cluster to form, so the replica accepts calls before Start, and retries them until their
// deadline. The parts that need a cluster are in the type running, which Start builds completely and then publishes with
// one atomic store. So a call sees all of those parts or none, and the replica needs no mutex.
//
// A replica closes in three stages, so that a planned stop fails few calls. When closing ends, the background loops stop,
// and Stop transfers leadership while the calls in flight continue. When retries ends, those calls are no longer retried.
// When calls.Forced ends, Stop no longer waits for them.
type Replica struct {
	config   Config
	service  *quorate.Service
	policy   retry.Policy
	counters counters
	shapes   *forwardedShapes

	// closing is done when the replica begins to close.
	closing context.Context
	// stopping is done when the waits and watches of this node's callers end: with closing, or after EndWaits.
	stopping context.Context
	endWaits context.CancelFunc
	// calls counts the calls in flight, of this node and of other nodes. Once Stop waits for them, it refuses new calls.
	calls *inflight.Calls
	// retries is done when the calls in flight are no longer retried, and no longer wait for their outcome.
	retries     context.Context
	stopRetries context.CancelFunc
	// background counts the loops that Start runs. They end with closing.
	background sync.WaitGroup

	// New sets data and integrity, Open sets shapeGuard, and Serve sets port and rpc. They do not change afterwards.
	data       *localdata.Data
	integrity  *integrity.Monitor
	shapeGuard *shapeguard.Guard
	port       *transport.Transport
	rpc        *raftgroup.RPC
	// started is nil until Start. Only the method running reads it.
	started atomic.Pointer[running]

	// The fields below synchronize themselves.

	// sessions gives ids to the commands of this node. A session is a series of numbered ids, whose cached replies the
	// state drops once all lower numbers are answered. A call that waits for minutes would keep all later replies of
	// its session in the state, so such calls take their ids from waitSessions.
	sessions, waitSessions session.Tracker
	// deadlines has the contexts that calls without a deadline share.
	deadlines deadline.Shared
	// rates limits the calls of each user through this node.
	rates admission.Rates
	// decoded limits the memory of the arguments that calls keep between their check and their run.
	decoded args.Budget
	// lookups limits the load of looking up the ids of refused calls.
	lookups lookups
	// termWithoutTasks is a term in whose entries UnreadyIndexes has found no work on indexes.
	termWithoutTasks atomic.Uint64
}

// New returns a replica that is not open yet. It begins to close when ctx ends.
func New(ctx context.Context, config Config) *Replica {
	service := config.Data.Service
	r := &Replica{
		config:    config,
		service:   service,
		counters:  newCounters(service),
		shapes:    newForwardedShapes(service),
		closing:   ctx,
		calls:     inflight.New(ctx),
		integrity: integrity.New(ctx, config.Integrity, config.Data.Platform.Now, config.Data.Log),
	}
	r.stopping, r.endWaits = context.WithCancel(ctx)
	r.decoded.Max = config.Data.Platform.Memory.DecodedArguments()
	r.sessions.Prefix = session.NodePrefix
	r.waitSessions.Prefix = session.NodePrefix
	r.lookups.roundLock = make(chan struct{}, 1)
	r.policy.Writes = func(call *quorate.Call) bool { return writes(service, call) }
	r.retries, r.stopRetries = context.WithCancel(r.calls.Forced)
	config.Data.Integrity = r.integrity
	config.Data.Syncs = &r.counters.Syncs
	config.Data.OnTrigger = func(trigger statemachine.TriggerRun) (pauseMin, pauseMax time.Duration) {
		// This cannot fail: only the proposer executes triggers, and it is one of the parts that Start builds.
		run, _ := r.running()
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

// Serve registers the handlers for the requests of other nodes. The port must not have started yet. Requests may arrive
// before Start, so each handler that needs the group asks running for it.
func (r *Replica) Serve(port *transport.Transport) {
	r.port = port
	r.rpc = raftgroup.NewRPC(port)
	r.integrity.Serve(port)
	r.shapeGuard.Serve(port)
	r.data.Clock.Serve(port)
	leaderjob.Serve(port, r.runningJobs)
	logarchive.Serve(port, r.calls, r.CommittedLog)
	diskspace.Serve(port, r.calls, func() (*diskspace.Monitor, error) {
		run, err := r.running()
		if err != nil {
			return nil, err
		}
		return run.proposer.space, nil
	})
	s := &server{
		service:           r.service,
		machine:           r.data.Machine,
		counters:          r.counters,
		shapes:            r.shapes,
		scripts:           scriptCacheOf(r.service),
		calls:             r.calls,
		decoded:           &r.decoded,
		closing:           r.closing,
		retries:           r.retries,
		running:           r.running,
		withCachedReplies: r.withCachedReplies,
	}
	s.register(port)
}

// Data returns the log and the state.
func (r *Replica) Data() *localdata.Data { return r.data }

// Integrity returns the monitor that finds and repairs damage to the data.
func (r *Replica) Integrity() *integrity.Monitor { return r.integrity }

// ShapeGuard returns the guard that checks this release's types against those in the state. It is nil until Open.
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
