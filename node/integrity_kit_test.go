package node_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

const (
	// verifyInterval is short, since virtual minutes cost real time.
	verifyInterval = 4 * time.Second
	coldKeys       = 12
)

// document is long enough for an append to be logged as a patch.
var document = "balance=100" + strings.Repeat(".", 2000)

// inFilledCluster runs f with named nodes whose tables have the key doc, and values that nothing reads. Node 0 leads.
func inFilledCluster(t *testing.T, n int, change func(int, *node.Config), f func(c *cluster)) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, n)
		c.change = func(i int, config *node.Config) {
			config.Name, config.VerifyInterval = host(i), verifyInterval
			config.SnapshotEntries, config.TrailingEntries = 50, 20
			if change != nil {
				change(i, config)
			}
		}
		defer func() {
			for _, n := range c.nodes {
				if n != nil {
					_ = n.Close(t.Context()) // some have stopped with an error
				}
			}
		}()
		for i := range n {
			c.start(i)
		}
		c.ready()
		c.putValue("doc", []byte(document))
		for key := range coldKeys {
			c.putValue(fmt.Sprint("cold", key), coldValue(key))
		}
		for range 70 { // a snapshot flushes the values
			c.inc(0, "filler")
		}
		time.Sleep(time.Second)
		c.makeLeader(0)
		f(c)
	})
}

func coldValue(key int) []byte {
	value := make([]byte, 4<<10) // Pebble's diagnosis of a damaged block takes quadratic time
	rand.NewChaCha8([32]byte{byte(key)}).Read(value)
	return value
}

func (c *cluster) putValue(key string, value []byte) {
	c.t.Helper()
	if _, err := quorate.Do(c.t.Context(), c.nodes[0], kv.Put{Key: kv.Key(key), Value: values.Bytes(value)}); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) makeLeader(i int) {
	c.t.Helper()
	if err := c.nodes[i].MakeLeader(c.t.Context(), host(i)); err != nil {
		c.t.Fatal(err)
	}
	c.ready()
}

// folders returns the paths in the data directory of a node that begin with a prefix.
func (c *cluster) folders(i int, prefix string) (paths []string) {
	names, _ := c.disks[i].List("data")
	slices.Sort(names)
	for _, name := range names {
		if strings.HasPrefix(name, prefix) {
			paths = append(paths, "data/"+name)
		}
	}
	return paths
}

// fileIn returns the last file of a folder whose name has a prefix.
func (c *cluster) fileIn(i int, folder, prefix string) string {
	c.t.Helper()
	names, _ := c.disks[i].List(folder)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
	if len(names) == 0 {
		c.t.Fatalf("node %d has no %s in %s", i, prefix, folder)
	}
	return folder + "/" + slices.Max(names)
}

// overwrite inverts three bytes of a file in place.
func (c *cluster) overwrite(i int, path string, offset int) {
	c.t.Helper()
	data := []byte(readFile(c.t, c.disks[i], path))[offset:][:3]
	for k := range data {
		data[k] ^= 0xff
	}
	file, err := c.disks[i].OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		c.t.Fatal(err)
	}
	defer file.Close()
	if _, err := file.WriteAt(data, int64(offset)); err != nil {
		c.t.Fatal(err)
	}
}

// rot damages a cold value in the tables of a node.
func (c *cluster) rot(i, key int) {
	c.t.Helper()
	folder := c.folders(i, "state-")[0]
	names, _ := c.disks[i].List(folder)
	for _, name := range names {
		path := folder + "/" + name
		if !strings.HasSuffix(name, ".sst") {
			continue
		}
		if at := strings.Index(readFile(c.t, c.disks[i], path), string(coldValue(key)[2000:2032])); at >= 0 {
			c.overwrite(i, path, at)
			return
		}
	}
	c.t.Fatalf("no table of node %d has the value", i)
}

// rewrite changes the state of a stopped node so that all checksums are right, as a flip in the memtable does. change gets
// the key and the value of doc.
func (c *cluster) rewrite(i int, change func(b *storage.Batch, meta *storage.Meta, key, value []byte)) {
	c.t.Helper()
	store, err := storage.Open(storage.Options{FS: c.disks[i], Dir: c.folders(i, "state-")[0], Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		c.t.Fatal(err)
	}
	view, meta := store.View(), store.Meta()
	batch := view.Begin()
	for key, value := range view.Scan(nil, nil) {
		if bytes.Contains(value, []byte("balance=")) {
			change(batch, &meta, key, value)
		}
	}
	batch.Accept()
	err = batch.Commit(meta)
	view.Release()
	for _, err := range []error{err, store.Flush(), store.Close()} {
		if err != nil {
			c.t.Fatal(err)
		}
	}
}

// flip restarts a node with another balance in doc.
func (c *cluster) flip(i int, balance string) {
	c.t.Helper()
	c.stop(i)
	c.rewrite(i, func(b *storage.Batch, _ *storage.Meta, key, value []byte) {
		b.Set(storage.Data, key, bytes.Replace(value, []byte("100"), []byte(balance), 1))
	})
	c.start(i)
}

// await waits for a condition.
func (c *cluster) await(what string, holds func() bool) {
	c.t.Helper()
	for began := time.Now(); !holds(); time.Sleep(100 * time.Millisecond) {
		if time.Since(began) < time.Minute {
			continue
		}
		for i, n := range c.nodes {
			if n != nil {
				c.t.Logf("node %d: health %v, damage %+v, repairs %+v", i, n.Health(), n.Integrity().Damage, n.Integrity().Repairs)
			}
		}
		c.t.Fatalf("%s: not within a minute", what)
	}
}

// repaired waits until a node serves after a number of repairs, and returns the last one.
func (c *cluster) repaired(i int, count uint64) node.Repair {
	c.t.Helper()
	c.await(fmt.Sprintf("repair %d of node %d", count, i), func() bool {
		now := c.nodes[i].Integrity()
		return now.RepairCount >= count && now.Damage == nil && c.nodes[i].Health() == nil
	})
	now := c.nodes[i].Integrity()
	if now.RepairCount != count {
		c.t.Fatalf("node %d has made %d repairs, want %d: %+v", i, now.RepairCount, count, now.Repairs)
	}
	return now.Repairs[len(now.Repairs)-1]
}

// mustBeSound checks that all running nodes have the right values, and that a verification finds nothing.
func (c *cluster) mustBeSound(doc string) {
	c.t.Helper()
	c.ready()
	c.converged()
	for i, n := range c.nodes {
		if n == nil {
			continue
		}
		if got, err := quorate.Ask(c.t.Context(), n, kv.Get{Key: "doc"}); err != nil || got.String() != doc {
			c.t.Errorf("node %d has the document %.12v…, %d bytes (%v)", i, got, len(got.String()), err)
		}
	}
	if !slices.Contains(c.nodes, nil) {
		if found, err := c.nodes[0].Verify(c.t.Context()); err != nil || found.Err() != nil {
			c.t.Errorf("Verify: %v, %v", err, found.Err())
		}
	}
}

// keepCounting increments a counter through a node until stop is called, which checks that each increment has counted once.
func (c *cluster) keepCounting(through int) (stop func()) {
	var done atomic.Bool
	var counting sync.WaitGroup
	n, count := c.nodes[through], int64(0)
	counting.Go(func() {
		for ; !done.Load(); time.Sleep(40 * time.Millisecond) {
			got, err := quorate.Do(c.t.Context(), n, kv.Inc{Key: "load"})
			if count++; err != nil || got != count {
				c.t.Errorf("increment %d: %d, %v", count, got, err)
				return
			}
		}
	})
	stop = sync.OnceFunc(func() {
		done.Store(true)
		counting.Wait()
	})
	return stop
}

// forceLeader restarts each leader until a node is elected. MakeLeader refuses a suspect node.
func (c *cluster) forceLeader(wanted int) {
	c.t.Helper()
	for range 500 {
		leader := c.leader()
		if leader == wanted {
			return
		}
		time.Sleep(time.Second) // a shorter log would lose each election
		c.isolate(leader)       // a handover would choose the same successor each time
		c.stop(leader)
		for other := range c.nodes {
			c.net.Break(host(leader), host(other))
		}
		c.heal()
		c.start(leader)
	}
	c.t.Fatalf("node %d is not elected", wanted)
}
