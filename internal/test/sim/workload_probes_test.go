package sim_test

import (
	"context"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorate/quorate"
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
func startProbes(w *simulation) {
	for _, p := range w.machines {
		for which, name := range probeNames {
			random := source(w.plan.Seed, name+" probe "+host(p.index))
			w.faults.Go(func() {
				for w.faultsDone.Err() == nil {
					sleep(w.faultsDone, min(w.plan.pace(), 4)*(probeInterval+within(random, probeInterval/4)))
					if l := p.running(); l != nil {
						probe(w, l, which, random)
					}
				}
			})
		}
	}
}

// probe calls through a node until a call succeeds, or the node or the faults end.
func probe(w *simulation, l *process, which int, random *rand.Rand) {
	var padding []byte
	if slices.Contains(w.plan.Kinds, largeLost) {
		for range packetBytesMax {
			padding = append(padding, byte(random.Uint32()))
		}
	}
	timeout := probeTimeout
	if w.plan.has("full-disks") {
		timeout = serveMax / 2 // a write may have to become a deletion
	}
	l.probing[which].Store(int64(w.now()))
	defer l.probing[which].Store(0)
	for w.faultsDone.Err() == nil && l.machine.running() == l {
		ctx, cancel := context.WithTimeout(l.probed, timeout)
		row := max(w.coldRowsLeft.Add(-1)+1, 0)
		var err error
		writes := probeNames[which] == "write"
		switch {
		case writes && w.observed().full != 0: // a full disk may refuse other writes
			_, err = quorate.Do(ctx, l.node, kv.Delete{Key: "probe"})
		case writes:
			_, err = quorate.Do(ctx, l.node, writeProbe{row, hex.EncodeToString(padding)})
		default:
			_, err = quorate.Ask(ctx, l.node, readProbe{row})
		}
		cancel()
		if err == nil && writes {
			w.probeWritten.Store(int64(w.now()))
		}
		if err == nil {
			return
		}
		sleep(w.faultsDone, probeRetry)
	}
}
