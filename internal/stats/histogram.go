package stats

import (
	"math/bits"
	"slices"
	"sync/atomic"
	"time"
)

// bounds is the upper bounds of the buckets of Durations. One more bucket has all longer ones.
var bounds = [...]time.Duration{
	50 * time.Microsecond, 100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond,
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond, time.Second, 2500 * time.Millisecond, 5 * time.Second, 10 * time.Second,
}

// Durations is a histogram from 50 µs to 10 s. The zero value is empty.
type Durations struct {
	counts [len(bounds) + 1]atomic.Uint64
	// micros is the sum. In nanoseconds it would overflow after three days with 65,536 calls under way.
	micros atomic.Uint64
}

// Observe counts a duration n times.
func (h *Durations) Observe(d time.Duration, n int) {
	if n == 0 {
		return
	}
	i, _ := slices.BinarySearch(bounds[:], d)
	h.counts[i].Add(uint64(n))
	h.micros.Add(uint64(max(d, 0).Microseconds()) * uint64(n))
}

// Since counts the time since a moment.
func (h *Durations) Since(began time.Time) { h.Observe(time.Since(began), 1) }

// Read returns the histogram in seconds.
func (h *Durations) Read() Histogram {
	read := Histogram{Counts: load(h.counts[:]), Sum: float64(h.micros.Load()) / 1e6}
	for _, bound := range bounds {
		read.Bounds = append(read.Bounds, bound.Seconds())
	}
	return read
}

// Quantile estimates a quantile from the counts of a Durations, as Prometheus does: within its bucket, durations are
// taken to be spread evenly. It returns 0 if nothing was counted.
func Quantile(counts []uint64, q float64) time.Duration {
	rank, lower := q*float64(Histogram{Counts: counts}.Count()), time.Duration(0)
	if rank == 0 {
		return 0
	}
	for i, count := range counts[:min(len(counts), len(bounds))] {
		if rank <= float64(count) {
			return lower + time.Duration(float64(bounds[i]-lower)*rank/float64(count))
		}
		rank, lower = rank-float64(count), bounds[i]
	}
	return lower
}

// sizeBuckets is the number of bounds of Sizes: 1, 2, 4 and so on up to 4,096.
const sizeBuckets = 13

// Sizes is a histogram of numbers from 1 to 4,096. The zero value is empty.
type Sizes struct {
	counts [sizeBuckets + 1]atomic.Uint64
	sum    atomic.Uint64
}

// Observe counts a size.
func (h *Sizes) Observe(size int) {
	h.counts[min(bits.Len(uint(max(size, 1)-1)), sizeBuckets)].Add(1)
	h.sum.Add(uint64(size))
}

// Read returns the histogram.
func (h *Sizes) Read() Histogram {
	read := Histogram{Counts: load(h.counts[:]), Sum: float64(h.sum.Load())}
	for i := range sizeBuckets {
		read.Bounds = append(read.Bounds, float64(int(1)<<i))
	}
	return read
}

// Histogram is the counts of a histogram at one moment.
type Histogram struct {
	// Counts[i] is the number of values above Bounds[i-1] and up to Bounds[i]. The last count has no upper bound.
	Bounds []float64
	Counts []uint64
	Sum    float64
}

// Count returns the number of values.
func (h Histogram) Count() (total uint64) {
	for _, count := range h.Counts {
		total += count
	}
	return total
}

func load(counts []atomic.Uint64) []uint64 {
	loaded := make([]uint64, len(counts))
	for i := range counts {
		loaded[i] = counts[i].Load()
	}
	return loaded
}
