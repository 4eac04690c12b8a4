package node_test

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/test/wallets"
	"github.com/quorate/quorate/node"
)

// BenchmarkMigration migrates a table on one idle node with a real disk. The time is from Open until the last row is
// converted, and ns/row must not grow with the rows. The memory is the largest live heap meanwhile, which only
// the caches of the storage may raise. Without cgo they are part of that heap.
func BenchmarkMigration(b *testing.B) {
	for _, rows := range []int64{100_000, 1_000_000, 3_000_000} {
		b.Run(fmt.Sprint(rows), func(b *testing.B) {
			var peak uint64
			for b.Loop() {
				peak = max(peak, migrateRows(b, rows))
			}
			b.ReportMetric(float64(b.Elapsed())/float64(int64(b.N)*rows), "ns/row")
			b.ReportMetric(float64(peak)/(1<<20), "heap-MiB")
		})
	}
}

// migrateRows fills, migrates and checks a table. It returns the largest live heap during the migration.
func migrateRows(b *testing.B, rows int64) (peak uint64) {
	b.StopTimer()
	defer b.StartTimer()
	config := node.Config{Dir: b.TempDir(), Peer: testkit.FreeAddr(b), Alone: true, ElectionTimeout: 20 * time.Millisecond}
	run := func(release *quorate.Service, use func(n *node.Node)) {
		n, err := node.Open(b.Context(), release, config)
		if err != nil {
			b.Fatal(err)
		}
		defer func() {
			if err := n.Close(b.Context()); err != nil {
				b.Error(err)
			}
		}()
		use(n)
	}
	var load *wallets.Load
	run(wallets.Old, func(n *node.Node) { load = wallets.Fill(b, n, rows) })
	runtime.GC()
	b.StartTimer()
	run(wallets.Migrating, func(n *node.Node) {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		for left := n.Status(b.Context()).Migrations; len(left) > 0; {
			before := left
			testkit.WaitFor(b, "the migration makes progress", func() error {
				if left = n.Status(b.Context()).Migrations; slices.Equal(left, before) {
					return fmt.Errorf("it stays at %+v", left)
				}
				return nil
			})
			metrics.Read(live)
			peak = max(peak, live[0].Value.Uint64())
		}
		b.StopTimer()
		peak = max(peak, memoryInUse())
	})
	run(wallets.Final, func(n *node.Node) { load.Audit(n) })
	return peak
}
