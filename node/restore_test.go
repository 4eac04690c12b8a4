package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// restored returns a cluster that is not started yet. The first node has a directory that was restored
// from a backup.
func restored(t *testing.T, n int, backup []byte) *cluster {
	t.Helper()
	c := newCluster(t, n)
	if _, err := node.Restore(kv.Service, c.config(0), bytes.NewReader(backup)); err != nil {
		t.Fatal(err)
	}
	return c
}

// written is a reply to one of the increments of a key.
type written struct {
	value    int64
	revision uint64
}

// A backup under load is the state at one revision: of each key it has the last value up to that one. The
// restored cluster has the same content, and never a revision that the other one had.
func TestRestore_BackupUnderLoad(t *testing.T) {
	testkit.Concurrent(t)
	const writers = 8
	var backups [][]byte
	replies := make([][]written, writers)
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		stop := make(chan struct{})
		var writing sync.WaitGroup
		for w := range writers {
			writing.Go(func() {
				inc, err := kv.Service.Call(kv.Inc{Key: kv.Key(fmt.Sprint("k", w))})
				if err != nil {
					t.Error(err)
				}
				for {
					select {
					case <-stop:
						return
					default:
					}
					reply := c.nodes[w%3].Execute(t.Context(), []quorate.Call{inc})[0]
					if reply.Err != nil {
						t.Errorf("writer %d: %v", w, reply.Err)
						return
					}
					replies[w] = append(replies[w], written{reply.Value.Int(), reply.Revision})
					time.Sleep(time.Millisecond)
				}
			})
		}
		for i := range 6 {
			time.Sleep(50 * time.Millisecond)
			backups = append(backups, c.mustBackup(i%3))
		}
		close(stop)
		writing.Wait()
	})
	newest := uint64(0)
	for _, all := range replies {
		newest = max(newest, all[len(all)-1].revision)
	}
	for _, backup := range backups {
		info := mustVerify(t, backup)
		inBubble(t, func(t *testing.T) {
			c := restored(t, 1, backup)
			defer c.close()
			c.start(0)
			c.ready()
			if hash, _, err := inner.Of(c.nodes[0]).ContentHash(t.Context()); hash != info.ContentHash || err != nil {
				t.Errorf("the content is %s after the restore, and was %s (%v)", hash, info.ContentHash, err)
			}
			for w, all := range replies {
				want := int64(0)
				for _, one := range all {
					if one.revision <= info.Revision {
						want = one.value
					}
				}
				if got := c.read(0, fmt.Sprint("k", w)); got != want {
					t.Errorf("key %d is %d in the backup of revision %d, want %d", w, got, info.Revision, want)
				}
			}
			if s := c.nodes[0].Status(t.Context()); s.Revision <= newest || s.AppliedIndex <= info.Index || s.Cluster == info.Cluster {
				t.Errorf("the new cluster goes on with revision %d after %d, index %d after %d, id %s after %s", s.Revision, newest, s.AppliedIndex, info.Index, s.Cluster, info.Cluster)
			}
		})
	}
}

// The file was made by the first version that had backups.
func TestRestore_GoldenBackup(t *testing.T) {
	backup, err := os.ReadFile("testdata/backup-v1.qbk")
	if err != nil {
		t.Fatal(err)
	}
	want := node.BackupInfo{
		Service: "kv", Cluster: "875a7b9134ec69e85d064c3e5e047820", MadeAt: time.Date(2026, 12, 21, 20, 4, 21, 895e6, time.UTC), Version: "(devel)",
		Index: 5, Revision: 3, Keys: 2, ContentHash: "a56fe8d47d57f52f",
	}
	if info := mustVerify(t, backup); info != want {
		t.Errorf("the backup is described as %+v", info)
	}
	inBubble(t, func(t *testing.T) {
		c := restored(t, 1, backup)
		defer c.close()
		c.start(0)
		c.ready()
		if got := c.inc(0, "hits"); got != 42 {
			t.Errorf("the counter is %d", got)
		}
	})
}

func TestRestore_KeepsAnswersAndExpiry(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := startCluster(t, 3)
		once := quorate.Once("payment-1")
		if _, err := quorate.Do(t.Context(), old.nodes[0], kv.Inc{Key: "paid"}, once); err != nil {
			t.Fatal(err)
		}
		for key, ttl := range map[kv.Key]int64{"short": 60_000, "long": 3_600_000} {
			if _, err := quorate.Do(t.Context(), old.nodes[0], kv.Put{Key: key, Value: values.Int(1), TTL: &ttl}); err != nil {
				t.Fatal(err)
			}
		}
		backup := old.mustBackup(1)
		old.close()
		time.Sleep(30 * time.Minute)

		c := restored(t, 3, backup)
		defer c.close()
		for i := range c.nodes { // the others only join
			c.start(i)
		}
		c.ready()
		for i := range c.nodes {
			if got, err := quorate.Do(t.Context(), c.nodes[i], kv.Inc{Key: "paid"}, once); got != 1 || err != nil {
				t.Errorf("a retry through node %d: %d, %v", i, got, err)
			}
		}
		if short, long := c.read(2, "short"), c.read(2, "long"); short != 0 || long != 1 {
			t.Errorf("after half an hour the key with a minute is %d, and the one with an hour %d", short, long)
		}
		left, err := quorate.Ask(t.Context(), c.nodes[0], kv.TTL{Key: "long"})
		if err != nil || *left.TTL < 29*60_000 || *left.TTL > 31*60_000 {
			t.Errorf("%+v is left (%v)", left, err)
		}
		c.inc(1, "paid")
		c.converged()
	})
}

// All nodes have Config.Restore, and keep it. One cluster comes of it, and the backup is not used again,
// also not by a node that loses its disk.
func TestNode_Restore(t *testing.T) {
	var backup []byte
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		defer c.close()
		c.inc(0, "hits")
		backup = c.mustBackup(0)
	})
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		var opened []int
		c.change = func(i int, config *node.Config) {
			config.Restore = func() (io.ReadCloser, error) {
				opened = append(opened, i)
				return io.NopCloser(bytes.NewReader(backup)), nil
			}
		}
		for i := range c.nodes {
			c.start(i)
			time.Sleep(time.Second)
		}
		c.ready()
		if got := c.inc(1, "hits"); got != 2 {
			t.Errorf("the counter is %d", got)
		}
		c.converged()
		for i := range c.nodes {
			c.stop(i)
			if i == opened[0] {
				c.disks[i] = vfs.NewMem()
			}
			c.start(i)
			c.ready()
		}
		if got := c.inc(0, "hits"); got != 3 || len(opened) != 1 {
			t.Errorf("the counter is %d, and the backup was restored by %v", got, opened)
		}
	})
}

// A node whose restore fails stops. It leaves nothing that a later start would take for data.
func TestNode_Restore_Fails(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		defer c.close()
		c.inc(0, "hits")
		backup := c.mustBackup(0)
		c.stop(0)
		c.disks[0] = vfs.NewMem()
		for _, length := range []int{len(backup) - 1, len(backup), 0} {
			c.change = func(_ int, config *node.Config) {
				config.Restore = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(backup[:length])), nil }
				if length == 0 {
					config.Restore = nil
				}
			}
			c.start(0)
			if length == len(backup)-1 {
				<-c.nodes[0].Done()
				if err := c.nodes[0].Err(); err == nil || !strings.Contains(err.Error(), "restore a backup") {
					t.Errorf("the node stopped with %v", err)
				}
				continue
			}
			c.ready()
			if got := c.read(0, "hits"); got != 1 {
				t.Errorf("the counter is %d", got)
			}
			c.stop(0)
		}
	})
}

func TestRestore_Refused(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		defer c.close()
		c.inc(0, "hits")
		backup := c.mustBackup(0)
		c.stop(0)
		into := func(disk vfs.FS, service *quorate.Service, backup io.Reader) error {
			config := platform.With(node.Config{Dir: "data"}, platform.Platform{FS: disk})
			_, err := node.Restore(service, config, backup)
			return err
		}
		if err := into(c.disks[0], kv.Service, bytes.NewReader(backup)); err == nil || !strings.Contains(err.Error(), "use an empty directory") {
			t.Errorf("over the data of a node: %v", err)
		}
		if err := into(vfs.NewMem(), quorate.Define("other"), bytes.NewReader(backup)); err == nil || !strings.Contains(err.Error(), `belongs to the service "kv"`) {
			t.Errorf("to another service: %v", err)
		}
		blames := func(err error) bool { return err != nil && strings.Contains(err.Error(), "move it away") }
		// After any failure the same directory can be used for another restore.
		disk := vfs.NewMem()
		for _, at := range []int{0, 100, len(backup) / 2, len(backup) - 1} {
			damaged := slices.Clone(backup)
			damaged[at] ^= 1
			if err := into(disk, kv.Service, bytes.NewReader(damaged)); !blames(err) {
				t.Errorf("with a flipped bit in byte %d: %v", at, err)
			}
			// That is the error of a broken HTTP connection too.
			failing := io.MultiReader(bytes.NewReader(backup[:at]), iotest.ErrReader(io.ErrUnexpectedEOF))
			if err := into(disk, kv.Service, failing); !errors.Is(err, io.ErrUnexpectedEOF) || blames(err) {
				t.Errorf("with a source that fails after %d bytes: %v", at, err)
			}
		}
		if err := into(disk, kv.Service, bytes.NewReader(backup[:len(backup)-1])); !blames(err) {
			t.Errorf("without the last byte: %v", err)
		}
		source := bytes.NewReader(backup)
		full := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpMkdirAll && source.Len() < len(backup) {
				return syscall.ENOSPC
			}
			return nil
		}))
		if err := into(full, kv.Service, source); err == nil || blames(err) {
			t.Errorf("with a full disk: %v", err)
		}
		if err := into(disk, kv.Service, bytes.NewReader(backup)); err != nil {
			t.Error(err)
		}
		if err := into(disk, kv.Service, bytes.NewReader(backup)); err == nil {
			t.Error("restored a second time")
		}
		c.disks[0] = disk
		c.start(0)
		c.ready()
		if got := c.inc(0, "hits"); got != 2 {
			t.Errorf("the counter is %d", got)
		}
	})
}

// state is a state of a cluster at a log entry.
type state struct {
	index   uint64
	content string
}

// The log that several leaders have archived leads from a backup to the state at any entry, though all of
// them truncate their logs all the time. Their parts overlap and agree.
func TestRestore_ArchivedLog(t *testing.T) {
	testkit.Long(t)
	var backup []byte
	var first uint64
	var states []state
	var parts [][]byte
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.change = func(_ int, config *node.Config) {
			config.SnapshotEntries, config.TrailingEntries, config.LogRetention = 5, 1, time.Minute
		}
		for i := range c.nodes {
			c.start(i)
		}
		c.ready()
		c.inc(0, "hits")
		backup = c.mustBackup(0)
		first = mustVerify(t, backup).Index + 1
		from := first
		for round := range 3 {
			for range 20 {
				c.inc(round, "hits")
				time.Sleep(100 * time.Millisecond)
			}
			leader := c.leader()
			content, index, err := inner.Of(c.nodes[leader]).ContentHash(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			states = append(states, state{index, content})
			var part bytes.Buffer
			if err := inner.Of(c.nodes[leader]).ArchiveLog(t.Context(), &part, from, index); err != nil {
				t.Fatalf("the leader of round %d has not all entries from %d to %d: %v", round, from, index, err)
			}
			parts = append(parts, part.Bytes())
			from = index - 3
			c.stop(leader)
			c.start(leader)
			c.ready()
		}
		// What is older than Config.LogRetention goes as usual.
		time.Sleep(2 * time.Minute)
		for range 20 {
			c.inc(0, "hits")
		}
		time.Sleep(10 * time.Second)
		if c.nodes[0].Status(t.Context()).FirstIndex <= first {
			t.Error("the log was not truncated")
		}
	})
	for n := range len(parts) + 1 {
		inBubble(t, func(t *testing.T) {
			c := newCluster(t, 1)
			defer c.close()
			info, err := node.Restore(kv.Service, c.config(0), io.MultiReader(bytes.NewReader(backup), bytes.NewReader(slices.Concat(parts[:n]...))))
			if err != nil {
				t.Fatal(err)
			}
			c.start(0)
			c.ready()
			content, _, err := inner.Of(c.nodes[0]).ContentHash(t.Context())
			want := state{first - 1, mustVerify(t, backup).ContentHash}
			if n > 0 {
				want = states[n-1]
			}
			if got := (state{info.Index, content}); got != want || err != nil {
				t.Errorf("after %d parts of the log: %+v, want %+v (%v)", n, got, want, err)
			}
			if got := c.inc(0, "hits"); got != int64(20*n+2) {
				t.Errorf("the counter is %d after %d parts", got, n)
			}
		})
	}
	_, err := node.Restore(kv.Service, newCluster(t, 1).config(0), io.MultiReader(bytes.NewReader(backup), bytes.NewReader(parts[1])))
	if err == nil || !strings.Contains(err.Error(), "are missing") {
		t.Errorf("with a gap: %v", err)
	}
}
