//go:build long

package backup_test

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// BenchmarkRestore backs a node up to a directory with a Scheduler, and restores it from there. The time per GB and
// the memory must not grow with the size. The values are random, 1,000 bytes each.
//
//	state  a backup of the whole size, which includes reading it back, and its restore
//	log    a backup of the empty state, and a restore that replays the whole size from the archived log
//
// The node is deleted before the restore, so a run needs a little more than twice its size in TMPDIR.
func BenchmarkRestore(b *testing.B) {
	for _, kind := range []struct {
		name  string
		store func(*benchRun)
	}{{"state", (*benchRun).backUp}, {"log", (*benchRun).archive}} {
		for _, size := range []struct {
			name  string
			bytes int64
		}{{"100MB", 1e8}, {"1GB", 1e9}, {"10GB", 1e10}} {
			b.Run(kind.name+"/"+size.name, func(b *testing.B) {
				for b.Loop() {
					r := benchRun{B: b, bytes: size.bytes, dir: b.TempDir()}
					r.store = backup.Dir(filepath.Join(r.dir, "backups"))
					kind.store(&r)
					r.check(os.RemoveAll(filepath.Join(r.dir, "source")))
					r.restore()
					r.check(os.RemoveAll(r.dir))
				}
				b.ReportMetric(0, "ns/op") // it would include the filling
			})
		}
	}
}

// benchRun is one iteration of BenchmarkRestore.
type benchRun struct {
	*testing.B
	bytes int64
	dir   string
	store backup.Store
	// hash is the content hash of the source, and backupBytesMin and backupBytesMax bound the size of its backup.
	hash                           string
	backupBytesMin, backupBytesMax int64
}

const (
	benchValueBytes = 1000
	// benchBatch is the number of values in a log entry.
	benchBatch = 200
)

func (r *benchRun) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// with runs a node in a subdirectory while use runs.
func (r *benchRun) with(name string, config node.Config, use func(*node.Node)) {
	config.Dir, config.Peer, config.Alone, config.CallTimeout = filepath.Join(r.dir, name), testkit.FreeAddr(r), true, testkit.Timeout
	n, err := node.Open(r.Context(), kv.Service, config)
	r.check(err)
	defer func() { r.check(n.Close(context.Background())) }()
	use(n)
}

// schedule runs a Scheduler until stop is called. await waits until its status meets a condition.
func (r *benchRun) schedule(n *node.Node) (await func(func(node.BackupStatus) bool), stop func()) {
	s, err := backup.NewScheduler(backup.Schedule{Store: r.store, Every: 24 * time.Hour})
	r.check(err)
	ctx, cancel := context.WithCancel(r.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx, n) })
	await = func(condition func(node.BackupStatus) bool) {
		for status := s.Status(); !condition(status); status = s.Status() {
			if status.Failures > 0 {
				r.Fatal(status.Error)
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	return await, func() {
		cancel()
		running.Wait()
	}
}

func hasBackup(s node.BackupStatus) bool { return !s.Last.IsZero() }

// put writes random values to the keys of the numbers from first to before end.
func (r *benchRun) put(n *node.Node, first, end int, key func(int) uint64) {
	random, value := rand.NewChaCha8([32]byte{byte(first), byte(first >> 8), byte(first >> 16), byte(first >> 24)}), make([]byte, benchValueBytes)
	for from := first; from < end; from += benchBatch {
		ctx, cancel := context.WithTimeout(r.Context(), testkit.Timeout) // the disk may be slower than the writer
		r.check(n.Update(ctx, func(tx *quorate.Tx) error {
			for i := from; i < min(from+benchBatch, end); i++ {
				random.Read(value)
				if _, err := (kv.Put{Key: kv.Key(fmt.Sprintf("%016x", key(i))), Value: values.Bytes(string(value))}).Apply(tx); err != nil {
					return err
				}
			}
			return nil
		}))
		cancel()
	}
}

func (r *benchRun) contentHash(n *node.Node) string {
	hash, _, err := inner.Of(n).ContentHash(r.Context())
	r.check(err)
	return hash
}

// backUp fills a node in the order of its keys and with a short log, which is quickest, and measures a backup.
func (r *benchRun) backUp() {
	config := node.Config{SnapshotEntries: 64, TrailingEntries: 1}
	r.with("source", config, func(n *node.Node) {
		r.put(n, 0, int(r.bytes/benchValueBytes), func(i int) uint64 { return uint64(i) })
	})
	r.with("source", config, func(n *node.Node) {
		r.hash = r.contentHash(n)
		r.measure("backup", func() {
			await, stop := r.schedule(n)
			defer stop()
			await(hasBackup)
		})
	})
	r.backupBytesMin, r.backupBytesMax = r.bytes, 2*r.bytes
}

// archive writes to keys in a scattered order, as clients do, after a backup of the empty state.
func (r *benchRun) archive() {
	r.with("source", node.Config{LogRetention: backup.LogRetention}, func(n *node.Node) {
		await, stop := r.schedule(n)
		defer stop()
		await(hasBackup)
		// The writer stays at most two steps ahead of the archived log, since a gap would cause another backup.
		const step = 1e8 / benchValueBytes
		var previous time.Time
		for first := 0; first < int(r.bytes/benchValueBytes); first += step {
			r.put(n, first, first+step, func(i int) uint64 { return bits.Reverse64(uint64(i)) })
			await(func(s node.BackupStatus) bool { return s.Archived.After(previous) })
			previous = time.Now()
		}
		r.hash = r.contentHash(n)
	})
	r.backupBytesMax = 1 << 20
}

// restore measures a restore of the newest state, and compares that with the source.
func (r *benchRun) restore() {
	r.measure("restore", func() {
		state, err := backup.OpenAt(r.Context(), r.store, kv.Service.Name(), backup.Point{})
		r.check(err)
		_, err = node.Restore(kv.Service, node.Config{Dir: filepath.Join(r.dir, "restored")}, state)
		r.check(errors.Join(err, state.Close()))
		if state.Size() < r.backupBytesMin || state.Size() > r.backupBytesMax {
			r.Fatalf("the backup has %d bytes", state.Size())
		}
	})
	r.with("restored", node.Config{}, func(n *node.Node) {
		if hash := r.contentHash(n); hash != r.hash {
			r.Fatalf("the restored state has the hash %s, and the source had %s", hash, r.hash)
		}
	})
}

// measure reports the time of a phase, its processor time, and the peaks of the live heap and the resident memory
// of the process. Without cgo, the caches of the storage are part of the heap.
func (r *benchRun) measure(phase string, run func()) {
	debug.FreeOSMemory()
	var heap, resident uint64
	sampling, stop := context.WithCancel(r.Context())
	defer stop()
	var sampler sync.WaitGroup
	sampler.Go(func() {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		for ; sampling.Err() == nil; time.Sleep(20 * time.Millisecond) {
			metrics.Read(live)
			heap = max(heap, live[0].Value.Uint64())
			resident = max(resident, r.residentBytes())
		}
	})
	began, used := time.Now(), r.processorTime()
	run()
	gigabytes := float64(r.bytes) / 1e9
	r.ReportMetric(time.Since(began).Seconds()/gigabytes, phase+"-s/GB")
	r.ReportMetric((r.processorTime()-used).Seconds()/gigabytes, phase+"-cpu-s/GB")
	stop()
	sampler.Wait()
	r.ReportMetric(float64(heap)/(1<<20), phase+"-heap-MiB")
	r.ReportMetric(float64(resident)/(1<<20), phase+"-rss-MiB")
}

func (r *benchRun) processorTime() time.Duration {
	var used syscall.Rusage
	r.check(syscall.Getrusage(syscall.RUSAGE_SELF, &used))
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

func (r *benchRun) residentBytes() uint64 {
	var total, pages uint64
	text, err := os.ReadFile("/proc/self/statm")
	if err == nil {
		_, err = fmt.Sscan(string(text), &total, &pages)
	}
	if err != nil {
		r.Error(err)
	}
	return pages * uint64(os.Getpagesize())
}
