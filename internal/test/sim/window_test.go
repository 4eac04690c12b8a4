package sim_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// windowKinds lists the kinds of faults that hit several entries in flight.
var windowKinds = []kind{lostWindow, stuckTransfer}

// windowSpacing is the time between the entries of a forced window, unless the links are faster.
const windowSpacing = 200 * time.Microsecond

// Half of the seeds force a window above one. The others measure theirs, which is above one on slow links.
func newWindow(r *rand.Rand) int {
	return pick(r, 0, 0, 0, 2, statemachine.WindowMax, statemachine.WindowMax)
}

// newWindowFaults returns faults that hit a forced window, half of the time.
func newWindowFaults(r *rand.Rand, p plan) (faults []fault) {
	if p.Window == 0 || p.Nodes < 3 || r.IntN(2) == 0 {
		return nil
	}
	for at := 2 * time.Second; at < p.Safety; at += between(r, 3*time.Second, 10*time.Second) {
		faults = append(faults, fault{At: at, For: 8 * p.ElectionTimeout, Kind: pick(r, windowKinds...), Aim: "leader", Dice: r.Uint64()})
	}
	return faults
}

func (w *simulation) injectWindowFault(f fault, p *machine, dice *rand.Rand) {
	l := p.running()
	if l == nil || l.status().Role != "leader" {
		return
	}
	if f.Kind == lostWindow {
		w.loseWindow(f, l, dice)
	} else {
		w.stallTransfer(f, l)
	}
}

// loseWindow leaves a leader with several entries in flight whose outcome it does not learn until the fault ends. The
// others commit them if they still hear it, and may have a snapshot by then.
func (w *simulation) loseWindow(f fault, l *process, dice *rand.Rand) {
	ways := w.linksTo(l.machine.index)
	if f.Dice%3 == 0 {
		ways = w.cutLinks(isolate, l.machine.index, dice)
	}
	w.cutFor(f, ways)
	w.afterFault(f.For-time.Millisecond, func() { // or an append that waits in a connection would tell the outcome
		for _, way := range ways {
			w.net.Break(host(way.from), host(way.to))
		}
	})
	w.faults.Go(func() {
		for range 3 {
			w.incrementOnce(l, f.For)
			sleep(w.ctx, 2*windowSpacing)
			w.faults.Go(func() { clientsOf(w).executeFor(l.machine.index, 0) })
			sleep(w.ctx, 2*windowSpacing)
		}
	})
}

// stallTransfer lets a leadership transfer time out between two entries, while an earlier one waits for the disk of
// the leader. The leader refuses the first of the two, and would accept the second.
func (w *simulation) stallTransfer(f fault, l *process) {
	target := w.machines[(l.machine.index+1)%len(w.machines)].running()
	if target == nil {
		return
	}
	timeout := w.plan.ElectionTimeout
	f.For = 5 * timeout / 4
	w.faults.Go(func() {
		ctx, cancel := context.WithTimeout(w.ctx, timeout)
		defer cancel()
		err := l.node.MakeLeader(ctx, target.id)
		w.logEvent("the transfer ends, outcome unknown: %v: %v", quorate.OutcomeUnknown(err), err)
	})
	w.faults.Go(func() {
		w.afterFault(f.For, l.disk.hang())
		w.incrementOnce(l, f.For)
		// That entry and the question of MakeLeader must reach the target. Otherwise the leader never stops writes.
		sleep(w.ctx, 2*w.plan.Links.Delay+windowSpacing)
		w.cutFor(f, []link{{l.machine.index, target.machine.index}, {target.machine.index, l.machine.index}})
		for range 8 {
			sleep(w.ctx, timeout/8)
			w.incrementOnce(l, f.For)
		}
	})
}

// incrementOnce increments a new counter in the background, by a call without an id. That waits for its outcome until
// long after a fault of the given length.
func (w *simulation) incrementOnce(l *process, fault time.Duration) {
	key := kv.Key(fmt.Sprint("once/", clientsOf(w).tokens.Add(1)))
	w.faults.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), fault+5*time.Second)
		defer cancel()
		n, err := quorate.Do(ctx, l.node, kv.Inc{Key: key})
		w.logEvent("the increment of %s returns %d, %v", key, n, err)
		if err == nil && n != 1 && !l.ended.Load() {
			w.fail("once", "the only increment of %s has made it %d", key, n)
		}
	})
}

// checkBases checks that each entry of a term was executed on the state that the one before it leaves. Watches and
// restores find revisions in the log by that.
func (w *simulation) checkBases() {
	var before entry.Header
	var at uint64
	for _, index := range slices.Sorted(maps.Keys(w.committed)) {
		r := w.committed[index]
		h, _, err := entry.Read(r.data)
		if r.kind != 0 || err != nil || h.NoOp || h.Term != r.term {
			continue
		}
		if at == index-1 && h.Term == before.Term && h.Base != before.Base+before.Count {
			w.fail("bases", "entry %d was executed on revision %d, and the one before it leaves %d", index, h.Base, before.Base+before.Count)
			return
		}
		before, at = h, index
	}
}

// Few random plans let these faults run their course without others.
func TestWindow_Faults(t *testing.T) {
	testkit.Long(t)
	p := plan{
		Seed: 1, Nodes: 3, Safety: 7 * time.Second, ElectionTimeout: 300 * time.Millisecond, Window: statemachine.WindowMax,
		SnapshotEntries: 5, SegmentBytes: 32 << 10, MemtableBytes: 32 << 20, CallTimeout: time.Second,
		Load:  load{Clients: 1, Keys: 1, KeyOps: 50, Think: 50 * time.Millisecond, Timeout: 3 * time.Second, ValueBytes: 8},
		Links: links{Delay: 14 * time.Millisecond}, Clocks: make([]clockPlan, 3),
		Faults: []fault{
			{At: 3 * time.Second, Kind: stuckTransfer, Aim: "leader"},
			{At: 4 * time.Second, For: 2 * time.Second, Kind: lostWindow, Aim: "leader", Dice: 1},
		},
	}
	w := runPlan(t, p).sim
	for _, finding := range w.findings() {
		t.Error(finding)
	}
	if s := w.stats; s.faults[stuckTransfer] != 1 || s.faults[lostWindow] != 1 || s.followed < 5 {
		t.Errorf("the faults were %v, and %d entries followed one in flight", s.faults, s.followed)
	}
	if !strings.Contains(w.eventLog(), "the transfer ends, outcome unknown: true") {
		t.Errorf("no transfer was begun, so this test proves less:\n%s", w.eventLog())
	}
}
