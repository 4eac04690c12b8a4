package feed_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/seeds"
)

// follow watches the keys with a prefix until the test ends, and calls got for each page.
func (n *node) follow(ctx context.Context, running *sync.WaitGroup, prefix string, got func(changes)) {
	after := n.revision()
	running.Go(func() {
		for c := range table.Watch(ctx, n, after, quorate.Prefix(prefix)) {
			got(c)
		}
	})
}

// writeQuietKey writes the quiet key every 100 ms, between entries with so many calls on busy keys, of which one is
// always under way. Each write must raise seen before any time passes.
func (n *node) writeQuietKey(rounds int64, calls int, seen *atomic.Int64) {
	n.t.Helper()
	n.writing.Store(true)
	var batch []func(*quorate.Tx)
	for i := range calls {
		batch = append(batch, put(fmt.Sprint("busy", i), "1"))
	}
	for round := range rounds {
		for range 20 {
			n.write(batch...)
			time.Sleep(5 * time.Millisecond)
		}
		n.write(put("quiet", "1"))
		synctest.Wait()
		if seen.Load() != round+1 {
			n.t.Fatalf("change %d of the quiet key is late", round)
		}
	}
}

func TestWatch_QuietKey_IsNotDelayed(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // the rates depend on it
	for name, crowd := range map[string]struct {
		calls  int // in each entry
		prefix func(watcher int) string
	}{
		"of all keys, beside busy writers": {10, func(int) string { return "busy" }},
		"of one key, beside busy writers":  {10, func(i int) string { return fmt.Sprint("busy", i%10) }},
		"beside one writer":                {1, func(int) string { return "busy" }},
		"of other keys":                    {10, func(i int) string { return fmt.Sprint("idle", i) }},
	} {
		t.Run("100 watchers "+name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, n *node) {
				var running sync.WaitGroup
				defer running.Wait()
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				var pages, seen atomic.Int64
				for i := range 100 {
					n.follow(ctx, &running, crowd.prefix(i), func(changes) { pages.Add(1) })
				}
				n.follow(ctx, &running, "quiet", func(c changes) { seen.Add(int64(len(c.Rows))) })
				n.writeQuietKey(20, crowd.calls, &seen)
				if pages.Load() > 10_000 { // of 40,000 without pacing
					t.Errorf("the other watchers got %d pages", pages.Load())
				}
			})
		})
	}
}

// Each burst of the writers leaves less debt than the pause after it pays.
func TestWatch_BesideBurstsOfWriters_IsNotDelayed(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // the rates depend on it
	inBubble(t, func(t *testing.T, n *node) {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		const watchers = 150
		var rows, seen atomic.Int64
		for range watchers {
			n.follow(ctx, &running, "quiet", func(c changes) {
				if rows.Add(int64(len(c.Rows)))%watchers == 0 {
					seen.Add(int64(len(c.Rows)))
				}
			})
		}
		for range 6 {
			seen.Store(0)
			n.writeQuietKey(10, 10, &seen)
			n.writing.Store(false)
			time.Sleep(3 * time.Second)
		}
	})
}

// Watchers of overlapping ranges wait while random keys are written. Each gets exactly its changes.
func TestWatch_Waiting_GetTheirChanges(t *testing.T) {
	for seed := range seeds.From(t, 5) {
		inBubble(t, func(t *testing.T, n *node) {
			random := rand.New(rand.NewPCG(seed, 0))
			key := func(length int) string { return fmt.Sprintf("%08b", random.IntN(256))[:length] }
			var running sync.WaitGroup
			ctx, cancel := context.WithCancel(t.Context())
			var prefixes [20]string
			var got, want [len(prefixes)][]string
			for i := range prefixes {
				prefixes[i] = key(random.IntN(9))
				n.follow(ctx, &running, prefixes[i], func(c changes) {
					for _, row := range c.Rows {
						got[i] = append(got[i], *row.Row)
					}
				})
			}
			for entry := range 60 {
				var batch []func(*quorate.Tx)
				for call := range 1 + random.IntN(80) {
					k, value := fmt.Sprint(key(8), "/", call), fmt.Sprint(entry, call)
					batch = append(batch, put(k, value))
					for i, prefix := range prefixes {
						if strings.HasPrefix(k, prefix) {
							want[i] = append(want[i], value)
						}
					}
				}
				n.write(batch...)
				time.Sleep([]time.Duration{0, 0, 0, 0, 60 * time.Millisecond, 3 * time.Second}[random.IntN(6)])
			}
			time.Sleep(time.Minute)
			cancel()
			running.Wait()
			for i := range got {
				if !slices.Equal(got[i], want[i]) {
					t.Errorf("seed %d: the watcher of %q got %d changes, and not its %d", seed, prefixes[i], len(got[i]), len(want[i]))
				}
			}
		})
	}
}

// While a watcher handles a page, nobody decodes the log for it. That must not make it a busy one.
func TestWatch_QuietKey_MayPauseBetweenPages(t *testing.T) {
	inBubble(t, func(t *testing.T, n *node) {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for range 30 {
			n.follow(ctx, &running, "busy", func(changes) {})
		}
		var seen atomic.Int64
		n.follow(ctx, &running, "quiet", func(c changes) {
			seen.Add(int64(len(c.Rows)))
			time.Sleep(90 * time.Millisecond)
		})
		n.writeQuietKey(6, 40, &seen)
	})
}
