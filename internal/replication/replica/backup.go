package replica

import (
	"context"
	"io"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/schema"
)

// Snapshot returns the state as a stream, which reflects everything that was acknowledged before. The
// stream does not keep the replica from closing; it then ends with an error.
func (r *Replica) Snapshot(ctx context.Context) (*storage.Snapshot, error) {
	if !r.calls.add() {
		return nil, closed()
	}
	defer r.calls.remove()
	if err := r.Damage(); err != nil {
		return nil, quorate.Errorf(quorate.CodeUnavailable, "this node makes no backup, because its state is damaged or suspect: %v", err)
	}
	if err := r.awaitFresh(ctx, 0); err != nil {
		return nil, err
	}
	view, err := r.machine.FlushedView()
	if err != nil {
		return nil, err
	}
	return view.Snapshot(r.config.Group)
}

// LogBytes returns the size of the log entries after an index that this node has.
func (r *Replica) LogBytes(after uint64) int64 { return r.wal.BytesAfter(after) }

// Load fills the state of this replica, which must be empty, and returns it as a snapshot for Restore. next is
// called with one transaction after the other, all after a revision and in a term, until it returns false or an error.
func (r *Replica) Load(revision, term uint64, next func(tx *quorate.Tx) (more bool, err error)) (*storage.Snapshot, error) {
	r.machine.DropTriggers()
	began := logtime.Offset(time.Now().UnixNano()) // log time begins now
	merge := func(index uint64, data []byte) error {
		_, err := r.machine.Merge([]statemachine.Entry{{Index: index, Term: term, Data: data}})
		return err
	}
	err := merge(1, statemachine.NoOpAfterGap(term, revision))
	more := true
	load := bridge.Function(r.config.Service, func(tx *quorate.Tx) (err error) {
		more, err = next(tx)
		if !more {
			state, _ := bridge.StateOf(tx)
			schema.RecordImported(state, r.machine.Release())
		}
		return err
	})
	for index := uint64(2); err == nil && more; index++ {
		var executed *statemachine.Execution
		executed, err = r.machine.Execute(logtime.Stamp{Time: logtime.Time(index), Term: term, Offset: began}, []quorate.Call{load})
		if err == nil {
			err = executed.Replies[0].Err
		}
		if err == nil {
			err = merge(index, executed.Entry)
		}
	}
	if err != nil {
		return nil, err
	}
	view, err := r.machine.FlushedView()
	if err != nil {
		return nil, err
	}
	return view.Snapshot(r.config.Group)
}

// readMax bounds ReadRestored. It takes hours to write terabytes.
const readMax = 24 * time.Hour

// ReadRestored calls fn with the state after Restore, as it was at its newest entry.
func (r *Replica) ReadRestored(fn func(*quorate.View) error) error {
	return r.machine.RunView(r.machine.Meta().Clock.Time, statemachine.Actor{}, readMax, fn)
}

// Restore makes the state in a snapshot of another cluster that of this node, and returns its description.
// Archived log entries may follow the snapshot. BeginHistory must follow before Start.
func (r *Replica) Restore(self transport.NodeID, snapshot io.Reader) (storage.Meta, error) {
	state, err := r.snapshots.Restore(r.machine, self, snapshot)
	if err != nil {
		return state, err
	}
	// As after an outage since the newest stamp: the wall clock says how long that took.
	note := state.Clock.Note()
	r.clock.NoteWritten(note)
	return state, r.clock.save(note)
}

// BeginHistory makes this node the only member of a new group, which has all that the node has, under numbers from
// the wall clock. It is called before Start. See raftgroup.SnapshotStore.BeginHistory.
func (r *Replica) BeginHistory(self transport.NodeID, unseen bool, now time.Time) (snapshots.Numbers, error) {
	return r.snapshots.BeginHistory(r.wal, r.machine, self, unseen, now)
}

// HasBegun is raftgroup.SnapshotStore.HasBegun.
func (r *Replica) HasBegun(since uint64) (bool, error) {
	return r.snapshots.HasBegun(r.wal, r.machine.Meta(), since)
}
