package sim_test

import (
	"context"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
)

// Probes show whether a node serves. Each machine has one that writes and one that reads. Unlike a client,
// a probe stays with its node, and repeats its call until it succeeds.

// probeNames holds the kinds of probes, in the order of process.probing.
var probeNames = [...]string{"write", "read"}

const (
	// probeInterval is the mean pause after a success, and probeRetry the pause after an error.
	probeInterval, probeRetry = 800 * time.Millisecond, 50 * time.Millisecond
	// probeTimeout is longer than any bound, so a call that waits for no reason is noticed.
	probeTimeout = time.Minute
)

// startProbes starts the probes of all machines. They end with the faults.
func (w *simulation) startProbes() {
	for _, p := range w.machines {
		for which, name := range probeNames {
			random := source(w.plan.Seed, name+" probe "+host(p.index))
			w.faults.Go(func() {
				for w.faultsDone.Err() == nil {
					sleep(w.faultsDone, min(w.plan.pace(), 4)*(probeInterval+within(random, probeInterval/4)))
					if l := p.running(); l != nil {
						w.probe(l, which, random)
					}
				}
			})
		}
	}
}

// probe calls through a node until a call succeeds, or the node or the faults end.
func (w *simulation) probe(l *process, which int, random *rand.Rand) {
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

// probeRows holds row 0, which probes write, and the cold rows, which they only read.
var probeRows = quorate.NewTable[int64, string]("probe")

const (
	// coldRows is enough for one call of each probe, and for the calls that are repeated.
	coldRows = 40
	// coldRowBytes is more than a block of Pebble, so reading one row brings no other into the cache.
	coldRowBytes = 5 << 10
)

// storeColdRows stores the rows from 1 to coldRows.
type storeColdRows struct{}

func (storeColdRows) Apply(tx *quorate.Tx) (bool, error) {
	for row := range int64(coldRows) {
		probeRows.Put(tx, 1+row, strings.Repeat("c", coldRowBytes))
	}
	return true, nil
}

// readProbe reads a row.
type readProbe struct{ Row int64 }

func (p readProbe) Read(view *quorate.View) (bool, error) {
	_, found := probeRows.Get(view, p.Row)
	return found, nil
}

// writeProbe reads a row, and writes row 0.
type writeProbe struct {
	Row   int64
	Value string
}

func (p writeProbe) Apply(tx *quorate.Tx) (bool, error) {
	found, err := readProbe{p.Row}.Read(&tx.View)
	probeRows.Put(tx, 0, p.Value)
	return found, err
}
