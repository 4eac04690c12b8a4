package raftgroup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
)

func logOf(t testing.TB, first, last, term uint64) *logStore {
	t.Helper()
	none := func() (index, term uint64) { return 0, 0 }
	l := &logStore{log: mustWAL(t, vfs.NewMem()), running: new(atomic.Bool), snapshot: none, async: func() bool { return false }, checkTruncate: allowAll, limitTruncate: noHolds}
	for i := first; last > 0 && i <= last; i++ {
		mustSucceed(t, l.StoreLog(&raft.Log{Index: i, Term: term, Data: fmt.Append(nil, i)}))
	}
	return l
}

// allowAll allows the leader to overwrite every entry.
func allowAll(uint64) error { return nil }

// noHolds lets every entry be truncated.
func noHolds(to uint64, _ int64) uint64 { return to }

func (l *logStore) span() string {
	first, firstErr := l.FirstIndex()
	last, lastErr := l.LastIndex()
	if err := errors.Join(firstErr, lastErr); err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%d to %d", first, last)
}

func TestLogStore_Empty(t *testing.T) {
	l := logOf(t, 0, 0, 0)
	if got := l.span(); got != "0 to 0" {
		t.Errorf("an empty log has the entries %s, want none", got)
	}
	// raft compares the error with ==.
	if err := l.GetLog(1, new(raft.Log)); err != raft.ErrLogNotFound {
		t.Errorf("GetLog of an empty log: %v", err)
	}
}

// A new entry gets a checksum; one from another node has it.
func TestLogStore_StoreLogs_RoundTrip(t *testing.T) {
	l := logOf(t, 0, 0, 0)
	want := []*raft.Log{
		{Index: 5, Term: 2, Type: raft.LogConfiguration, Data: []byte("data"), Extensions: []byte("more"), AppendedAt: time.Unix(0, 1234)},
		{Index: 6, Term: 3, Type: raft.LogNoop},
	}
	mustSucceed(t, l.StoreLogs(want))
	want[1].Extensions = binary.LittleEndian.AppendUint32(nil, wire.EntrySum(want[1]))
	for _, w := range want {
		var got raft.Log
		mustSucceed(t, l.GetLog(w.Index, &got))
		if !sameLog(&got, w) || got.AppendedAt.IsZero() != w.AppendedAt.IsZero() {
			t.Errorf("%+v became %+v", w, &got)
		}
	}
	for _, index := range []uint64{0, 4, 7} {
		if err := l.GetLog(index, new(raft.Log)); err != raft.ErrLogNotFound {
			t.Errorf("GetLog(%d): %v", index, err)
		}
	}
}

func TestLogStore_GetLog_AtTheSnapshot(t *testing.T) {
	l := logOf(t, 21, 30, 3)
	for _, c := range []struct {
		index, snapshot uint64
		found           bool
	}{{20, 20, true}, {19, 20, false}, {20, 19, false}, {31, 20, false}, {0, 0, false}, {1, 1, false}} {
		l.snapshot = func() (index, term uint64) { return c.snapshot, 2 }
		var got raft.Log
		err := l.GetLog(c.index, &got)
		if (err == nil) != c.found || c.found && (got.Index != c.index || got.Term != 2) || !c.found && err != raft.ErrLogNotFound {
			t.Errorf("entry %d before the log, with a snapshot at %d, is %+v (%v)", c.index, c.snapshot, got, err)
		}
	}
	// Entries that are in the log are read from there.
	l.snapshot = func() (index, term uint64) { return 25, 9 }
	var got raft.Log
	if err := l.GetLog(25, &got); err != nil || got.Term != 3 {
		t.Errorf("entry 25 is %+v (%v)", got, err)
	}
}

func TestLogStore_DeleteRange_RefusesEntriesOfTheState(t *testing.T) {
	const reflected = 15
	errKept := errors.New("the state reflects it")
	for _, tt := range []struct {
		from, to, snapshot uint64
		want               string
	}{
		{16, 20, 0, "10 to 15"},  // uncommitted entries
		{15, 20, 0, "10 to 20"},  // one entry too many
		{10, 20, 0, "10 to 20"},  // the whole log
		{10, 12, 12, "13 to 20"}, // covered by a snapshot
		{11, 20, 20, "10 to 20"}, // not from the first entry on: the leader has different ones
	} {
		l := logOf(t, 10, 20, 1)
		l.snapshot = func() (index, term uint64) { return tt.snapshot, 1 }
		l.checkTruncate = func(from uint64) error {
			if from <= reflected {
				return errKept
			}
			return nil
		}
		err := l.DeleteRange(tt.from, tt.to)
		if got := l.span(); got != tt.want || errors.Is(err, errKept) != (tt.want == "10 to 20") {
			t.Errorf("after DeleteRange(%d, %d) = %v the log has the entries %s, want %s", tt.from, tt.to, err, got, tt.want)
		}
	}
}

func TestLogStore_DeleteRange(t *testing.T) {
	for _, c := range []struct {
		from, to uint64
		want     string
	}{
		{10, 12, "13 to 20"}, // at the beginning
		{1, 12, "13 to 20"},  // and before it
		{0, 10, "11 to 20"},
		{18, 20, "10 to 17"}, // at the end
		{18, 99, "10 to 17"},
		{10, 20, "0 to 0"}, // all
		{1, 99, "0 to 0"},
		{1, 9, "10 to 20"}, // nothing
		{21, 30, "10 to 20"},
	} {
		l := logOf(t, 10, 20, 1)
		if err := l.DeleteRange(c.from, c.to); err != nil || l.span() != c.want {
			t.Errorf("DeleteRange(%d, %d) of 10 to 20 leaves %s (%v)", c.from, c.to, l.span(), err)
		}
	}
	l := logOf(t, 10, 20, 1)
	if err := l.DeleteRange(12, 15); err == nil || l.span() != "10 to 20" {
		t.Errorf("entries in the middle were deleted: %s (%v)", l.span(), err)
	}
	empty := logOf(t, 0, 0, 0)
	mustSucceed(t, empty.DeleteRange(0, 7))
}

func TestLogStore_StoreLogs_Async(t *testing.T) {
	for kind, want := range map[raft.LogType]bool{
		raft.LogCommand: true, raft.LogNoop: false, raft.LogConfiguration: false, raft.LogBarrier: false,
	} {
		synctest.Test(t, func(t *testing.T) {
			var syncs syncPause
			l := &logStore{log: mustWAL(t, errorfs.Wrap(vfs.NewMem(), &syncs)), running: new(atomic.Bool), async: func() bool { return true }}
			release := syncs.block()
			stored := false
			go func() { stored = l.StoreLogs([]*raft.Log{{Index: 1, Term: 1, Type: kind}}) == nil }()
			synctest.Wait()
			if stored != want {
				t.Errorf("an entry of type %v is stored before it is durable: %v, want %v", kind, stored, want)
			}
			release()
			synctest.Wait()
			if !stored {
				t.Errorf("an entry of type %v is not stored when it is durable", kind)
			}
		})
	}
}

func sameLog(a, b *raft.Log) bool {
	return a.Index == b.Index && a.Term == b.Term && a.Type == b.Type && bytes.Equal(a.Data, b.Data) &&
		bytes.Equal(a.Extensions, b.Extensions) && a.AppendedAt.Equal(b.AppendedAt)
}
