package workload

import (
	"context"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/kv"
)

// Probes show whether a node serves. Each machine has one that writes and one that reads. Unlike a client,
// a probe stays with its node, and repeats its call until it succeeds.

const (
	// probeInterval is the mean pause after a success, and probeRetry the pause after an error.
	probeInterval, probeRetry = 800 * time.Millisecond, 50 * time.Millisecond
	// probeTimeout is longer than any bound, so a call that waits for no reason is noticed.
	probeTimeout = time.Minute
)

// startProbes starts the probes of all machines. They end with the faults.
func startProbes(w *world.World) {
	for _, p := range w.Machines {
		for which, name := range world.ProbeNames {
			random := draw.Source(w.Plan.Seed, name+" probe "+world.Host(p.Index))
			w.Faults.Go(func() {
				for w.FaultsDone.Err() == nil {
					world.Sleep(w.FaultsDone, min(w.Plan.Pace(), 4)*(probeInterval+draw.Within(random, probeInterval/4)))
					if l := p.Running(); l != nil {
						probe(w, l, which, random)
					}
				}
			})
		}
	}
}

// probe calls through a node until a call succeeds, or the node or the faults end.
func probe(w *world.World, l *world.Process, which int, random *rand.Rand) {
	var padding []byte
	if slices.Contains(w.Plan.Kinds, plan.LargeLost) {
		for range plan.PacketBytesMax {
			padding = append(padding, byte(random.Uint32()))
		}
	}
	timeout := probeTimeout
	if w.Plan.Has("full-disks") {
		timeout = plan.ServeMax / 2 // a write may have to become a deletion
	}
	l.Probing[which].Store(int64(w.Now()))
	defer l.Probing[which].Store(0)
	for w.FaultsDone.Err() == nil && l.Machine.Running() == l {
		ctx, cancel := context.WithTimeout(l.Probed, timeout)
		row := max(w.ColdRowsLeft.Add(-1)+1, 0)
		var err error
		writes := world.ProbeNames[which] == "write"
		switch {
		case writes && w.Observed().Full != 0: // a full disk may refuse other writes
			_, err = quorate.Do(ctx, l.Node, kv.Delete{Key: "probe"})
		case writes:
			_, err = quorate.Do(ctx, l.Node, service.WriteProbe{Row: row, Value: hex.EncodeToString(padding)})
		default:
			_, err = quorate.Ask(ctx, l.Node, service.ReadProbe{Row: row})
		}
		cancel()
		if err == nil && writes {
			w.ProbeWritten.Store(int64(w.Now()))
		}
		if err == nil {
			return
		}
		world.Sleep(w.FaultsDone, probeRetry)
	}
}
