package stats_test

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/stats"
)

func TestDurations_Quantile(t *testing.T) {
	var h stats.Durations
	if got := stats.Quantile(h.Read().Counts, 0.5); got != 0 {
		t.Errorf("the median of nothing is %v", got)
	}
	h.Observe(time.Millisecond, 50) // a bound belongs to the bucket below it
	h.Observe(30*time.Millisecond, 49)
	h.Observe(time.Hour, 1)
	read := h.Read()
	for q, want := range map[float64]time.Duration{0.25: 750 * time.Microsecond, 0.5: time.Millisecond, 0.99: 50 * time.Millisecond, 1: 10 * time.Second} {
		if got := stats.Quantile(read.Counts, q); got != want {
			t.Errorf("quantile %v is %v, want %v", q, got, want)
		}
	}
	if read.Count() != 100 || read.Sum != 3601.52 {
		t.Errorf("%d durations have the sum %v", read.Count(), read.Sum)
	}
}

func TestSizes_Buckets(t *testing.T) {
	var h stats.Sizes
	for _, size := range []int{1, 2, 3, 4, 5, 4096, 4097} {
		h.Observe(size)
	}
	if read, want := h.Read(), []uint64{1, 1, 2, 1, 0, 0, 0, 0, 0, 0, 0, 0, 1, 1}; !slices.Equal(read.Counts, want) || read.Bounds[12] != 4096 {
		t.Errorf("the histogram is %+v, want the counts %v", read, want)
	}
}
