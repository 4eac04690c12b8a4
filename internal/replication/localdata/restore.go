package localdata

import (
	"context"
	"io"
	"log/slog"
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

// Load fills the state of this node, which must be empty, and returns it as a snapshot for Restore. It runs the transactions
// that next returns, all after a revision and in a term, until one fails or more is false. next itself has no time limit.
func (d *Data) Load(revision, term uint64, next func() (store func(*quorate.Tx) error, more bool)) (*storage.Snapshot, error) {
	began := logtime.Offset(time.Now().UnixNano()) // log time begins now
	merge := func(index uint64, data []byte) error {
		_, err := d.Machine.Merge([]statemachine.Entry{{Index: index, Term: term, Data: data}})
		return err
	}
	err := merge(1, statemachine.NoOpAfterGap(term, revision))
	if err == nil {
		err = merge(2, d.Machine.NoOp(term)) // raises the state to the level that this release writes
	}
	for at, more := logtime.Time(2), true; err == nil && more; at++ {
		var store func(*quorate.Tx) error
		store, more = next()
		load := bridge.Function(d.config.Service, func(tx *quorate.Tx) error {
			err := store(tx)
			if !more {
				state, _ := bridge.StateOf(tx)
				schema.RecordImported(state, d.Machine.Release())
			}
			return err
		})
		err = d.Machine.ApplyAlone(logtime.Stamp{Time: at, Term: term, Offset: began}, load)
	}
	if err != nil {
		return nil, err
	}
	view, err := d.Machine.FlushedView()
	if err != nil {
		return nil, err
	}
	return view.Snapshot(d.config.Group)
}

// readMax bounds ReadRestored. It takes hours to write terabytes.
const readMax = 24 * time.Hour

// ReadRestored calls fn with the state after Restore, as it was at its newest entry.
func (d *Data) ReadRestored(fn func(*quorate.View) error) error {
	return d.Machine.RunView(context.Background(), d.Machine.Meta().Clock.Time, statemachine.Actor{}, readMax, fn)
}

// Restore makes the state in a snapshot of another cluster that of this node, and returns its description.
// Archived log entries may follow the snapshot. BeginHistory must follow before raft starts.
func (d *Data) Restore(self transport.NodeID, snapshot io.Reader, warn *slog.Logger) (storage.Meta, error) {
	state, err := d.Snapshots.Restore(d.Machine, self, snapshot, warn)
	if err != nil {
		return state, err
	}
	d.noteLastWrite(state.Clock)
	return state, d.Clock.ResumeFrom(state.Clock)
}

// BeginHistory makes this node the only member of a new group, which has all that the node has, under numbers from
// the wall clock. It is called before raft starts. See snapshots.Store.BeginHistory.
func (d *Data) BeginHistory(voters []transport.NodeID, unseen bool, now time.Time) (snapshots.Numbers, error) {
	return d.Snapshots.BeginHistory(d.WAL, d.Machine, voters, unseen, now)
}

// HasBegun is snapshots.Store.HasBegun.
func (d *Data) HasBegun(since uint64) (bool, error) {
	return d.Snapshots.HasBegun(d.WAL, d.Machine.Meta(), since)
}

// Service returns the service whose rows the state has.
func (d *Data) Service() *quorate.Service { return d.config.Service }
