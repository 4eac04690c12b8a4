package raftgroup

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/watermark"
	"github.com/quorate/quorate/internal/replication/raftgroup/snapshots"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage/wal"
)

// Entries that only a state received from another node reflects may be overwritten in the log,
// others may not. A state that is newer than both log and snapshot does not belong to this log.
func TestOverwriteGuard_Recover(t *testing.T) {
	for _, tt := range []struct {
		name            string
		state, snapshot uint64
		from, last      uint64 // the log
		received        bool   // the state was received with the snapshot
		confirmed       uint64 // Config.KnownCommit
		want            uint64
		refused         bool
	}{
		{name: "nothing", want: 0},
		{name: "no snapshot", state: 10, from: 1, last: 12, want: 10},
		{name: "entries after the snapshot", state: 10, snapshot: 8, from: 7, last: 12, want: 10},
		{name: "no entry after the snapshot", state: 8, snapshot: 8, want: 8},
		{name: "a state from another node", state: 10, snapshot: 8, received: true, from: 7, last: 12, want: 8},
		{name: "a state that was not flushed", state: 3, from: 1, last: 12, confirmed: 9, want: 9},
		{name: "an older log", state: 10, from: 1, last: 9, refused: true},
		{name: "an older log after a snapshot", state: 10, snapshot: 8, from: 7, last: 9, refused: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			fs := vfs.NewMem()
			flushed := tt.snapshot
			if tt.received {
				flushed = tt.state
			}
			store, machine := stateWithSnapshot(t, fs, tt.state, tt.snapshot, flushed)
			log := mustWAL(t, fs)
			for i := tt.from; i <= tt.last && i > 0; i++ {
				mustSucceed(t, log.Append([]wal.Entry{{Index: i, Term: 1}}))
			}
			config := &Config{Snapshots: store, Machine: machine, WAL: log, KnownCommit: tt.confirmed}
			guard := &overwriteGuard{config: config, applied: new(watermark.Mark)}
			err := guard.recover()
			if tt.refused != (err != nil) || tt.refused && !strings.Contains(err.Error(), "the log is older than the state") {
				t.Errorf("recover = %v", err)
			}
			if got := guard.reflected(); err == nil && got != tt.want {
				t.Errorf("the state reflects the log up to %d, want %d", got, tt.want)
			}
		})
	}
}

// stateWithSnapshot returns a state at an index. Its snapshot has another index, and was taken when the state was at flushed.
func stateWithSnapshot(t *testing.T, fs vfs.FS, state, snapshot, flushed uint64) (*snapshots.Store, *statemachine.Machine) {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	mustSucceed(t, fs.MkdirAll("data", 0o755))
	store, err := snapshots.Open(snapshots.Options{FS: fs, Dir: "data", Group: 1, Log: log, Failed: func(err error) { t.Error(err) }})
	mustSucceed(t, err)
	machine := statemachine.New(statemachine.Config{Store: store.State(), Log: log})
	store.Attach(machine)
	t.Cleanup(func() { mustSucceed(t, machine.Close()) })
	for index := uint64(1); index <= state; index++ {
		_, err := machine.Merge([]statemachine.Entry{{Index: index, Term: 1, Data: statemachine.NoOpAfterGap(1, 0)}})
		mustSucceed(t, err)
		if index == flushed {
			sink, err := store.Create(raft.SnapshotVersionMax, snapshot, 1, raft.Configuration{}, 1, nil)
			mustSucceed(t, err)
			mustSucceed(t, store.Begin().Persist(sink), sink.Close())
		}
	}
	return store, machine
}
