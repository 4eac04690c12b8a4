package raftgroup

import (
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/storage/wal"
)

func TestSnapshotStore_Install(t *testing.T) {
	from := newTestStore(t, vfs.NewMem()).apply(1, 50).snapshot(48).apply(51, 55)
	fs := vfs.NewMem()
	s := newTestStore(t, fs).apply(1, 10).snapshot(10)
	mustSucceed(t, s.receive(from))
	s.mustHave(10, 10, "state-1", "state-2")
	meta, body, err := s.Open(stagedID)
	mustSucceed(t, err)
	if rest, err := io.ReadAll(body); meta.Index != 48 || len(rest) > 0 || err != nil {
		t.Errorf("the staged snapshot is %+v with %d bytes (%v)", meta, len(rest), err)
	}
	index, term, err := s.installStaged(nil)
	if index != 48 || term != 1 || err != nil {
		t.Errorf("installStaged is %d, %d (%v)", index, term, err)
	}
	s.mustHave(48, 55, "state-2")
	if s.machine.Meta() != from.machine.Meta() {
		t.Errorf("%+v became %+v", from.machine.Meta(), s.machine.Meta())
	}
	if _, _, err := s.installStaged(nil); err == nil {
		t.Error("it was installed twice")
	}
}

func TestSnapshotStore_Install_OlderThanTheState(t *testing.T) {
	from := newTestStore(t, vfs.NewMem()).apply(1, 20).snapshot(20)
	fs := vfs.NewCrashableMem()
	s := newTestStore(t, fs).apply(1, 10)
	mustSucceed(t, s.receive(from))
	// Entries that are queued for the state machine are applied before raft restores the snapshot.
	s.apply(11, 30)
	index, _, err := s.installStaged(nil)
	if index != 20 || err != nil {
		t.Errorf("installStaged is %d (%v)", index, err)
	}
	s.mustHave(20, 30, "state-1")
	// The state is durable, because raft may truncate the log now.
	again := newTestStore(t, fs.CrashClone(vfs.CrashCloneCfg{}))
	again.mustHave(20, 30, "state-1")
}

func TestSnapshotStore_Install_OlderThanTheNewest(t *testing.T) {
	from := newTestStore(t, vfs.NewMem()).apply(1, 20).snapshot(20)
	s := newTestStore(t, vfs.NewMem()).apply(1, 10)
	mustSucceed(t, s.receive(from))
	s.apply(11, 30).snapshot(30)
	if _, _, err := s.installStaged(nil); !errors.Is(err, errStale) {
		t.Errorf("installStaged: %v", err)
	}
	s.mustHave(30, 30, "state-1")
}

func TestSnapshotStore_DiscardStaged(t *testing.T) {
	from := newTestStore(t, vfs.NewMem()).apply(1, 20).snapshot(20)
	s := newTestStore(t, vfs.NewMem()).apply(1, 10)
	mustSucceed(t, s.receive(from), s.discardStaged())
	s.mustHave(0, 10, "state-1")
	mustSucceed(t, s.receive(from))
	_, _, err := s.installStaged(nil)
	mustSucceed(t, err)
	s.mustHave(20, 20, "state-2")
}

// Each write of the metadata fails once while a received snapshot is installed. Whichever version
// is on disk then, the state that it names must exist.
func TestSnapshotStore_Install_FailedWrite(t *testing.T) {
	from := newTestStore(t, vfs.NewMem()).apply(1, 50).snapshot(50)
	for fail := 1; ; fail++ {
		disk := vfs.NewMem()
		var left atomic.Int64
		var noting atomic.Bool
		s := newTestStore(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			isNote := strings.Contains(op.Path, metaFile) || op.Path == "data" && noting.Load()
			if isNote && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && left.Add(-1) == 0 {
				return errorfs.ErrInjected
			}
			return nil
		}))).apply(1, 10).snapshot(10)
		mustSucceed(t, s.receive(from))
		noting.Store(true)
		left.Store(int64(fail))
		_, _, err := s.installStaged(nil)
		noting.Store(false)
		if err == nil {
			if fail < 4 {
				t.Errorf("there are only %d writes to fail", fail-1)
			}
			return
		}
		if !errors.Is(err, errorfs.ErrInjected) || s.failed.Load() == nil {
			t.Errorf("write %d: %v, and Failed was called: %v", fail, err, s.failed.Load() != nil)
		}
		after, err := OpenSnapshots(testOptions(cloneOf(t, disk)))
		if err != nil {
			t.Errorf("write %d: OpenSnapshots afterwards: %v", fail, err)
			continue
		}
		if i, p := after.SnapshotIndex(), after.store.Meta().Index; !(i == 10 && p >= 10 || i == 50 && p == 50) {
			t.Errorf("write %d: the snapshot is at %d and the state at %d", fail, i, p)
		}
		mustSucceed(t, after.store.Close())
	}
}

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
