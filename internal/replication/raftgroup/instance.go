package raftgroup

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
)

// This file starts and stops one instance of hashicorp/raft, and gives it the stores and the transport of this package. A group
// usually has one instance for its whole life. It replaces the instance if a snapshot has deleted entries that raft still
// remembers (Group.reconcileLog).
//
// Invariants:
//
//   - raft starts on a log that agrees with the newest snapshot.
//   - An instance is published in Group.current, and receives RPCs, only once it is complete.
//   - Every caller that waits for a raft future gets an answer when the instance stops (instance.await).
//
// Start, then Group.supervise, then Close call startRaft and stopRaft, so no two calls overlap.

// instance is one raft instance. Its fields never change.
type instance struct {
	raft      *raft.Raft
	transport *raftTransport
	space     *spaceTransport // what raft calls: transport, with the handling of full disks
	observer  *raft.Observer
	stopped   chan struct{} // closed when raft has shut down
}

// startRaft starts a raft instance on the log and the newest snapshot.
func (g *Group) startRaft() error {
	index, term := g.config.Snapshots.Last()
	// A crash may have come between the installation of a snapshot and the deletion of a log that conflicts with it.
	if err := snapshots.MatchLog(g.config.WAL, index, term); err != nil {
		return err
	}
	g.Configurations.setCommitted(g.config.Snapshots.Configuration())
	t := newTransport(&g.config, g.stable, g.guard, g.Stall, &g.Configurations)
	space := &spaceTransport{raftTransport: t}
	r, err := g.newRaft(space)
	if err != nil {
		return errors.Join(fmt.Errorf("start raft: %w", err), t.Close())
	}
	g.guard.raft.Store(r)
	t.election.raft.Store(r)
	g.stable.election.Store(t.election)
	g.running.Store(true)
	state := raftState(r)
	t.raft.Store(&state)
	i := &instance{raft: r, transport: t, space: space, observer: newObserver(g.observed, t.election), stopped: make(chan struct{})}
	r.RegisterObserver(i.observer)
	g.current.Store(i)
	g.config.RPC.raft.Store(t)
	if isVoter(g.servers(), g.config.Self) && len(g.OtherVoters()) == 0 {
		t.start(t.campaign) // there is no other node to wait for
	} else if r.CurrentTerm() == 1 && slices.Index(g.config.InitialMembers, g.config.Self) == 0 {
		t.start(func() { t.electFirstLeader(g.OtherVoters()) })
	}
	g.notifyChanged()
	return nil
}

// newRaft creates a raft instance. raft panics if it cannot read its log (api.go: NewRaft).
func (g *Group) newRaft(t *spaceTransport) (r *raft.Raft, err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case error:
			err = p
		default:
			err = fmt.Errorf("%v", p)
		}
	}()
	logs := &logStore{
		log:      g.config.WAL,
		running:  &g.running,
		snapshot: g.config.Snapshots.Last,
		// A single voter gains nothing from an early return: its own sync is the commit.
		async:         func() bool { return g.IsLeader() && len(g.Voters()) > 0 },
		checkTruncate: g.guard.checkTruncate,
		limitTruncate: func(to uint64, logBytes int64) uint64 { return t.holds.Limit(g.limitToOld(to), logBytes) },
		appended:      g.config.Appended,
		stored:        t.wakePipelines,
		appending:     &g.Stall.Appending,
		hiddenIndex:   &t.hiddenIndex,
		isApplied:     g.isAppliedByRaft,
		fail:          g.fail,
	}
	return raft.NewRaft(raftConfig(&g.config), fsm{g}, logs, g.stable, g.config.Snapshots, t)
}

// raftBatchEntries is how many entries raft stores, applies or puts into an append at a time. It is far above what a
// batcher has in flight. raft allocates a slice of this length for each append and each commit, even of one entry.
const raftBatchEntries = 64

func raftConfig(config *Config) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(config.Self)
	c.HeartbeatTimeout = config.ElectionTimeout
	c.ElectionTimeout = config.ElectionTimeout
	// A leader that hears of no majority gives up when the others look for another leader, and not before: on a
	// busy machine answers are late.
	c.LeaderLeaseTimeout = config.ElectionTimeout
	c.CommitTimeout = min(c.CommitTimeout, config.ElectionTimeout/4)
	c.MaxAppendEntries = raftBatchEntries
	c.TrailingLogs = config.TrailingEntries
	c.SnapshotThreshold = 1 << 62 // never: snapshotLoop takes snapshots
	c.SnapshotInterval = time.Hour
	// The state is on disk and reflects the newest snapshot, which snapshots.Open has checked.
	c.NoSnapshotRestoreOnStart = true
	c.ShutdownOnRemove = false
	c.NoLegacyTelemetry = true
	c.Logger = raftLogger{hclog.NewNullLogger(), config.Log}
	return c
}

// newObserver sends to observed when raft's state or leader changes. A signal is dropped if the
// last one was not received yet: the receiver looks at raft itself. It tells the election of each
// request for a vote, before raft handles it.
func newObserver(observed chan struct{}, e *election) *raft.Observer {
	return raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		switch data := o.Data.(type) {
		case raft.RequestVoteRequest:
			e.request.Store(&data)
		case raft.LeaderObservation, raft.RaftState:
			select {
			case observed <- struct{}{}:
			default:
			}
		}
		return false
	})
}

// setTrailingEntries sets how many entries raft keeps in the log after a snapshot.
func (i *instance) setTrailingEntries(count uint64) error {
	i.transport.election.reloading.Lock()
	defer i.transport.election.reloading.Unlock()
	c := i.raft.ReloadableConfig()
	c.TrailingLogs = count
	return i.raft.ReloadConfig(c)
}

// stopRaft shuts an instance down. Calls in flight are answered by raft, or when stopped is closed.
func (g *Group) stopRaft(i *instance) {
	g.config.RPC.raft.CompareAndSwap(i.transport, nil)
	shutdown := i.raft.Shutdown()
	// The transport is closed first, because raft waits for its calls in flight.
	_ = i.transport.Close()
	_ = shutdown.Error()
	i.raft.DeregisterObserver(i.observer)
	close(i.stopped)
	if err := g.config.Snapshots.DiscardStaged(); err != nil {
		g.config.Log.Warn("cannot remove a snapshot received from another node", "error", err)
	}
}

// await returns the result of a raft future, or an error once the instance has stopped.
//
// raft does not answer the futures that are queued when it shuts down, so a caller would wait
// forever. Futures have a channel that ends them, ShutdownCh (future.go: deferError), but raft does
// not set it for entries, snapshots and leadership transfers (api.go: ApplyLog, Snapshot; raft.go:
// initiateLeadershipTransfer). The field is exported, its type is not.
func (i *instance) await(future raft.Future) error {
	if v := reflect.ValueOf(future); v.Kind() == reflect.Pointer {
		if field := v.Elem().FieldByName("ShutdownCh"); field.IsValid() && field.CanSet() {
			field.Set(reflect.ValueOf(i.stopped))
		}
	}
	return future.Error()
}
