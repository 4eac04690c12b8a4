package snapshots

import (
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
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
	index, term, err := s.InstallStaged(nil)
	if index != 48 || term != 1 || err != nil {
		t.Errorf("installStaged is %d, %d (%v)", index, term, err)
	}
	s.mustHave(48, 55, "state-2")
	if s.machine.Meta() != from.machine.Meta() {
		t.Errorf("%+v became %+v", from.machine.Meta(), s.machine.Meta())
	}
	if _, _, err := s.InstallStaged(nil); err == nil {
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
	index, _, err := s.InstallStaged(nil)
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
	if _, _, err := s.InstallStaged(nil); !errors.Is(err, ErrStale) {
		t.Errorf("installStaged: %v", err)
	}
	s.mustHave(30, 30, "state-1")
}

func TestSnapshotStore_DiscardStaged(t *testing.T) {
	from := newTestStore(t, vfs.NewMem()).apply(1, 20).snapshot(20)
	s := newTestStore(t, vfs.NewMem()).apply(1, 10)
	mustSucceed(t, s.receive(from), s.DiscardStaged())
	s.mustHave(0, 10, "state-1")
	mustSucceed(t, s.receive(from))
	_, _, err := s.InstallStaged(nil)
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
		_, _, err := s.InstallStaged(nil)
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
		after, err := Open(testOptions(cloneOf(t, disk)))
		if err != nil {
			t.Errorf("write %d: OpenSnapshots afterwards: %v", fail, err)
			continue
		}
		if i, p := after.Index(), after.store.Meta().Index; !(i == 10 && p >= 10 || i == 50 && p == 50) {
			t.Errorf("write %d: the snapshot is at %d and the state at %d", fail, i, p)
		}
		mustSucceed(t, after.store.Close())
	}
}
