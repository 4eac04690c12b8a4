package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// archiving is a node whose log is archived step by step.
type archiving struct {
	*testing.T
	*Scheduler
	n *node.Node
}

func startArchiving(t *testing.T) *archiving {
	n, err := node.Open(t.Context(), kv.Service, node.Config{Dir: t.TempDir(), Peer: testkit.FreeAddr(t), Alone: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close(context.Background()) })
	dir := t.TempDir()
	return &archiving{t, &Scheduler{keep: 24 * time.Hour, store: Dir(dir), log: slog.New(slog.DiscardHandler), needed: make(chan struct{}, 1)}, n}
}

// inc increments a counter, and returns the log entry.
func (a *archiving) inc() uint64 {
	a.Helper()
	if _, err := quorate.Do(testkit.Context(a.T), a.n, kv.Inc{Key: "hits"}); err != nil {
		a.Fatal(err)
	}
	return a.n.Status(a.Context()).AppliedIndex
}

func (a *archiving) mustArchive() {
	a.Helper()
	if err := a.archive(a.Context(), a.n, a.n.Status(a.Context())); err != nil {
		a.Fatal(err)
	}
}

func (a *archiving) mustBackUp() {
	a.Helper()
	if err := a.backUp(a.Context(), a.n, a.n.Status(a.Context())); err != nil {
		a.Fatal(err)
	}
}

// stored returns the names of the backups and of the segments.
func (a *archiving) stored() (backups []backupName, log []segment) {
	a.Helper()
	names, err := list(a.Context(), a.store)
	if err != nil {
		a.Fatal(err)
	}
	return scheduled("kv", names), segments("kv", names)
}

// restored returns the counter before a moment.
func (a *archiving) restored(until string) (value int64, err error) {
	a.Helper()
	var m Point
	m.Index, _ = strconv.ParseUint(until, 10, 64)
	m.Time, _ = time.Parse(time.RFC3339, until)
	stream, err := OpenAt(a.Context(), a.store, "kv", m)
	if err != nil {
		return 0, err
	}
	defer stream.Close()
	n, err := node.Open(a.Context(), kv.Service, node.Config{Dir: a.TempDir(), Peer: testkit.FreeAddr(a.T), Alone: true, Restore: func() (io.ReadCloser, error) { return stream, nil }})
	if err != nil {
		return 0, err
	}
	defer n.Close(context.Background())
	v, err := quorate.Ask(testkit.Context(a.T), n, kv.Get{Key: "hits"})
	return v.Int(), err
}

// The log goes on over backups, so every entry can be restored until the backup before it is deleted.
func TestSchedule_Archive(t *testing.T) {
	testkit.Long(t)
	a := startArchiving(t)
	a.inc()
	if a.mustArchive(); len(a.needed) != 1 {
		t.Error("no backup is needed at the beginning")
	}
	a.inc()
	a.mustArchive() // while that backup takes its time
	a.mustBackUp()
	second := a.inc()
	a.mustArchive()
	a.mustArchive() // nothing is new
	third := a.inc()
	a.mustBackUp()
	fourth := a.inc()
	a.mustArchive()
	if backups, log := a.stored(); len(backups) != 2 || len(log) != 2 || log[0].last != second || log[1].first != third || log[1].last != fourth {
		t.Errorf("there are %v and %v", backups, log)
	}

	var entries []Entry
	for e, err := range Entries(t.Context(), a.store, "kv", Point{Index: third}) {
		if err != nil {
			t.Fatal(err)
		}
		entries = append(entries, e)
	}
	if len(entries) != 2 || entries[0].Index != third || !reflect.DeepEqual(entries[0].Changes, []Change{{Set, "kv", []byte("hits")}}) {
		t.Fatalf("the list is %v", entries)
	}
	written := func(line int) string { return entries[line].Time.Format(entryTime) }
	for _, tt := range []struct {
		until string
		want  int64
	}{
		{fmt.Sprint(second), 2},
		{fmt.Sprint(third), 3},
		{written(0), 3},
		{fmt.Sprint(fourth), 4},
		{written(1), 4},
		{fmt.Sprint(fourth + 1), 5},
		{"", 5},
	} {
		if got, err := a.restored(tt.until); got != tt.want || err != nil {
			t.Errorf("before %q the counter is %d, want %d (%v)", tt.until, got, tt.want, err)
		}
	}
	for until, want := range map[string]string{
		fmt.Sprint(fourth + 3): fmt.Sprintf("entries %d to %d are missing: the newest state before them is that of --until %d", fourth+1, fourth+2, fourth+1),
		"2100-01-01T00:00:00Z": fmt.Sprintf("the log ends with entry %d, and nothing from 2100-01-01T00:00:00Z on is there", fourth),
		"1":                    "no backup from before 1: the oldest one is of entry",
		"2020-01-01T00:00:00Z": "no backup from before 2020-01-01T00:00:00Z",
	} {
		if _, err := a.restored(until); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("before %s: %v, want %q", until, err, want)
		}
	}

	a.keep = 0
	a.inc()
	time.Sleep(1100 * time.Millisecond) // names have seconds
	a.mustBackUp()
	if backups, log := a.stored(); len(backups) != 1 || len(log) != 0 {
		t.Errorf("%v and %v are left beside the newest backup", backups, log)
	}
}

// A leader fails before it has archived anything, and the next one first makes a backup.
func TestSchedule_Archive_AfterBackups(t *testing.T) {
	a := startArchiving(t)
	a.inc()
	a.mustBackUp()
	a.inc()
	second := a.inc()
	a.mustBackUp()
	a.inc()
	a.mustArchive()
	if got, err := a.restored(fmt.Sprint(second)); got != 2 || err != nil {
		t.Errorf("before the last write of the second backup the counter is %d (%v)", got, err)
	}
}

// What comes after a lost segment cannot be restored from before it, and can from the next backup.
func TestSchedule_Archive_Gap(t *testing.T) {
	testkit.Long(t)
	a := startArchiving(t)
	a.inc()
	a.mustBackUp()
	lost := a.inc()
	a.mustArchive()
	a.inc()
	a.mustArchive()
	before := time.Now().UTC().Format(time.RFC3339Nano)
	last := a.inc()
	a.mustBackUp()
	_, log := a.stored()
	if err := a.store.Delete(t.Context(), log[0].String()); err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf("entries %d to %d are missing: the newest state before them is that of --until %d", lost, lost, lost)
	for _, until := range []string{before, fmt.Sprint(last)} {
		if _, err := a.restored(until); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("before %s: %v, want %q", until, err, want)
		}
	}
	for until, want := range map[string]int64{fmt.Sprint(lost): 1, fmt.Sprint(last + 1): 4, "": 4} {
		if got, err := a.restored(until); got != want || err != nil {
			t.Errorf("before %q the counter is %d, want %d (%v)", until, got, want, err)
		}
	}
}

// Whatever is wrong with a file in the place of the backups, the error names it and says what to do. Without a
// damaged backup, the one before it and the log give the same state.
func TestRestore_DamagedFiles(t *testing.T) {
	testkit.Long(t)
	a := startArchiving(t)
	a.inc()
	a.mustBackUp()
	a.inc()
	a.mustArchive()
	a.every = 0             // the next backup is due
	time.Sleep(time.Second) // names have seconds
	a.inc()
	a.mustArchive()
	a.mustBackUp()
	a.inc()
	a.mustArchive()
	backups, log := a.stored()
	if len(backups) != 2 {
		t.Fatalf("there are the backups %v", backups)
	}
	newest := backups[1].String()
	for _, tt := range []struct{ name, advice, other string }{
		{newest, "move it away", "--until"},
		{log[len(log)-1].String(), "--until", "move it away"},
	} {
		path := filepath.Join(a.store.String(), tt.name)
		whole, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		// Not just one byte less: in one of 256 backups, the first byte of the log would make it whole.
		for _, length := range []int{5, len(whole) / 2, len(whole) - 4} {
			if err := os.WriteFile(path, whole[:length], 0o600); err != nil {
				t.Fatal(err)
			}
			_, err := a.restored("")
			if err == nil || !strings.Contains(err.Error(), tt.name) || !strings.Contains(err.Error(), tt.advice) || strings.Contains(err.Error(), tt.other) {
				t.Errorf("with %d of %d bytes of %s: %v", length, len(whole), tt.name, err)
			}
		}
		if err := os.WriteFile(path, whole, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Remove(filepath.Join(a.store.String(), newest)); err != nil {
		t.Fatal(err)
	}
	if got, err := a.restored(""); got != 4 || err != nil {
		t.Errorf("without the newest backup, the counter is %d, %v", got, err)
	}
}

// A cluster that was recovered goes on in the same place, and may have fewer entries than the one before it.
func TestSchedule_Archive_AfterRecovery(t *testing.T) {
	testkit.Long(t)
	old, recovered := startArchiving(t), startArchiving(t)
	recovered.store = old.store
	for range 5 {
		old.inc()
	}
	old.mustArchive()
	old.mustBackUp()
	old.inc()
	old.mustArchive()
	time.Sleep(1100 * time.Millisecond) // names have seconds
	recovered.inc()
	recovered.mustArchive()
	recovered.mustBackUp()
	recovered.inc()
	recovered.mustArchive()
	if got, err := old.restored(""); got != 2 || err != nil {
		t.Errorf("the newest state has %d, want that of the second cluster (%v)", got, err)
	}
}

// The archived log goes on after a gap, but is complete only with a backup that was made later.
func TestSchedule_Archived(t *testing.T) {
	a := startArchiving(t)
	a.inc()
	a.mustBackUp()
	names, err := list(t.Context(), a.store)
	if err != nil {
		t.Fatal(err)
	}
	status := a.n.Status(t.Context())
	index, cluster := status.AppliedIndex, status.Cluster
	log := func(first, last uint64) string { return segment{"kv", first, last, cluster}.String() }
	for _, tt := range []struct {
		name             string
		log              []string
		cluster          string
		first, applied   uint64 // of the log of this node
		last             uint64
		complete, backup bool
	}{
		{"no log yet", nil, cluster, 1, index + 5, 0, true, true},
		{"the log continues", []string{log(1, index), log(index+1, index+9)}, cluster, index + 10, index + 20, index + 9, true, true},
		{"the backup covers a gap", []string{log(1, 1)}, cluster, index + 1, index + 5, index, true, true},
		{"a leader has no entries after the log", []string{log(1, index+3)}, cluster, index + 5, index + 20, index + 4, false, true},
		{"no newer backup yet", []string{log(1, index+3), log(index+20, index+20)}, cluster, index + 5, index + 25, index + 20, false, true},
		{"another cluster", []string{log(1, index)}, "other", 1, index + 5, 0, false, false},
	} {
		status.Cluster, status.FirstIndex, status.AppliedIndex = tt.cluster, tt.first, tt.applied
		backup, last, complete := a.archived(t.Context(), status, append(tt.log, names...))
		if last != tt.last || complete != tt.complete || (backup != backupName{}) != tt.backup {
			t.Errorf("%s: goes on after entry %d, complete %t, backup %v; want %+v", tt.name, last, complete, backup, tt)
		}
	}
}

// The status says why there is no new backup, until there is one.
func TestSchedule_Status(t *testing.T) {
	a := startArchiving(t)
	a.failed = make(map[string]error)
	a.inc()
	step := func(what string, err error, want string, failures uint64) {
		t.Helper()
		a.report(what, err)
		got := a.Status()
		if got.Error != want || got.Failures != failures {
			t.Errorf("after %s (%v) the status is %+v, want the error %q", what, err, got, want)
		}
	}
	full := errors.New("the disk is full")
	step("a regular backup", full, "a regular backup failed: the disk is full", 1)
	step("the copy of the log", nil, "a regular backup failed: the disk is full", 1)
	if last := a.Status().Last; !last.IsZero() {
		t.Errorf("the last backup is of %v, and there is none", last)
	}
	began := time.Now()
	a.mustBackUp()
	step("a regular backup", nil, "", 1)
	made := a.Status().Last
	if made.Before(began) {
		t.Errorf("the last backup is of %v", made)
	}
	a.mustBackUp() // nothing has changed, so it is up to date
	step("a regular backup", nil, "", 1)
	if last := a.Status().Last; !last.After(made) {
		t.Errorf("the last backup is said to be of %v, not later than %v", last, made)
	}
}

func TestSegments(t *testing.T) {
	one, two := segment{"kv", 5, 9, "cc"}, segment{"kv", 10, 10, "aa"}
	names := []string{two.String(), one.String(), segment{"kv-test", 1, 2, "cc"}.String(), one.String() + ".part-1", "kv-1-2-3.qlog", "notes", ""}
	if got := segments("kv", names); !slices.Equal(got, []segment{one, two}) {
		t.Errorf("%v", got)
	}
}
