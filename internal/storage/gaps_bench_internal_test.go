package storage

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// benchBatch is the number of calls in a batch.
const benchBatch = 100

func onDisk(b *testing.B) Options { return Options{FS: vfs.Default, Dir: b.TempDir()} }

// BenchmarkQueue_Drain takes the first row of a queue and deletes it, until the queue is empty. Ten times the rows are
// to take at most twelve times as long.
func BenchmarkQueue_Drain(b *testing.B) {
	for _, rows := range []int{100_000, 1_000_000} {
		b.Run(fmt.Sprint(rows), func(b *testing.B) {
			for range b.N {
				b.StopTimer()
				p := newPipeline(b, onDisk(b), 0)
				p.repeat(0, rows, func(i int) { p.put(0, i) })
				p.flush()
				b.StartTimer()
				p.repeat(0, rows, func(i int) { p.take(0, i, ascending) })
				b.ReportMetric(float64(p.steps)/float64(rows), "steps/row")
			}
		})
	}
}

// BenchmarkQueue_Claim adds a job, claims it and completes it, with the index of examples/jobs: a claim moves the first
// due entry to the end of its lease. After a million jobs that is to take at most twice as long as at first.
func BenchmarkQueue_Claim(b *testing.B) {
	const lease = 30_000
	for _, before := range []int{0, 1_000_000} {
		b.Run(fmt.Sprint("after ", before), func(b *testing.B) {
			p := newPipeline(b, onDisk(b), 0)
			job := func(i int) {
				now := 2 * i
				p.put(0, now)
				p.batch.Delete(Data, p.first(rowKey(0, 0), rowKey(0, now+1), ascending))
				p.put(0, now+lease+1)
				if i >= benchBatch {
					p.batch.Delete(Data, rowKey(0, now-2*benchBatch+lease+1))
				}
			}
			p.repeat(0, before, job)
			p.steps = 0
			for i := before; b.Loop(); i++ { // with b.N, the jobs before would be repeated for each trial
				p.repeat(i, i+1, job)
			}
			b.ReportMetric(float64(p.steps)/float64(b.N), "steps/op")
		})
	}
}

// repeat makes calls in batches.
func (p *pipeline) repeat(from, to int, call func(i int)) {
	for i := from; i < to; i++ {
		call(i)
		if i%benchBatch == benchBatch-1 {
			p.finish(0)
		}
	}
}
