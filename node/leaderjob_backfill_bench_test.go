package node_test

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/rows"
)

// BenchmarkBackfill copies a table on three nodes with real disks: once while they are idle, and once beside a single writer.
// ns/row is that of the idle run, and must not grow with the rows. The share of its rate that the writer keeps must be at least
// 0.5. The memory is the largest live heap of all three nodes, which only the caches of the storage may raise.
func BenchmarkBackfill(b *testing.B) {
	for _, count := range []int{20_000, 200_000, 2_000_000} {
		b.Run(fmt.Sprint("rows=", count), func(b *testing.B) {
			c := newCopying(b, count)
			control := func(written int) bool { return written < 2000 }
			var idle, busy time.Duration
			var alone, during float64
			for b.Loop() {
				began := c.restart()
				for c.isRunning() {
					time.Sleep(time.Millisecond)
				}
				idle += time.Since(began)

				time.Sleep(time.Second) // a backfill that begins again sooner pauses after its first step
				alone += singleWriterRate(b, c.leader, control) / 2
				began = c.restart()
				during += singleWriterRate(b, c.leader, func(written int) bool { return written%16 != 0 || c.isRunning() })
				busy += time.Since(began)
				alone += singleWriterRate(b, c.leader, control) / 2
			}
			b.ReportMetric(float64(idle)/float64(b.N*count), "ns/row")
			b.ReportMetric(float64(busy)/float64(b.N*count), "ns/row-beside-writer")
			b.ReportMetric(during/alone, "kept")
			b.ReportMetric(during/float64(b.N), "writes/s")
			b.ReportMetric(float64(c.heapPeak)/(1<<20), "heap-MiB")
		})
	}
}

// copying is a cluster with a backfill that copies a table.
type copying struct {
	b        *testing.B
	leader   *node.Node
	backfill quorate.Backfill
	heapPeak uint64
}

func newCopying(b *testing.B, count int) *copying {
	source, copies := quorate.NewTable[int, string]("source"), quorate.NewTable[int, string]("copies")
	c := &copying{b: b, backfill: quorate.NewBackfill(source, "copy", func(tx *quorate.Tx, key int, row string) error {
		copies.Put(tx, key, row)
		return nil
	})}
	c.leader, _ = threeOnDiskWith(b, quorate.Define("copying", kv.Service, copies, c.backfill))
	const batch = 2000
	row := strings.Repeat("r", 100)
	for first := 0; first < count; first += batch {
		mustWrite(b, c.leader, func(tx *quorate.Tx) {
			for key := first; key < first+batch; key++ {
				source.Put(tx, key, row)
			}
		})
	}
	runtime.GC()
	return c
}

// restart makes the backfill begin again, and returns when that was.
func (c *copying) restart() time.Time {
	key := rows.Key{Table: "source", Key: []byte("0")}
	if _, err := rows.New(c.leader, nil).Put(testkit.Context(c.b), "", key, rows.Change{Row: []byte(`"edited"`)}); err != nil {
		c.b.Fatal(err)
	}
	return time.Now()
}

// isRunning reports whether the backfill is incomplete, and samples the heap.
func (c *copying) isRunning() (running bool) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	c.heapPeak = max(c.heapPeak, live[0].Value.Uint64())
	err := c.leader.View(c.b.Context(), func(view *quorate.View) error {
		running = !c.backfill.Complete(view)
		return nil
	}, quorate.Stale(time.Hour))
	if err != nil {
		c.b.Fatal(err)
	}
	return running
}
