package raftgroup_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/storage/wal"
)

// The log of a quiet cluster shrinks once its retention has passed. A member that was away still catches up.
func TestGroup_QuietLogShrinks(t *testing.T) {
	const logBytes = 64 << 10
	inClusterOf(t, 3, func(_ int, config *raftgroup.Config, _ *wal.Options) {
		config.SnapshotEntries, config.TrailingEntries, config.LogBytes, config.LogRetention = 1e6, 1e6, logBytes, 30*time.Second
		config.RetainedBytesMax = func() int64 { return 1 << 30 }
	}, func(t *testing.T, c *cluster) {
		lead := c.leader()
		away, log := (lead+1)%3, c.nodes[lead].log
		c.stop(away)
		var sum int64
		for log.Bytes() < logBytes*3/4 {
			sum = c.mustAdd(lead, 10)
		}
		time.Sleep(22 * time.Second)
		if n := log.Bytes(); n < logBytes*3/4 {
			t.Errorf("within its retention the log has shrunk to %d bytes", n)
		}
		time.Sleep(30 * time.Second)
		if n := log.Bytes(); n > logBytes/4 {
			t.Errorf("the log has %d bytes", n)
		}
		c.start(away)
		c.converge(sum)
	})
}

// A snapshot and a quiet log need the age of entries, which may have megabytes.
func TestGroup_LogIsNotReadForItsAge(t *testing.T) {
	const logBytes = 64 << 10
	var reads atomic.Int64
	inClusterOf(t, 1, func(_ int, config *raftgroup.Config, options *wal.Options) {
		config.SnapshotEntries, config.TrailingEntries, config.LogBytes, config.LogRetention = 10, 1, logBytes, time.Hour
		config.RetainedBytesMax = func() int64 { return 1 << 30 }
		options.CacheBytes = 1
		options.FS = errorfs.Wrap(options.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileReadAt {
				reads.Add(1)
			}
			return nil
		}))
	}, func(t *testing.T, c *cluster) {
		for c.nodes[0].log.Bytes() < logBytes*3/4 {
			c.mustAdd(0, 10)
		}
		reads.Store(0)
		time.Sleep(55 * time.Second)
		const byRaft = 6 // it reads the oldest entry every 10 s, for a metric (log.go: emitLogStoreMetrics)
		if got, snapshot := reads.Load(), c.nodes[0].group.Status().SnapshotIndex; got == 0 || got > byRaft || snapshot == 0 {
			t.Errorf("the log was read %d times, with a snapshot at %d", got, snapshot)
		}
	})
}

// Watches and the archive can read an entry only once it is committed, which may take longer than its retention.
func TestGroup_RetentionCountsFromASlowCommit(t *testing.T) {
	const retention = 2 * time.Second
	blockers := []*syncBlocker{{}, {}, {}}
	inClusterOf(t, 3, func(i int, config *raftgroup.Config, w *wal.Options) {
		config.SnapshotEntries, config.TrailingEntries, config.LogRetention = 10, 1, retention
		config.RetainedBytesMax = func() int64 { return 1 << 30 }
		w.FS = errorfs.Wrap(w.FS, blockers[i])
	}, func(t *testing.T, c *cluster) {
		c.lead(0)
		c.converge(c.mustAdd(0, 1))
		log := c.nodes[0].log
		slow := log.LastIndex() + 1
		first, second := blockers[1].block(), blockers[2].block()
		done := c.addAsync(0)
		time.Sleep(retention + time.Second)
		first(nil)
		second(nil)
		if got := <-done; got.err != nil {
			t.Fatal(got.err)
		}
		for _, kept := range []bool{true, false} {
			c.mustAdd(0, 20)
			time.Sleep(retention / 2)
			if first := log.FirstIndex(); first <= slow != kept {
				t.Errorf("the log begins at %d, and entry %d must be kept: %t", first, slow, kept)
			}
			time.Sleep(retention)
		}
	})
}
