// Package node runs one copy of a service as a member of a cluster.
//
//	n, err := node.Open(ctx, service, node.Config{Dir: "data", Peer: "10.0.0.1:7302", Join: members})
//	if err != nil {
//		return err
//	}
//	defer n.Close(context.WithoutCancel(ctx))
//	hits, err := quorate.Do(ctx, n, kv.Inc{Key: "hits"})
//
// A Node owns the data directory, the connections to the other nodes, and the bootstrap of the
// cluster. Replication itself is implemented in internal/replication/replica. A background error, such as a
// disk failure, stops the node: calls then fail with that error, and the program must watch Done and
// stop serving. Package server does that for you.
//
// The package reads no flags, handles no signals and has no global state: any number of
// nodes can run in one process. Two of its dependencies do have global state: see docs/build/embedding.md.
package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/cluster/peers"
	"github.com/quorate/quorate/internal/replication/localdata"
	"github.com/quorate/quorate/internal/replication/replica"
	"github.com/quorate/quorate/internal/replication/shapeguard"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// ErrDiverged is wrapped by the error of a node that stopped because its contents differ from those of
// a majority, and it was not repaired: see Config.NoRepair. Its disk or its memory is faulty. Its state cannot be
// trusted; give the node an empty data directory.
var ErrDiverged = statemachine.ErrDiverged

// Node is one running copy of a service.
type Node struct {
	innerNodePart
	descentFunc
	leaderFunc
	guardFunc
	service *quorate.Service
	config  Config
	dir     *datadir.Dir
	replica *replica.Replica
	peers   *peers.Protocols

	// clockOffset is the last Status.ClockOffset. Backups are dated by the clocks of the majority.
	clockOffset atomic.Int64
	// backingUp is true while Backup runs.
	backingUp    atomic.Bool
	backupTimes  backupTimes
	roundTrips   roundTrips
	census       census
	waiting      waitingTables
	declarations declarations
	feeds        *nodeinfo.Feeds
	started      time.Time
	stopMark     stopMark

	// ctx ends when the node begins to close.
	ctx        context.Context
	cancel     context.CancelFunc
	background sync.WaitGroup

	opened chan struct{} // closed when Start has opened everything, or failed
	// closing is set by the goroutine that closes the node. Others wait for done, and not for a
	// lock, which would stop virtual time.
	closing atomic.Bool
	done    chan struct{} // closed when the node is closed

	// mu guards err.
	mu  sync.Mutex
	err error
}

var _ quorate.DB = (*Node)(nil)

// Open opens a node and waits until it is ready, or until ctx ends. It logs what it
// waits for, such as the other nodes: see Config.Log. In a new cluster it returns only after an operator has sent init
// to a peer port, as InitAt does. See Start.
func Open(ctx context.Context, service *quorate.Service, config Config) (*Node, error) {
	config = config.withQueuedLog() // one queue for all starts
	for {
		n, err := Start(service, config)
		if errors.Is(err, ErrRestart) && ctx.Err() == nil {
			continue
		}
		if err != nil {
			return nil, err
		}
		if err = n.Ready(ctx); err == nil {
			return n, nil
		}
		closed := n.Close(context.WithoutCancel(ctx))
		if !errors.Is(closed, ErrRestart) {
			return nil, errors.Join(fmt.Errorf("the node did not become ready: %w", err), closed)
		}
	}
}

// Start opens a node and returns immediately. Until the node is in a cluster (see Node.Init) that has a leader, calls fail
// as unavailable; use Ready to wait. An error indicates a problem with the configuration or the data
// directory. Only if the log or the identity of the node is damaged, Start waits up to 3 s for a majority from which the
// node can be repaired. Without one, its error wraps ErrRestart.
func Start(service *quorate.Service, config Config) (n *Node, err error) {
	config.platform.Version = service.ProgramVersion()
	if config, err = config.withDefaults(); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil { // the program may be about to exit
			config.logQueue.Flush(context.Background())
		}
	}()
	if service, err = config.sized(service); err != nil {
		return nil, err
	}
	if config.choosesPort() {
		return startOnAnyPort(service, config)
	}
	n, err = start(service, config)
	if datadir.IsDamage(err) {
		if err = config.planRejoin(err, service.Name()); err != nil {
			return nil, err
		}
		n, err = start(service, config)
	}
	return n, config.explain(err)
}

// start is Start for a complete configuration. Its errors have no advice yet.
func start(service *quorate.Service, config Config) (*Node, error) {
	dir := config.directory()
	if err := dir.Open(); err != nil {
		return nil, err
	}
	if err := config.identify(dir, service, config.restoreIntent()); err != nil {
		return nil, err
	}
	config = config.forRejoin(dir)
	if err := config.checkStart(*dir.Identity()); err != nil {
		return nil, errors.Join(fatal.Permanent(err), dir.Close())
	}
	config.Log = config.Log.With("node", string(dir.Identity().Node))
	n := &Node{started: time.Now(), service: service, config: config, dir: dir, opened: make(chan struct{}), done: make(chan struct{})}
	n.declarations = declarationsOf(service)
	n.feeds = nodeinfo.NewFeeds(share.BudgetOf(config.MemoryBytes))
	n.innerNodePart = inner.With(innerNode{n})
	n.descentFunc = n.currentDescent
	n.leaderFunc = n.leaderAddr
	n.ctx, n.cancel = context.WithCancel(context.Background())
	data := dir.DataConfig(service, config.CallTimeout)
	data.Log, data.Failed, data.Cluster, data.TimeNote = config.Log, n.fail, n.Cluster, dir.LoadTimeNote()
	data.FrozenAt = config.frozenAt(dir)
	data.HasOthers = dir.Identity().Cluster != "" && !config.isAlone()
	data.Check, data.MakeRoom = n.checkData, func() { config.oldData().MakeRoom(0) }
	n.replica = replica.New(n.ctx, replica.Config{
		Data: data, Waiting: func() string { return n.peers.WhyWaiting() },
		Integrity: config.integrityConfig(dir), DeleteOldData: config.oldData().DeleteAll,
		ElectionTimeout: config.ElectionTimeout, LeaderPriority: config.LeaderPriority,
		SnapshotEntries: config.SnapshotEntries, TrailingEntries: config.TrailingEntries, LogRetention: config.LogRetention, LogBytesMax: config.LogBytesMax,
	})
	n.guardFunc = n.replica.Guard
	defer close(n.opened)
	if err := n.open(); err != nil {
		n.cancel()
		n.closing.Store(true) // so that fail does not close it again
		return nil, errors.Join(err, n.replica.Close(), dir.Close())
	}
	n.background.Go(func() { n.peers.Run(n.ctx) })
	return n, nil
}

// checkData returns why the node cannot start on its log and its state. No file has changed yet.
func (n *Node) checkData(preview *localdata.Data) error {
	if err := (datadir.History{Dir: n.dir, Data: preview}).CheckLogEnd(); err != nil {
		return err
	}
	if n.dir.Journal.Record().Damage != nil {
		return nil // the shapes are checked once the state is repaired
	}
	return shapeguard.Check(preview.Machine, true)
}

// open opens everything that does not need a cluster.
func (n *Node) open() error {
	if err := n.replica.Open(); err != nil {
		return err
	}
	listener, err := n.config.Listen(n.config.Peer)
	if err != nil {
		return fmt.Errorf("open peer port: %w", err)
	}
	// After Listen: a directory is bound to its address permanently, and an address that the node
	// cannot listen on may be a typo. And before the port starts: no other node may meet a start
	// that a crash could undo.
	err = n.history().BeginRestored()
	if err == nil {
		err = n.dir.Begin()
	}
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	config := n.config.peers()
	config.Fail, config.NotReady = n.fail, n.notReadyMembers
	if n.config.Restore != nil && !n.config.NeverVote {
		config.Restore, config.RestoreFrom = n.restoreCluster, cmp.Or(n.config.RestoreFrom, "a backup")
	}
	n.peers = peers.New(n.ctx, config, n.dir, n.replica, listener)
	n.peers.Port.Handle(transport.Control, transport.MethodStatus, n.serveStatus)
	n.peers.Port.Handle(transport.Calls, transport.MethodCensus, n.serveCensus)
	n.replica.Serve(n.peers.Port)
	n.peers.Port.Start()
	return nil
}

// stopped returns why the node does not serve any more.
func (n *Node) stopped() error {
	if err := n.Err(); err != nil {
		return closedError{fmt.Errorf("the node has stopped: %w", err)}
	}
	return closedError{errors.New("the node is closed")}
}

// Service implements quorate.Executor.
func (n *Node) Service() *quorate.Service { return n.service }

// Execute implements quorate.Executor. Calls that were definitely not applied, because there was no
// leader or it changed, are retried until ctx ends; so are calls of unknown outcome that have an
// id. A call without an id is abandoned after two leaders have been lost while handling it. Execute
// takes at most about 5 s if ctx has no deadline, and at most 30 minutes if it has one.
func (n *Node) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	if err := n.peers.Foreign.Refusal(); err != nil {
		return slices.Repeat([]quorate.Reply{{Err: n.withStopCause(err)}}, len(calls))
	}
	replies := n.replica.Execute(ctx, calls)
	for i := range replies {
		if replies[i].Revision == 0 { // otherwise it is the error of the operation
			replies[i].Err = n.withStopCause(replies[i].Err)
		}
	}
	return replies
}

// Update executes fn as one atomic transaction, and returns once a majority has stored what it
// wrote. Transactions are linearizable, with each other and with all calls. If fn returns an error,
// nothing that it wrote is applied, and Update returns that error.
//
//	err := n.Update(ctx, func(tx *quorate.Tx) error {
//		if accounts.Add(tx, from, -amount) < 0 {
//			return errInsufficientFunds
//		}
//		accounts.Add(tx, to, amount)
//		return nil
//	})
//
// It works on every node. On the leader, fn runs in sequence with the commands. On another node it
// runs on the state of that node, and again if anything that it read has changed before it is
// committed: use a Command for rows that many callers change concurrently. It also runs again if the
// leader changes. fn may therefore run several times, and only the last run counts. It must have no
// other side effects. A write through the node inside fn fails with CodeInvalid, and a linearizable read
// on the goroutine of fn reads the transaction. fn is subject to the limits
// of a Command and to Config.CallTimeout.
//
// An error for which quorate.OutcomeUnknown is true means that the transaction may have been
// committed; use quorate.UpdateOnce to be able to retry in that case. Update takes at most 5 s if ctx
// has no deadline, and at most 30 minutes if it has one.
func (n *Node) Update(ctx context.Context, fn func(tx *quorate.Tx) error) error {
	if err := n.peers.Foreign.Refusal(); err != nil {
		return n.withStopCause(err)
	}
	return n.withStopCause(n.replica.Update(ctx, fn))
}

// View runs fn on a snapshot of the state, which reflects everything that was acknowledged before
// the call. It works on every node, and does not block other calls: fn may take up to ten minutes,
// for example to export the state, and its scans take turns on the processors with those of queries.
// View returns the error of fn. Afterwards, each use of the view or its iterators panics,
// unless fn has given up at a deadline or because ctx has ended.
//
// If ctx ends, so does fn at its next use of a table, and errors.Is finds the error of ctx in the result. Without a
// deadline in ctx, only the wait for the snapshot is limited to 5 s.
func (n *Node) View(ctx context.Context, fn func(view *quorate.View) error, options ...quorate.Option) error {
	if err := n.peers.Foreign.Refusal(); err != nil {
		return n.withStopCause(err)
	}
	return n.withStopCause(n.replica.View(ctx, fn, options...))
}

// AwaitRevision waits until the state of this node has reached a revision, and returns the node's
// revision at that time. It fails once the node begins to stop. A program can use it to read the state again after each change:
//
//	for seen, err := n.AwaitRevision(ctx, 0); err == nil; seen, err = n.AwaitRevision(ctx, seen+1) {
func (n *Node) AwaitRevision(ctx context.Context, revision uint64) (uint64, error) {
	reached, err := n.replica.AwaitRevision(ctx, revision)
	return reached, n.withStopCause(err)
}

// ACL returns the users in the state of this node. It is for package auth.
func (n *Node) ACL() *acl.List { return n.replica.Users() }

// TransferLeadership transfers leadership to another node if this one leads, which spares the
// cluster an election timeout. It returns when another node leads, when ctx ends, or after 2 s. The
// node keeps serving.
func (n *Node) TransferLeadership(ctx context.Context) { n.replica.TransferLeadership(ctx) }

// Done is closed when the node has stopped: after Close, or after a background error.
func (n *Node) Done() <-chan struct{} { return n.done }

// Err returns the background error that stopped the node; nil if there was none.
func (n *Node) Err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.err
}

// fail stops the node after an error. It returns at once.
func (n *Node) fail(err error) {
	err = n.config.explain(err)
	if !n.setErr(err) {
		return
	}
	if errors.Is(err, ErrRestart) {
		n.config.Log.Warn(err.Error())
	} else {
		n.config.Log.Error("the node stops", "error", err)
	}
	n.cancel()
	if !errors.Is(err, ErrRemoved) { // which is no fault: the others answer its calls
		n.replica.Abort()
	}
	go func() {
		<-n.opened // the disk may fail while the node is being opened
		n.shutdown(context.Background())
	}()
}

// setErr keeps the first error. It returns false for all others.
func (n *Node) setErr(err error) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err != nil {
		return false
	}
	n.err = err
	return true
}

// Close transfers leadership, answers the calls in flight, refuses new calls, and closes the node. Once
// ctx ends, it stops waiting for the transfer and for the calls. So after a signal has ended a context, pass
// context.WithoutCancel of it. Close returns the same error as Err, and later calls fail with quorate.ErrClosed.
func (n *Node) Close(ctx context.Context) error {
	n.cancel()
	n.shutdown(ctx)
	<-n.done
	return n.Err()
}

// shutdown closes everything, unless another goroutine does.
func (n *Node) shutdown(ctx context.Context) {
	if !n.closing.CompareAndSwap(false, true) {
		return
	}
	defer close(n.done)
	defer n.config.logQueue.Flush(context.WithoutCancel(ctx))
	n.background.Wait()
	n.replica.Stop(ctx)
	if err := n.peers.Port.Close(); err != nil {
		n.config.Log.Debug("close peer port", "error", err)
	}
	if err := errors.Join(n.replica.Close(), n.dir.Close()); err != nil {
		n.setErr(n.config.explain(err))
	}
}
