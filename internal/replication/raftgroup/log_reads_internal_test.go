package raftgroup

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/storage/wal"
)

// coldLog returns a log without a cache that has commands of some sizes from index 10 on, what raft gets for the first
// batch of them, and a counter of the reads from the disk.
func coldLog(t *testing.T, sizes []int) (*wal.Log, []*raft.Log, *atomic.Int64) {
	reads := new(atomic.Int64)
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt {
			reads.Add(1)
		}
		return nil
	}))
	log, err := wal.Open(wal.Options{FS: fs, Dir: "wal", Group: 1, SegmentBytes: 1 << 20, CacheBytes: 1})
	mustSucceed(t, err)
	t.Cleanup(func() { mustSucceed(t, log.Close()) })
	var entries []wal.Entry
	for i, size := range sizes {
		entries = append(entries, wal.Entry{Index: uint64(10 + i), Term: 1, Data: make([]byte, size)})
	}
	mustSucceed(t, log.Append(entries))
	reads.Store(0)
	logs := make([]*raft.Log, min(len(sizes), raftBatchEntries))
	for i := range logs {
		logs[i] = new(raft.Log)
		mustSucceed(t, (&logStore{log: log}).GetLog(uint64(10+i), logs[i]))
	}
	return log, logs, reads
}

func TestFillAppend_ReadsOnlyWhatItSends(t *testing.T) {
	for name, c := range map[string]struct {
		sizes []int
		want  int
	}{
		"one larger than the limit":     {[]int{6 << 20}, 1},
		"a large one after a small one": {[]int{10, 6 << 20}, 1},
		"a small one after a large one": {[]int{6 << 20, 10}, 1},
		"as many as fit":                {slices.Repeat([]int{256 << 10}, 15), 15},
		"more than fit":                 {slices.Repeat([]int{256 << 10}, 40), 15},
		"many small ones":               {slices.Repeat([]int{100}, appendEntriesMax+1), appendEntriesMax},
	} {
		t.Run(name, func(t *testing.T) {
			log, logs, reads := coldLog(t, c.sizes)
			req := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 9, LeaderCommitIndex: 1 << 40, Entries: logs}
			mustSucceed(t, fillAppend(log, req, log.LastIndex()))
			if len(req.Entries) != c.want || reads.Load() != int64(c.want) || slices.ContainsFunc(req.Entries, isUnloaded) {
				t.Fatalf("%d entries are sent and %d were read, want %d with their data", len(req.Entries), reads.Load(), c.want)
			}
			body := wire.EncodeAppend(req, 0)
			if len(req.Entries) > 1 && len(body) > appendBytesMax {
				t.Errorf("the body has %d bytes", len(body))
			}
			got, err := wire.DecodeAppend(body, sender)
			if err != nil || got.LeaderCommitIndex != uint64(9+c.want) {
				t.Errorf("the commit index is %d (%v)", got.LeaderCommitIndex, err)
			}
		})
	}
}

// raft may still send for a deposed leader, from the log that its successor writes to.
func TestFillAppend_OmitsWhatMustNotBeSent(t *testing.T) {
	log, logs, _ := coldLog(t, []int{1, 1})
	mustSucceed(t, log.Append([]wal.Entry{{Index: 12, Term: 2, Data: []byte{1}}}))
	for name, c := range map[string]struct {
		req  raft.AppendEntriesRequest
		want int
	}{
		"an entry of a later term":  {raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 9, Entries: logs}, 2},
		"an entry of a snapshot":    {raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 8, Entries: []*raft.Log{{Index: 9, Type: termOnly}}}, 0},
		"an append without entries": {raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 9}, 0},
	} {
		if err := fillAppend(log, &c.req, 12); err != nil || len(c.req.Entries) != c.want {
			t.Errorf("%s: %d entries are sent (%v), want %d", name, len(c.req.Entries), err, c.want)
		}
	}
}

func TestLoadCommands_IsBoundedInBytes(t *testing.T) {
	log, logs, reads := coldLog(t, slices.Repeat([]int{1 << 20}, 6))
	commands, count, err := loadCommands(log, logs)
	if err != nil || count != 4 || reads.Load() != 4 || len(commands[3].Data) != 1<<20 {
		t.Errorf("%d entries were loaded with %d reads (%v), want 4", count, reads.Load(), err)
	}
	logs[0].Term++
	if _, _, err := loadCommands(log, logs); err == nil {
		t.Error("the data of another entry was loaded")
	}
}
