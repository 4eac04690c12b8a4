package cli

import (
	"context"
	"log/slog"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// heapShare is the part of the memory of the container or machine that the Go heap may fill before
// garbage is collected more often. The caches of the state are outside the heap. The variable
// GOMEMLIMIT overrides it.
const heapShare = 0.6

func limitMemory(log *slog.Logger) {
	machine := memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)
	if _, err := memlimit.Set(memlimit.WithRatio(heapShare), memlimit.WithProvider(machine)); err != nil {
		log.Debug("cannot determine the memory size", slog.Any("error", err))
	}
}

// Most of a node's heap has no pointers, so a garbage collection is cheap unless it must scan the stacks of thousands
// of goroutines, such as those of waiting calls. Unrelated calls would pay for that. The program therefore collects
// less often while the stacks are large. The memory limit still applies.
const (
	defaultGCPercent = 100
	// stackBytesMin is the size of all stacks from which collections become rarer: about 1,000 waiting calls.
	stackBytesMin = 8 << 20
	// garbagePerStackByte is the additional garbage that may accumulate between two collections.
	garbagePerStackByte = 10
	// gcPercentStep avoids small changes, each of which pauses all goroutines.
	gcPercentStep = 50
	paceInterval  = time.Second
)

// gcPercent returns the GOGC for the live heap and the stacks that the last collection found.
func gcPercent(heapBytes, stackBytes uint64) int {
	if stackBytes < stackBytesMin {
		return defaultGCPercent
	}
	extra := int(100 * garbagePerStackByte * stackBytes / (heapBytes + stackBytes))
	return defaultGCPercent + extra - extra%gcPercentStep
}

// paceCollector keeps GOGC at gcPercent until ctx ends. It leaves GOGC alone once the user or the program has set it.
func paceCollector(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	samples := []metrics.Sample{{Name: "/gc/gogc:percent"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}}
	current := defaultGCPercent
	ticker := time.NewTicker(paceInterval)
	defer ticker.Stop()
	for running := true; running; {
		select {
		case <-ctx.Done():
			running = false
		case <-ticker.C:
		}
		metrics.Read(samples)
		if int(samples[0].Value.Uint64()) != current {
			return
		}
		next := defaultGCPercent
		if running {
			next = gcPercent(samples[1].Value.Uint64(), samples[2].Value.Uint64())
		}
		if next != current {
			debug.SetGCPercent(next)
			current = next
		}
	}
}
