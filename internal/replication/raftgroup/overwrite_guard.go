package raftgroup

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/watermark"
	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
)

// overwriteGuard stops the node before a leader overwrites entries that the state reflects.
//
// Such entries were committed, and the log of every later leader holds them (leader completeness,
// section 5.4 of the Raft paper). That is no longer true once a member has come back with an older
// copy of its disk and has forgotten entries and votes. raft does not notice: it would delete the
// entries (raft.go: appendEntries), and this node would go on with a state that no other node has.
// The node stops as soon as a leader confirms that it does not have the entry. It asks if the leader
//
//	overwrites the entry                             checkTruncate
//	names another term for its index                 checkTerm
//	has a log that ends before that index            checkLastIndex
//	answers a read from a state that ends before it  Group.FailLeaderBehind (stops at once)
//
// It does not believe an append alone, which may be damaged or sent again by mistake, and refuses it.
//
// One case is harmless: a leader whose log begins after all entries of this node sends its state,
// which is newer.
//
// Entries at the end of the log that were never committed may be overwritten, as always in Raft.
type overwriteGuard struct {
	config *Config
	stable *stableStore
	fail   func(error)
	// applied is Group.applied. recovered is the index up to which the state on disk reflected this
	// log at Start.
	applied   *watermark.Mark
	recovered uint64
	// raft is the newest raft instance, even while it stops.
	raft atomic.Pointer[raft.Raft]
	// asking is set while the leader is asked.
	asking atomic.Bool
}

// ErrLostWrites matches the error of a node that has committed writes which its leader lacks.
var ErrLostWrites = errors.New("the leader has lost committed writes")

// errOverwritten stops a node whose state reflects an entry that the leader does not have.
type errOverwritten struct{ index uint64 }

// Is reports whether target is ErrLostWrites.
func (errOverwritten) Is(target error) bool { return target == ErrLostWrites }

// Error says what to do.
func (e errOverwritten) Error() string {
	return fmt.Sprintf("the leader does not have entry %d, which the state of this node reflects: another member has lost committed writes, "+
		"most likely because it came back with an older copy of its disk; leave this node stopped and keep its data directory, which has them", e.index)
}

// recover finds the index up to which the state on disk reflects this log. It is called before raft
// starts.
func (o *overwriteGuard) recover() error {
	index, _ := o.config.Snapshots.Last()
	flushed := o.config.Snapshots.FlushedIndex()
	state := o.config.Machine.Meta().Index
	last := o.config.WAL.LastIndex()
	if err := o.config.Snapshots.CheckLogEnd(state, last); err != nil {
		return fmt.Errorf("%w; put back the newest copy of the whole data directory", err)
	}
	if state > flushed {
		index = max(index, state)
	}
	o.recovered = max(index, min(o.config.KnownCommit, last))
	return nil
}

// appliedIndex returns the index up to which the state has taken entries from this log.
func (o *overwriteGuard) appliedIndex() uint64 { return max(o.applied.Index(), o.recovered) }

// reflected returns the index up to which the state reflects this log, or soon will. A state that
// came from another node may reflect more; there, this log may still hold other entries, which the
// leader overwrites next.
func (o *overwriteGuard) reflected() uint64 {
	reflected := o.appliedIndex()
	if r := o.raft.Load(); r != nil {
		reflected = max(reflected, r.AppliedIndex()) // includes entries queued for the state machine
	}
	return reflected
}

// suspect asks a leader whether it has an entry that the state reflects, and stops the node if it does
// not. It returns an error for what has raised the suspicion.
func (o *overwriteGuard) suspect(leader raft.ServerID, index uint64) error {
	err := errOverwritten{index}
	if t := o.config.RPC.raft.Load(); t != nil && o.asking.CompareAndSwap(false, true) {
		started := t.start(func() {
			defer o.asking.Store(false)
			if o.leaderLacks(t, leader, index) {
				o.fail(err)
			}
		})
		if !started {
			o.asking.Store(false)
		}
	}
	return err
}

// leaderLacks reports whether a leader confirms that it does not have an entry.
func (o *overwriteGuard) leaderLacks(t *raftTransport, leader raft.ServerID, index uint64) bool {
	answer, err := t.callControl(leader, transport.MethodCompare, wire.Encode(8).U64(index).Body)
	if err != nil {
		return false
	}
	theirs, err := wire.DecodePosition(answer)
	if err != nil || !theirs.Leads || theirs.Term < o.stable.term.Load() {
		return false
	}
	own, known := o.termAt(index)
	return theirs.Last < index || (known && theirs.EntryTerm != 0 && theirs.EntryTerm != own)
}

// handleCompare answers leaderLacks.
func (t *raftTransport) handleCompare(in *incoming) error {
	d := wire.Decode(in.body)
	index := d.U64()
	if err := d.End(); err != nil {
		return err
	}
	p := wire.LogPosition{Term: t.stable.term.Load(), Last: t.lastIndex()}
	p.EntryTerm, _ = t.guard.termAt(index)
	state := t.raft.Load()
	p.Leads = state != nil && (*state).State() == raft.Leader
	in.reply(wire.EncodePosition(p), nil)
	return nil
}

// checkTruncate returns an error if the state reflects entries from an index on.
// It is called before raft deletes them because its leader has others.
func (o *overwriteGuard) checkTruncate(from uint64) error {
	if from > o.reflected() {
		return nil
	}
	_, leader := o.raft.Load().LeaderWithID()
	return o.suspect(leader, from)
}

// checkTerm returns an error if the state reflects an entry at index whose term is not the one that
// the leader of leaderTerm names.
func (o *overwriteGuard) checkTerm(leader raft.ServerID, leaderTerm, index, term uint64) error {
	if index == 0 || index > o.reflected() {
		return nil
	}
	own, known := o.termAt(index)
	// The current term is read last: a later leader may have overwritten an entry that this one
	// never committed.
	if known && own != term && o.stable.term.Load() <= leaderTerm {
		return o.suspect(leader, index)
	}
	return nil
}

// checkLastIndex returns an error if the log of the leader of leaderTerm ends before an entry that
// the state has taken from this log. All such entries came earlier from the same leader, in order,
// or from an earlier one.
func (o *overwriteGuard) checkLastIndex(leader raft.ServerID, leaderTerm, last uint64) error {
	if applied := o.appliedIndex(); last < applied && o.stable.term.Load() <= leaderTerm {
		return o.suspect(leader, last+1)
	}
	return nil
}

// termAt returns the term of an entry, if it is known from the log or the newest snapshot.
func (o *overwriteGuard) termAt(index uint64) (term uint64, known bool) {
	if snapshot, term := o.config.Snapshots.Last(); index == snapshot {
		return term, true
	}
	s, known := o.config.WAL.Summary(index)
	return s.Term, known
}

// FailLeaderBehind stops the node, because the state of a confirmed leader reflects the log only up
// to index, and the state of this node reflected more when the leader was asked.
func (g *Group) FailLeaderBehind(index uint64) error {
	err := errOverwritten{index + 1}
	g.fail(err)
	return err
}
