package statemachine_test

import (
	"fmt"
	"log/slog"
	"runtime"
	"runtime/metrics"
	"strconv"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// BenchmarkRehearsal rehearses a Move on a real disk, with the search for colliding keys. ns/row may not rise with the
// rows. The live heap may grow by the set of keys, 5 MiB, and without cgo by the block cache of the storage, 64 MiB.
func BenchmarkRehearsal(b *testing.B) {
	for _, rows := range []int64{200_000, 2_000_000} {
		b.Run(fmt.Sprint(rows), func(b *testing.B) {
			machine := machineBeforeMove(b, rows)
			scratch := storage.Scratch{FS: vfs.Default, Dir: b.TempDir()}
			runtime.GC()
			before := liveHeapBytes()
			peak := before
			for b.Loop() {
				r := machine.NewRehearsal(machine.Migrations())
				err := r.Run(b.Context(), scratch, func() error {
					peak = max(peak, liveHeapBytes())
					return nil
				})
				if err != nil || r.Failure.Err() != nil || r.Done != uint64(rows) {
					b.Fatalf("after %d rows: %v, %v", r.Done, err, r.Failure.Err())
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(int64(b.N)*rows), "ns/row")
			b.ReportMetric(float64(peak-before)/(1<<20), "heap-MiB")
		})
	}
}

func liveHeapBytes() uint64 {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	return live[0].Value.Uint64()
}

// machineBeforeMove returns a machine whose release moves a table of so many rows.
func machineBeforeMove(b *testing.B, rows int64) *statemachine.Machine {
	check := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	log := slog.New(slog.DiscardHandler)
	store, err := storage.Open(storage.Options{FS: vfs.Default, Dir: b.TempDir(), Log: log})
	check(err)
	old, moved := quorate.NewTable[int64, int64]("old"), quorate.NewTable[string, int64]("moved")
	config := statemachine.Config{Service: quorate.Define("bench", old), Store: store, Limits: statemachine.DefaultLimits, Log: log, Timeout: time.Minute}
	const batch = 10_000
	filler := statemachine.New(config)
	for i := range rows / batch {
		x, err := filler.Execute(logtime.Stamp{Time: 1, Term: 1}, []quorate.Call{bridge.Function(config.Service, func(tx *quorate.Tx) error {
			for id := i * batch; id < (i+1)*batch; id++ {
				old.Put(tx, id, id)
			}
			return nil
		})})
		check(err)
		_, err = filler.Merge([]statemachine.Entry{{Index: uint64(i + 1), Term: 1, Data: x.Entry}})
		check(err)
	}
	flushed, err := filler.FlushedView()
	check(err)
	flushed.Release()
	config.Service = quorate.Define("bench", quorate.Move(old, moved, func(id, n int64) (string, int64) { return strconv.FormatInt(id, 10), n }, nil))
	machine := statemachine.New(config)
	b.Cleanup(func() { check(machine.Close()) })
	return machine
}
