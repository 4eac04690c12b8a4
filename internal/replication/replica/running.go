package replica

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/replication/clocksync"
	"github.com/quorate/quorate/internal/replication/diskspace"
	"github.com/quorate/quorate/internal/replication/integrity"
	"github.com/quorate/quorate/internal/replication/leaderjob"
	"github.com/quorate/quorate/internal/replication/membership"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/feed"
	"github.com/quorate/quorate/internal/sys/platform"
)

// running is the parts of a replica that exist once the node is in a cluster. Its fields never change.
type running struct {
	*router
	feed    *feed.Feed
	jobs    *leaderjob.Set
	members *membership.Manager
}

// running returns those parts. Until Start it returns an error that says what the node waits for.
func (r *Replica) running() (*running, error) {
	if run := r.started.Load(); run != nil {
		return run, nil
	}
	return nil, quorate.Errorf(quorate.CodeUnavailable, "%s", r.config.Waiting())
}

// Start takes part in the group, whose members are known now.
func (r *Replica) Start(members Members) error {
	c, d := &r.config, r.data
	d.Machine.RecordShapes()
	if service := bridge.Service(r.service); len(service.Info().Indexes) > 0 {
		d.Machine.RequireTrust(platform.ProgramHash(service.ProgramVersion()))
	}
	if first := members.InitialVoters; first.Count > 0 && first.Cluster == members.Cluster {
		d.Machine.BeginVoters(first)
	}
	clocks := clocksync.Syncer{Clock: d.Clock, Port: r.port, Locate: members.Locate}
	disk := diskspace.New(diskspace.Config{
		Self: transport.Member{ID: members.Self, Addr: members.Locate(members.Self)}, Port: r.port, Machine: d.Machine, WAL: d.WAL, Log: c.Data.Log,
		Dir: c.Data.Dir, Platform: d.Platform, DeleteOldData: c.DeleteOldData,
		ElectionTimeout: c.ElectionTimeout, LogRetention: c.LogRetention, LogBytesMax: c.LogBytesMax,
	})
	hold := &waiterHold{clock: d.Clock, timeout: c.ElectionTimeout}
	group, err := raftgroup.Start(r.groupConfig(members, clocks, disk, hold))
	if err != nil {
		return err
	}
	disk.Attach(group)
	members.leaderRefusal = group.LeaderRefusal
	run := r.assemble(members, r.newRouter(members, group, disk, hold))
	r.started.Store(run)

	r.integrity.Start(integrity.Parts{
		Self: members.Self, Port: r.port, Group: group, Machine: d.Machine, Snapshots: d.Snapshots, WAL: d.WAL,
		ElectionTimeout: c.ElectionTimeout, Name: members.Name, Stop: c.Data.Failed,
	})
	r.background.Go(func() {
		if err := r.shapeGuard.Run(r.closing, r.Ready, run.reader.refresh); err != nil {
			c.Data.Failed(err)
		}
	})
	r.background.Go(func() { run.jobs.Run(r.closing) })
	r.background.Go(func() { clocks.Run(r.closing, group) })
	r.background.Go(func() { d.Clock.KeepNote(r.closing) })
	r.background.Go(func() { run.members.Run(r.closing) })
	r.background.Go(func() { disk.Run(r.closing) })
	r.background.Go(func() { run.reader.keepConfirmed(r.closing) })
	return nil
}

func (r *Replica) groupConfig(members Members, clocks clocksync.Syncer, disk *diskspace.Monitor, hold *waiterHold) raftgroup.Config {
	c, d := &r.config, r.data
	return raftgroup.Config{
		Self: members.Self, InitialMembers: members.Initial, Locate: members.Locate,
		SetStoredIndex: members.SetStoredIndex, KnownCommit: members.KnownCommit, Removed: members.Removed,
		NeverVote: members.NeverVotes(members.Self), NeverVotes: members.NeverVotes,
		RPC: r.rpc, WAL: d.WAL, Snapshots: d.Snapshots, Machine: d.Machine, Log: c.Data.Log, Failed: c.Data.Failed, Counters: r.counters.Counters,
		PrepareTerm: func(ctx context.Context, term uint64, others []transport.Member) error {
			err := clocks.OpenTerm(ctx, term, d.Machine.Meta().Clock, others)
			hold.begin(len(others))
			return err
		},
		Appended:        d.Clock.Appended,
		ElectionTimeout: c.ElectionTimeout, Priority: c.LeaderPriority, Stall: &d.Stall, SpaceGate: &disk.Gate,
		SnapshotEntries: c.SnapshotEntries, TrailingEntries: c.TrailingEntries, LogBytes: d.Platform.LogBytes, LogRetention: c.LogRetention,
		RetainedBytesMax: disk.RetainedBytesMax, HeldBytesMax: disk.HeldBytesMax, LogBytesThatFit: disk.LogBytesThatFit,
	}
}

// newRouter builds the paths of writes and reads.
func (r *Replica) newRouter(members Members, group *raftgroup.Group, disk *diskspace.Monitor, hold *waiterHold) *router {
	d, slow := r.data, &slowLog{log: r.config.Data.Log}
	transfers := &transferReasons{group: group, machine: d.Machine}
	paths := &router{
		service: r.service, policy: &r.policy, port: r.port, group: group, peers: members, transfers: transfers, scripts: scriptCacheOf(r.service),
		counters: r.counters, shapes: r.shapes, calls: r.calls, closing: r.closing, hold: hold, electionTimeout: r.config.ElectionTimeout,
		reader: &reader{group: group, machine: d.Machine, wal: d.WAL, clock: d.Clock, port: r.port, noLeader: members.noLeader, slow: slow, closing: r.closing.Done(), stopping: r.stopping.Done()},
		proposer: &proposer{
			group: group, machine: d.Machine, clock: d.Clock, space: disk, transfers: transfers, retries: r.retries, slow: slow,
			entryCalls: &r.counters.EntryCalls, platform: d.Platform,
		},
	}
	paths.tags.Store(rand.Uint64())
	paths.reader.start(&r.counters.ReadRounds)
	paths.proposer.start()
	return paths
}

// assemble builds the parts that use those paths.
func (r *Replica) assemble(members Members, paths *router) *running {
	d, p, log := r.data, paths.proposer, r.config.Data.Log
	return &running{
		router: paths,
		feed:   r.newFeed(paths.group, paths.reader),
		jobs: leaderjob.NewSet(&leaderjob.Leader{
			Self: members.Self, Service: r.service, Group: paths.group, Machine: d.Machine, Batch: p.batch, Clock: d.Clock.Clock, Port: r.port, Log: log,
			Scratch: d.Scratch(), Calls: p.served.Load, CommitTime: func() time.Duration { return time.Duration(p.commitTime.Load()) },
			DiskWait: d.Stall.Worst, Serves: r.serves, ReportShapes: r.shapeGuard.ReportShapes,
		}),
		members: membership.New(paths.group, membership.Config{
			Self: members.Self, Cluster: members.Cluster, Machine: d.Machine, Log: log, ElectionTimeout: r.config.ElectionTimeout, ReplaceAfter: members.ReplaceAfter,
			StoredIndex: members.StoredIndex, Successors: members.Successors, Name: members.Name, NotReady: members.NotReady,
			NeverVotes: members.NeverVotes, HasProfile: members.HasProfile, Position: members.Position, IsRecoveryOf: members.IsRecoveryOf,
			HasSpace: p.space.HasSpace, ProposeEntry: p.batch.ProposeTime,
		}),
	}
}

// close stops the parts. Calls that are still in flight are answered as raft closes.
func (r *running) close() {
	r.feed.Close()
	r.reader.close()
	r.group.Close()
	r.proposer.batch.Close()
}
