package snapshots

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/memdisk"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// Mark is the only command of the test service. It stores a text.
type Mark struct{ Text string }

// Apply implements quorate.Command.
func (m Mark) Apply(tx *quorate.Tx) (bool, error) {
	texts.Put(tx, m.Text, "x")
	return true, nil
}

var texts = quorate.NewTable[string, string]("texts")

var marks = quorate.Define("marks", texts, quorate.Write[Mark]("MARK", ""))

var members = raft.Configuration{Servers: []raft.Server{{ID: "0000000000000001", Address: "n1:7302"}}}

// testStore is a Store with its state machine.
type testStore struct {
	t testing.TB
	*Store
	failed atomic.Pointer[error]
}

func testOptions(fs vfs.FS) Options {
	return Options{FS: fs, Dir: "data", Group: 1, Log: slog.New(slog.DiscardHandler), Failed: func(error) {}}
}

func newTestStore(t testing.TB, fs vfs.FS) *testStore {
	t.Helper()
	s := &testStore{t: t}
	o := testOptions(fs)
	o.Failed = func(err error) { s.failed.Store(&err) }
	mustSucceed(t, fs.MkdirAll("data", 0o755))
	root, err := fs.OpenDir("/")
	mustSucceed(t, err)
	mustSucceed(t, root.Sync(), root.Close())
	if s.Store, err = Open(o); err != nil {
		t.Fatal(err)
	}
	s.machine = newMachine(s.State(), o.Log)
	t.Cleanup(func() { mustSucceed(t, s.DiscardStaged(), s.machine.Close()) })
	return s
}

// apply merges entries with the indexes from from to to.
func (s *testStore) apply(from, to uint64) *testStore {
	s.t.Helper()
	for i := from; i <= to; i++ {
		call, err := marks.Call(Mark{Text: fmt.Sprint("entry ", i)})
		mustSucceed(s.t, err)
		x, err := s.machine.Execute(logtime.Stamp{Time: logtime.Time(i), Term: 1}, []quorate.Call{call})
		mustSucceed(s.t, err)
		_, err = s.machine.Merge([]statemachine.Entry{{Index: i, Term: 1, Data: x.Entry}})
		mustSucceed(s.t, err)
	}
	return s
}

// begin starts a snapshot of this node, as raft does.
func (s *testStore) begin(index uint64) raft.SnapshotSink {
	s.t.Helper()
	to, err := s.Create(raft.SnapshotVersionMax, index, 1, members, 1, nil)
	mustSucceed(s.t, err)
	mustSucceed(s.t, snapshot{s.Store, s.machine.Meta().Index}.Persist(to))
	return to
}

// snapshot takes a snapshot of this node.
func (s *testStore) snapshot(index uint64) *testStore {
	s.t.Helper()
	mustSucceed(s.t, s.begin(index).Close())
	return s
}

// receive receives a snapshot from another node and stages it.
func (s *testStore) receive(from *testStore) error {
	meta, source, err := from.Open(newestID)
	if err != nil {
		return err
	}
	to, err := s.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, nil)
	if err != nil {
		return errors.Join(err, source.Close())
	}
	if _, err := io.Copy(to, source); err != nil {
		return errors.Join(err, source.Close(), to.Cancel())
	}
	if to.ID() != stagedID {
		s.t.Errorf("the id of the snapshot is %s", to.ID())
	}
	return errors.Join(to.Close(), source.Close())
}

func (s *testStore) states() []string {
	s.t.Helper()
	names, err := s.dir.FS.List("data")
	mustSucceed(s.t, err)
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, statePrefix) })
}

func (s *testStore) mustHave(index, applied uint64, states ...string) {
	s.t.Helper()
	if s.Index() != index || s.machine.Meta().Index != applied || !slices.Equal(s.states(), states) {
		s.t.Errorf("the snapshot is at %d and the state at %d in %v, want %d, %d, %v",
			s.Index(), s.machine.Meta().Index, s.states(), index, applied, states)
	}
}

func TestOpenSnapshots_AfterARestart(t *testing.T) {
	fs := vfs.NewMem()
	s := newTestStore(t, fs)
	if list, err := s.List(); len(list) != 0 || err != nil {
		t.Errorf("a new store has snapshots: %v (%v)", list, err)
	}
	if _, _, err := s.Open(newestID); err == nil {
		t.Error("a snapshot that was not taken can be opened")
	}
	s.apply(1, 20).snapshot(22)
	mustSucceed(t, s.machine.Close())
	again, err := Open(testOptions(fs))
	mustSucceed(t, err)
	list, err := again.List()
	mustSucceed(t, err)
	if len(list) != 1 || list[0].Index != 22 || list[0].Term != 1 || list[0].ConfigurationIndex != 1 || list[0].Configuration.Servers[0] != members.Servers[0] {
		t.Errorf("the snapshot is %+v", list)
	}
	s.machine = newMachine(again.State(), s.dir.Log)
	s.mustHave(22, 20, "state-1")
}

func TestOpenSnapshots_StateOlderThanTheSnapshot(t *testing.T) {
	fs := vfs.NewMem()
	newTestStore(t, fs).apply(1, 5).snapshot(5)
	// The metadata exists, the files of the state do not.
	fresh := vfs.NewMem()
	mustSucceed(t, fresh.MkdirAll("data", 0o755))
	_, err := vfs.Clone(fs, fresh, "data/"+metaFile, "data/"+metaFile)
	mustSucceed(t, err)
	if _, err := Open(testOptions(fresh)); err == nil || !strings.Contains(err.Error(), "files are missing") {
		t.Errorf("OpenSnapshots: %v", err)
	}
}

func TestSnapshotSink_Close_OlderSnapshot(t *testing.T) {
	s := newTestStore(t, vfs.NewMem()).apply(1, 10)
	older := s.begin(10)
	s.apply(11, 20).snapshot(20)
	if err := older.Close(); !errors.Is(err, ErrStale) {
		t.Errorf("Close of an older one: %v", err)
	}
	if _, err := s.Create(raft.SnapshotVersionMax, 19, 1, members, 1, nil); !errors.Is(err, ErrStale) {
		t.Errorf("Create of an older one: %v", err)
	}
	s.mustHave(20, 20, "state-1")
}

// This is H11 (hashicorp/raft issue 248). A slow snapshot of this node completes after a newer one
// from another node was installed. raft takes any snapshot that completes for its newest one
// (snapshot.go: takeSnapshot). Here, the sink refuses the older one, raft gives it up, and the
// metadata still names the state that exists.
//
// None of our code runs between the end of the sink's Close and the moment when raft remembers the
// snapshot. If a newer snapshot is installed just then, raft remembers the older one: see
// TestGroup_Snapshot_RaftRemembersAnOlderOne.
func TestSnapshotSink_Close_AfterAnotherWasInstalled(t *testing.T) {
	for _, end := range []string{"close", "cancel"} {
		t.Run(end, func(t *testing.T) {
			from := newTestStore(t, vfs.NewMem()).apply(1, 50).snapshot(50)
			disk := vfs.NewMem()
			s := newTestStore(t, disk).apply(1, 10)
			own := s.begin(10)
			mustSucceed(t, s.receive(from))
			_, _, err := s.InstallStaged(nil)
			mustSucceed(t, err)
			if end == "close" {
				if err := own.Close(); !errors.Is(err, ErrStale) {
					t.Errorf("Close: %v", err)
				}
			} else {
				mustSucceed(t, own.Cancel())
			}
			s.mustHave(50, 50, "state-2")
			again, err := Open(testOptions(cloneOf(t, disk)))
			if err != nil {
				t.Fatalf("the node does not restart: %v", err)
			}
			mustSucceed(t, again.store.Close())
			s.apply(51, 60).snapshot(60).mustHave(60, 60, "state-2")
		})
	}
}

// brokenReader ends a stream early, with an error.
type brokenReader struct{ left int }

func (b *brokenReader) limit(r io.Reader) io.Reader {
	return io.MultiReader(io.LimitReader(r, int64(b.left)), b)
}

func (b *brokenReader) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }

func TestSnapshotSink_IncompleteSnapshot(t *testing.T) {
	from := newTestStore(t, vfs.NewMem()).apply(1, 50).snapshot(50)
	_, source, err := from.Open(newestID)
	mustSucceed(t, err)
	whole, err := io.ReadAll(source)
	mustSucceed(t, err, source.Close())
	fs := vfs.NewMem()
	s := newTestStore(t, fs).apply(1, 10).snapshot(10)
	for _, n := range []int{0, 10, len(whole) / 2, len(whole) - 1, len(whole)} {
		to, err := s.Create(raft.SnapshotVersionMax, 50, 1, members, 1, nil)
		mustSucceed(t, err)
		broken := brokenReader{n}
		if _, err := io.Copy(to, broken.limit(bytes.NewReader(whole))); err == nil {
			t.Errorf("%d of %d bytes were accepted as a snapshot", n, len(whole))
		}
		mustSucceed(t, to.Cancel())
		s.mustHave(10, 10, "state-1")
	}
	to, err := s.Create(raft.SnapshotVersionMax, 50, 1, members, 1, nil)
	mustSucceed(t, err)
	if _, err := io.Copy(to, bytes.NewReader(append(slices.Clone(whole), 0))); err == nil {
		t.Error("an extra byte after the snapshot was accepted")
	}
	mustSucceed(t, to.Cancel())
	if _, err := to.Write([]byte("x")); err == nil {
		t.Error("Write succeeded")
	}
}

func TestOpenSnapshots_RemovesOldStates(t *testing.T) {
	fs := vfs.NewMem()
	s := newTestStore(t, fs).apply(1, 5).snapshot(5)
	mustSucceed(t, s.machine.Close(), fs.MkdirAll("data/state-2/half", 0o755), fs.MkdirAll("data/state-17", 0o755), fs.MkdirAll("data/wal", 0o755))
	again, err := Open(testOptions(fs))
	mustSucceed(t, err)
	s.machine = newMachine(again.State(), s.dir.Log)
	s.mustHave(5, 5, "state-1")
	if _, err := fs.Stat("data/wal"); err != nil {
		t.Errorf("the directory of the log was removed: %v", err)
	}
}

// A leader that is deposed while it sends its state may have to install another one at once.
func TestSnapshotReader_AfterTheStateWasReplaced(t *testing.T) {
	from := newTestStore(t, vfs.NewMem()).apply(1, 50).snapshot(50)
	s := newTestStore(t, vfs.NewMem()).apply(1, 10).snapshot(10)
	_, source, err := s.Open(newestID)
	mustSucceed(t, err)
	if _, err := io.ReadFull(source, make([]byte, 8)); err != nil {
		t.Fatal(err)
	}
	mustSucceed(t, s.receive(from))
	_, _, err = s.InstallStaged(nil)
	mustSucceed(t, err)
	if _, err := source.Read(make([]byte, 8)); !errors.Is(err, errReplaced) {
		t.Errorf("Read: %v", err)
	}
	mustSucceed(t, source.Close())
	s.mustHave(50, 50, "state-2")
}

// The node crashes before each write of a snapshot, once of its own and once of a received one.
func TestSnapshotStore_Crash(t *testing.T) {
	from := newTestStore(t, vfs.NewMem()).apply(1, 50).snapshot(50)
	for seed := range seeds.From(t, testkit.Size[uint64](1, 3)) {
		c := memdisk.NewCrasher(seed)
		s := newTestStore(t, c.FS()).apply(1, 10).snapshot(10).apply(11, 20)
		own := c.During(func() { s.snapshot(20) })
		for i, disk := range own {
			mustReopen(t, disk, i == len(own)-1, [2]uint64{10, 20}, [2]uint64{10, 20})
		}
		came := c.During(func() {
			mustSucceed(t, s.receive(from))
			_, _, err := s.InstallStaged(nil)
			mustSucceed(t, err)
		})
		for i, disk := range came {
			mustReopen(t, disk, i == len(came)-1, [2]uint64{20, 50}, [2]uint64{20, 50})
		}
		if len(own) < 5 || len(came) < 10 {
			t.Fatalf("%d and %d crashes are too few to prove anything", len(own), len(came))
		}
	}
}

// mustReopen opens a store after a crash. Its snapshot must be one of two, and the second one if
// done is set. Its state must not be older than the snapshot.
func mustReopen(t *testing.T, disk vfs.FS, done bool, indexes, states [2]uint64) {
	t.Helper()
	s, err := Open(testOptions(disk))
	if err != nil {
		t.Errorf("after a crash: %v", err)
		return
	}
	index, applied := s.Index(), s.store.Meta().Index
	if index != indexes[1] && (done || index != indexes[0]) {
		t.Errorf("after a crash the snapshot is at %d", index)
	}
	if applied < index || applied > states[1] {
		t.Errorf("after a crash the state is at %d and the snapshot at %d", applied, index)
	}
	mustSucceed(t, s.store.Close())
}

// cloneOf copies a disk.
func cloneOf(t *testing.T, from vfs.FS) vfs.FS {
	t.Helper()
	to := vfs.NewMem()
	ok, err := vfs.Clone(from, to, "data", "data")
	if !ok || err != nil {
		t.Fatal(ok, err)
	}
	return to
}

func TestOpenSnapshots_UnreadableFile(t *testing.T) {
	fs := vfs.NewMem()
	newTestStore(t, fs).apply(1, 5).snapshot(5)
	file, err := fs.Create("data/"+metaFile, vfs.WriteCategoryUnspecified)
	mustSucceed(t, err)
	_, err = file.Write([]byte("QRTNOTE, or not"))
	mustSucceed(t, err, file.Close())
	if _, err := Open(testOptions(fs)); err == nil || errors.Is(err, os.ErrNotExist) {
		t.Errorf("OpenSnapshots: %v", err)
	}
}

// newMachine returns a machine for tests on real time, whose commands have a generous limit.
func newMachine(store *storage.Store, log *slog.Logger) *statemachine.Machine {
	return statemachine.New(statemachine.Config{Service: marks, Store: store, Limits: statemachine.DefaultLimits, Log: log, Timeout: testkit.Timeout})
}
