package cli

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestGCPercent(t *testing.T) {
	for _, c := range []struct {
		heapMiB, stackMiB uint64
		want              int
	}{{0, 0, 100}, {1, 7, 100}, {1000, 8, 100}, {140, 30, 250}, {340, 90, 300}, {0, 100, 1100}} {
		if got := gcPercent(c.heapMiB<<20, c.stackMiB<<20); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

// waitDeep waits with a stack of at least so many KiB.
func waitDeep(ctx context.Context, kib int) byte {
	var frame [1 << 10]byte
	if kib == 0 {
		<-ctx.Done()
		return 0
	}
	frame[kib%len(frame)] = waitDeep(ctx, kib-1)
	return frame[kib/2%len(frame)]
}

func percentInUse() int {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}

func TestPaceCollector(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(defaultGCPercent))
	for _, c := range []struct {
		variable string
		before   int
		rises    bool
	}{{"", defaultGCPercent, true}, {"100", defaultGCPercent, false}, {"", 80, false}} {
		t.Setenv("GOGC", c.variable)
		debug.SetGCPercent(c.before)
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			running.Go(func() { paceCollector(ctx) })
			running.Go(func() { waitDeep(ctx, 4*stackBytesMin>>10) })
			synctest.Wait()
			runtime.GC()
			time.Sleep(2 * paceInterval)
			if got := percentInUse(); (got > c.before) != c.rises || got < c.before {
				t.Errorf("%+v: with large stacks, GOGC is %d", c, got)
			}
			cancel()
			running.Wait()
			if got := percentInUse(); got != c.before {
				t.Errorf("%+v: at the end, GOGC is %d", c, got)
			}
		})
	}
}

func TestPaceCollector_KeepsALaterSetting(t *testing.T) {
	const own = 80
	defer debug.SetGCPercent(debug.SetGCPercent(defaultGCPercent))
	t.Setenv("GOGC", "")
	for _, after := range []time.Duration{0, 2 * paceInterval} {
		debug.SetGCPercent(defaultGCPercent)
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			running.Go(func() { paceCollector(ctx) })
			running.Go(func() { waitDeep(ctx, 4*stackBytesMin>>10) })
			synctest.Wait()
			runtime.GC()
			time.Sleep(after)
			synctest.Wait()
			debug.SetGCPercent(own)
			time.Sleep(2 * paceInterval)
			during := percentInUse()
			cancel()
			running.Wait()
			if end := percentInUse(); during != own || end != own {
				t.Errorf("set to %d after %v, GOGC is %d, and %d at the end", own, after, during, end)
			}
		})
	}
}
