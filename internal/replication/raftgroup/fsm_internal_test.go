package raftgroup

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/chanmutex"
	"github.com/quorate/quorate/internal/storage/wal"
)

// This is rule 7 of InstallSnapshot in figure 13 of the Raft paper.
func TestReconcileLog(t *testing.T) {
	for _, c := range []struct {
		name        string
		first, last uint64 // of the log, all of term 2
		index, term uint64 // of the snapshot
		want        string
		restart     bool
		refused     bool
	}{
		{name: "no log", index: 20, term: 2, want: "0 to 0"},
		{name: "no snapshot", first: 1, last: 9, want: "1 to 9"},
		{name: "older than the snapshot", first: 1, last: 9, index: 20, term: 2, want: "0 to 0"},
		{name: "right after the snapshot", first: 21, last: 30, index: 20, term: 2, want: "21 to 30"},
		{name: "agrees at its end", first: 1, last: 20, index: 20, term: 2, want: "1 to 20"},
		{name: "agrees in the middle", first: 1, last: 30, index: 20, term: 2, want: "1 to 30"},
		{name: "conflicts at its end", first: 1, last: 20, index: 20, term: 3, want: "0 to 0", restart: true},
		{name: "conflicts in the middle", first: 1, last: 30, index: 20, term: 3, want: "0 to 0", restart: true},
		{name: "leaves a gap", first: 25, last: 30, index: 20, term: 2, want: "25 to 30", refused: true},
		{name: "begins late without a snapshot", first: 2, last: 5, want: "2 to 5", refused: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := logOf(t, c.first, c.last, 2)
			g := &Group{config: Config{WAL: l.log}, restart: make(chan struct{}, 1)}
			if err := g.reconcileLog(c.index, c.term); (err != nil) != c.refused {
				t.Errorf("reconcileLog: %v", err)
			}
			if l.span() != c.want || len(g.restart) == 1 != c.restart {
				t.Errorf("the log is %s, and a restart was requested: %v", l.span(), len(g.restart) == 1)
			}
		})
	}
}

// An entry that cannot be read is not a conflict.
func TestReconcileLog_FailedRead(t *testing.T) {
	var broken atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if broken.Load() && op.Kind == errorfs.OpFileReadAt {
			return errorfs.ErrInjected
		}
		return nil
	}))
	l, err := wal.Open(wal.Options{FS: fs, Dir: "wal", Group: 1, SegmentBytes: 4 << 10, CacheBytes: 1})
	mustSucceed(t, err)
	mustSucceed(t, l.Append([]wal.Entry{{Index: 1, Term: 1}, {Index: 2, Term: 1}}))
	broken.Store(true)
	g := &Group{config: Config{WAL: l}, restart: make(chan struct{}, 1)}
	if err := g.reconcileLog(1, 1); err != nil || l.LastIndex() != 2 {
		t.Errorf("reconcileLog: %v, and the log ends at %d", err, l.LastIndex())
	}
	mustSucceed(t, l.Close())
}

// A read that waits for an entry must not be released by later entries, if the state has not taken that entry.
func TestFSM_AfterFailure_DoesNotAdvance(t *testing.T) {
	for _, later := range []*raft.Log{
		{Index: 8, Type: raft.LogCommand, Data: []byte("entry")},
		{Index: 8, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{})},
	} {
		g := &Group{config: Config{Failed: func(error) {}}, mergeMu: chanmutex.New()}
		g.Configurations.group = g
		g.applied.Advance(6)
		g.fail(errors.New("entry 7 could not be merged"))
		fsm{g}.ApplyBatch([]*raft.Log{later})
		if got := g.applied.Index(); got != 6 {
			t.Errorf("after a %v, the applied index is %d, want 6", later.Type, got)
		}
	}
}
