// Package replica executes calls, queries and transactions of one raft group, on this node or
// through the leader.
//
// The rules it keeps: a call is checked before it is executed. It is forwarded at most
// once. An attempt is repeated only if the call was surely not applied, or if repeating it cannot
// apply it twice, as for a query or a call with an id.
//
// Package node opens a replica, tells it the members, and closes it. Everything that belongs to a
// raft group and not to the process is here, so that a node can take part in several:
//
//	execute.go         calls of this node, with retries
//	router.go          one attempt: execute it here, or forward.go it to the leader
//	forward_shapes.go  the shapes of forwarded calls
//	lost.go            replies to forwarded calls that were lost with the leader
//	read.go, stale.go  linearizable and stale reads
//	propose.go         commands on the leader, and their entry in the log
//	update.go, view.go functions as transactions, and on a snapshot
//	wait*.go           calls that wait while their operations are blocked
//	watch.go           steps of watches
//	leadership.go      functions that run while this node leads, and their fence
//	backup.go          copies of the state
//	archive.go         the committed log, from this node or from other members
//	jobs.go            background jobs of the leader, which package leaderjob runs
//	triggers.go        entries for waiters and triggers, and the pacing of triggers
//	collector.go       search for garbage that no entry has noted
//	expiry_timer.go    deletion of expired keys
//	indexes.go         filling and deletion of indexes
//	shapes.go          refusal of a release that would misread the data
//	migrations.go      beginning and steps of migrations
//	rehearsal.go       rehearsal of the waiting migrations
//	members.go         members of the group
//	membership.go      learners, voters and standbys, as the leader decides
//	level.go           raising the level of the cluster
//	transfer.go        leadership transfer
//	logtime.go         log time, agreed on with the other members
//	space*.go          free space on the disks of all members
//	damage.go          what package integrity hears of damage, and opening a damaged log
//	stats.go, slow.go  counts of calls, and the log of slow ones
//
// Goroutines: those of packages leaderjob and integrity; one each for shapes, rehearsals, log time, its note, the members, free space, and the age of the
// state; one while space is reclaimed; one for each call that another node sends; one for each Update
// while this node leads; one for a leadership transfer, and one while a session is closed.
package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/deadline"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/internal/replication/leaderjob"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/stall"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/sys/platform"
)

// Config configures a replica. All fields are required.
type Config struct {
	// Group is the id of the raft group. It is part of every format.
	Group   uint64
	Service *quorate.Service
	// Dir holds the log, in LogDir, and the state.
	Dir      string
	Platform platform.Platform
	Log      *slog.Logger
	// Failed is called when the replica has to stop. It returns at once.
	Failed func(error)
	// Waiting says why Start has not been called yet. It may be nil if the replica gets no calls.
	Waiting func() string
	// Cluster returns the id of the cluster. It may be nil if the replica gets no calls.
	Cluster func() string

	// The fields of node.Config with the same names.
	ElectionTimeout time.Duration
	LeaderPriority  int
	SnapshotEntries uint64
	TrailingEntries uint64
	LogRetention    time.Duration
	LogBytesMax     int64
	CallTimeout     time.Duration

	// TimeNote is the note of log time that SaveTimeNote saved last, before a restart.
	TimeNote     logtime.Note
	SaveTimeNote func(logtime.Note) error
	// LevelRecord records the level of the cluster outside the state.
	LevelRecord statemachine.LevelRecord
	// DeleteOldData deletes the data that is kept only while there is space, and reports whether there was any. Its
	// error names what is left. May be nil.
	DeleteOldData func() (bool, error)
	// Integrity is nil for a replica that is never started. Damage is then an error.
	Integrity *integrity.Config
	// HasOthers is true if the directory knows other members, from which a state that cannot be opened can be refilled.
	HasOthers bool
}

// LogDir is the directory of the log in Config.Dir.
const LogDir = "wal"

// Replica is this node's part in one raft group.
type Replica struct {
	config   Config
	policy   retry.Policy
	counters counters
	shapes   *forwardedShapes
	// closing is done when the replica begins to close.
	closing context.Context
	calls   inflight
	// retries is done when calls in flight are not retried any longer, and do not wait for an outcome.
	retries     context.Context
	stopRetries context.CancelFunc
	aborted     atomic.Bool
	background  sync.WaitGroup

	stall     stall.Watchdog
	wal       *wal.Log
	snapshots *snapshots.Store
	machine   *statemachine.Machine
	clock     *clock
	integrity *integrity.Monitor // nil without Config.Integrity
	port      *transport.Transport
	rpc       *raftgroup.RPC
	// router is nil until Start.
	router atomic.Pointer[router]

	// Calls that wait have sessions of their own: a session keeps all its replies while one call is unanswered.
	sessions, waitSessions session.Tracker
	// forwardedWaits has a context.CancelFunc for each forwardedWait on this node.
	forwardedWaits sync.Map
	// waitersFrom is the log time before which no waiter runs in the newest term of this node.
	waitersFrom atomic.Int64
	// backlogs belongs to the execution of entries.
	backlogs leaderjob.Backlogs

	deadlines deadline.Shared // of calls without a deadline
	// transactionBytes is the size of the transactions of other nodes that wait here.
	transactionBytes atomic.Int64
	rates            admission.Rates
	lookups          lookups
	// termWithoutTasks is a term in whose entries UnreadyIndexes has found no work on indexes.
	termWithoutTasks atomic.Uint64
	// rehearsed is set once Ready no longer waits for the first rehearsal.
	rehearsed atomic.Bool
	// shapeWarnings has the texts that ReportShapes has logged.
	shapeWarnings sync.Map
}

// New returns a replica that is not open yet. It begins to close when ctx ends.
func New(ctx context.Context, config Config) *Replica {
	r := &Replica{config: config, closing: ctx, counters: newCounters(config.Service), shapes: newForwardedShapes(config.Service)}
	r.sessions.Prefix = session.NodePrefix
	r.waitSessions.Prefix = session.NodePrefix
	r.lookups.turn = make(chan struct{}, 1)
	r.policy.Writes = func(call *quorate.Call) bool { return writes(config.Service, call) }
	r.calls.forced, r.calls.force = context.WithCancel(context.Background())
	r.retries, r.stopRetries = context.WithCancel(r.calls.forced)
	if config.Integrity != nil {
		r.integrity = integrity.New(ctx, *config.Integrity, config.Platform.Now, config.Log)
	}
	return r
}

// Open opens the log and the state. After an error the replica must be closed.
func (r *Replica) Open() (err error) {
	r.config.Platform = r.config.Platform.FitDisk(r.config.Dir)
	c := r.config
	disk := r.stall.Watch(c.Platform.FS)
	r.wal, err = r.openLog(wal.Options{
		FS: disk, Dir: disk.PathJoin(c.Dir, LogDir), Group: c.Group, SegmentBytes: c.Platform.SegmentBytes, Log: c.Log,
		Syncs: &r.counters.Syncs, OnDamage: r.noteLogDamage,
	})
	if err != nil {
		return fmt.Errorf("open log: %w", err)
	}
	r.snapshots, err = snapshots.Open(snapshots.Options{
		FS: disk, Dir: c.Dir, Group: c.Group, Log: c.Log, Failed: r.stateFailed, MemtableBytes: c.Platform.MemtableBytes,
		AcceptDamaged: c.HasOthers, AsideFolder: r.asideFolder,
	})
	if err != nil {
		return err
	}
	term := func() uint64 { return r.wal.Vote().Term }
	r.clock = newClock(logtime.NewClock(c.Platform.SinceBoot, c.Platform.Now, c.TimeNote), c.SaveTimeNote, term, c.Log)
	r.machine = statemachine.New(statemachine.Config{
		Service: c.Service, Store: r.snapshots.State(), Limits: statemachine.DefaultLimits, Log: c.Log,
		Timeout: c.CallTimeout, OnMerge: r.merged, LevelRecord: c.LevelRecord, Triggers: true, OnTrigger: r.triggerRan, Cluster: c.Cluster,
		Tolerate: r.tolerate,
	})
	if r.integrity != nil {
		r.integrity.Restore(r.machine.Store(), r.snapshots.Generation())
	}
	return r.machine.RecordLevel(r.machine.Meta())
}

// merged is called with each entry that is about to change the state.
func (r *Replica) merged(before, after storage.Meta) {
	if after.Clock.Time > before.Clock.Time {
		r.clock.Merged(before.Clock.Time, after.Clock, after.Index)
	}
	if merged := r.config.Platform.Merged; merged != nil {
		merged(after.Revision, after.Clock.Time.Date(0)) // corrections of the time of day would move leases
	}
}

// Serve lets other nodes reach the replica through a port that has not started yet.
func (r *Replica) Serve(port *transport.Transport) {
	r.port, r.clock.port = port, port
	r.rpc = raftgroup.NewRPC(port)
	r.integrity.Serve(port)
	port.Handle(transport.Calls, transport.MethodExecute, r.serveExecute)
	port.Handle(transport.Calls, transport.MethodExecuteShaped, r.serveExecuteShaped)
	port.Handle(transport.Calls, transport.MethodUpdate, r.serveUpdate)
	port.Handle(transport.Calls, transport.MethodWait, r.serveWait)
	port.Handle(transport.Calls, transport.MethodWithdraw, r.serveWithdraw)
	port.Handle(transport.Calls, transport.MethodUpdateOnce, r.serveUpdateOnce)
	port.Handle(transport.Calls, transport.MethodSettle, r.serveSettle)
	port.Handle(transport.Control, transport.MethodReadIndex, r.serveReadIndex)
	port.Handle(transport.Control, transport.MethodReadIndexInTerm, r.serveReadIndexInTerm)
	port.Handle(transport.Control, transport.MethodTime, r.clock.serve)
	port.Handle(transport.Control, transport.MethodHeadroom, r.serveHeadroom)
	port.Handle(transport.Control, transport.MethodSpace, r.serveSpace)
	port.Handle(transport.Probe, transport.MethodRecord, r.serveRecord)
	port.Handle(transport.Calls, transport.MethodCanRun, r.serveCanRun)
	port.Handle(transport.Calls, transport.MethodLog, r.serveLog)
}

// Start takes part in the group, whose members are known now.
func (r *Replica) Start(members Members) error {
	r.clock.locate = members.Locate
	r.machine.RecordShapes()
	space := newSpace(&r.config, r.machine, r.port, transport.Member{ID: members.Self, Addr: members.Locate(members.Self)})
	c := raftgroup.Config{
		Self: members.Self, InitialMembers: members.Initial, Locate: members.Locate, SetStoredIndex: members.SetStoredIndex, KnownCommit: members.KnownCommit, Removed: members.Removed,
		RPC: r.rpc, WAL: r.wal, Snapshots: r.snapshots, Machine: r.machine, Log: r.config.Log, Failed: r.config.Failed, Counters: r.counters.Counters,
		PrepareTerm: func(ctx context.Context, term uint64, others []transport.Member) error {
			err := r.clock.open(ctx, term, r.machine.Meta().Clock, others)
			r.holdWaiters(len(others))
			return err
		},
		Appended:        r.clock.Appended,
		ElectionTimeout: r.config.ElectionTimeout, Priority: r.config.LeaderPriority, Stall: &r.stall, SpaceGate: &space.room,
		SnapshotEntries: r.config.SnapshotEntries, TrailingEntries: r.config.TrailingEntries, LogBytes: r.config.Platform.LogBytes,
		LogRetention: r.config.LogRetention, RetainedBytesMax: r.retainedBytesMax, HeldBytesMax: r.heldBytesMax,
		LogBytesThatFit: func() int64 { return r.logBytesThatFit(space) },
	}
	group, err := raftgroup.Start(c)
	if err != nil {
		return err
	}
	transfers := &transferReasons{group: group, machine: r.machine}
	space.group = group
	slow := &slowLog{log: r.config.Log}
	router := &router{
		service: r.config.Service, policy: &r.policy, port: r.port, group: group, transfers: transfers, counters: r.counters,
		shapes:   r.shapes,
		members:  newMembership(group, members, r.config.ElectionTimeout, r.config.Log),
		reader:   newReader(group, r.machine, r.clock, r.port),
		proposer: newProposer(group, r.machine, r.clock, space, transfers, r.retries, slow),
		feed:     r.newFeed(group),
	}
	router.members.hasRoom = space.hasRoom
	router.tags.Store(rand.Uint64())
	router.reader.noLeader, router.reader.slow, router.reader.closing = router.noLeader, slow, r.closing.Done()
	router.reader.leader.Rounds, router.reader.follower.Rounds = &r.counters.ReadRounds, &r.counters.ReadRounds
	router.proposer.entryCalls, router.proposer.platform = &r.counters.EntryCalls, r.config.Platform
	router.jobs = r.newJobRunner(router.proposer)
	r.router.Store(router)
	r.integrity.Start(integrity.Parts{
		Self: members.Self, Port: r.port, Group: group, Machine: r.machine, Snapshots: r.snapshots, WAL: r.wal,
		ElectionTimeout: r.config.ElectionTimeout, Name: members.Name, Stop: r.config.Failed,
	})
	r.background.Go(func() { r.guardShapes(r.closing, router.reader) })
	r.background.Go(func() {
		r.runJobs(router, migrator{router.proposer, r.config.Service, r.port, members.Self, r.config.Log, r.startRehearser(router.jobs), r.ReportShapes}.jobs)
	})
	r.background.Go(func() { r.clock.synchronize(r.closing, group) })
	r.background.Go(func() { r.clock.keepNote(r.closing) })
	r.background.Go(func() { router.members.run(r.closing) })
	r.background.Go(func() { space.run(r.closing) })
	r.background.Go(func() { router.reader.keepConfirmed(r.closing) })
	return nil
}

// Status is how a replica sees itself and its group.
type Status struct {
	// Started is false until the node is in a cluster. Then Status is empty.
	Started bool
	raftgroup.Status
	// State describes the state of this node.
	State storage.Meta
}

// Status returns how the replica sees itself and its group.
func (r *Replica) Status() Status {
	s := Status{State: r.machine.Meta()}
	if router := r.router.Load(); router != nil {
		s.Started, s.Status = true, router.group.Status()
	}
	return s
}

// Ready returns nil if this node can serve: a call through it would succeed. Otherwise the error says what is
// missing. It is the one definition that probes, status and the servers follow, and it does not block.
func (r *Replica) Ready() error {
	if err := r.serves(); err != nil {
		return err
	}
	return r.rehearsalReady()
}

// serves is Ready without the wait for a rehearsal.
func (r *Replica) serves() error {
	router := r.router.Load()
	switch {
	case r.closing.Err() != nil:
		return errors.New("the node is closing")
	case router == nil:
		return r.forming()
	}
	err := router.group.Health()
	switch {
	case errors.Is(err, raftgroup.ErrNoLeader):
		return router.noLeader()
	case err != nil:
		return err
	}
	return r.shapesReady(router.group.IsLeader())
}

// LastIndex is the last log entry that this node has, in the log or in a snapshot.
func (r *Replica) LastIndex() uint64 {
	return max(r.wal.LastIndex(), r.snapshots.Index())
}

// LogEnd is the newest entry that this node has, in the log or in a snapshot.
func (r *Replica) LogEnd() raftgroup.LogEnd {
	if router := r.router.Load(); router != nil {
		return router.group.CurrentEnd(router.reader.age.confirmedAt())
	}
	return raftgroup.EndOf(r.wal, r.snapshots, r.machine.Meta())
}

// Missing is the path of a file or directory of the replica that is not in place any more;
// "" if there is none, or if the disk does not tell.
func (r *Replica) Missing() string {
	if path := r.wal.Missing(); path != "" {
		return path
	}
	return r.snapshots.Missing()
}

// ContentHash is a hash over every key and value of the state, and the index of the last entry
// that the state reflects.
func (r *Replica) ContentHash(ctx context.Context) (hash, index uint64, err error) {
	if !r.calls.add() {
		return 0, 0, closed()
	}
	defer r.calls.remove()
	view := r.machine.View()
	defer view.Release()
	hash, err = view.ContentHashContext(ctx)
	return hash, view.Meta().Index, err
}
