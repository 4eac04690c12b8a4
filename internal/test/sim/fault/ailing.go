package fault

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// injectAilment starts a lasting fault.
func injectAilment(w *world.World, f plan.Fault, p *world.Machine, dice *rand.Rand) {
	l := p.Running()
	if l == nil {
		return
	}
	switch f.Kind {
	case plan.HungReads:
		w.Faults.Go(func() { hangReads(w, f, l) })
		return
	case plan.HigherTerm:
		w.Faults.Go(func() { returnWithHigherTerm(w, f, l, dice) })
		return
	case plan.AilingDisk:
		delaySyncs(w, f, draw.Pick(dice, 400*time.Millisecond, time.Second, 2*time.Second, 3*time.Second, 3*time.Second), p)
	case plan.AllDisksSlow:
		delaySyncs(w, f, draw.Pick(dice, 400*time.Millisecond, time.Second, 3*time.Second), w.Machines...)
	case plan.AilingLinks:
		delayLinks(w, f, draw.Pick(dice, 200*time.Millisecond, 400*time.Millisecond, 700*time.Millisecond), p)
	case plan.AllLinksSlow:
		delayLinks(w, f, draw.Pick(dice, 100*time.Millisecond, 200*time.Millisecond, 300*time.Millisecond), w.Machines...)
	case plan.FullDisk:
		p.Hardware.Free.Store(10 << 20)
		w.AfterFault(f.For, func() { p.Hardware.Free.Store(0) })
	case plan.PacketsLost:
		w.CutFor(f, cutLinks(w, plan.OneWay, p.Index, dice))
		return
	case plan.Firewall:
		w.ImpairFor(f, cutLinks(w, plan.OneWay, p.Index, dice), func(from, to string, on bool) {
			w.Net.BlockDials(from, to, on)
			if on {
				w.Net.Break(from, to)
			}
		})
	case plan.LargeLost:
		ways := cutLinks(w, plan.Isolate, p.Index, dice)
		if f.Dice%2 == 1 {
			ways = w.LinksFrom(p.Index)
		}
		w.ImpairFor(f, ways, func(from, to string, on bool) {
			if on {
				w.Net.LimitWrites(from, to, plan.PacketBytesMax)
			} else {
				w.Net.LimitWrites(from, to, 0)
			}
		})
	case plan.RefusedEntry:
		damageEntries(w, f, l)
		return
	}
	w.Stats.CountFault(f.Kind)
}

// delaySyncs makes each sync of some logs take the same long time.
func delaySyncs(w *world.World, f plan.Fault, each time.Duration, machines ...*world.Machine) {
	w.LogEvent("each sync takes %v", each)
	for _, p := range machines {
		p.Hardware.ExtraSync.Store(int64(each))
		w.AfterFault(f.For, func() { p.Hardware.ExtraSync.Store(0) })
	}
}

// delayLinks adds a delay to each direction of all links of some machines.
func delayLinks(w *world.World, f plan.Fault, each time.Duration, machines ...*world.Machine) {
	w.LogEvent("each message takes %v longer", each)
	for _, p := range machines {
		p.Lag.Store(int64(each))
		w.AfterFault(f.For, func() { p.Lag.Store(0) })
	}
}

// HangReads stores rows, waits until a node has them on its disk only, and makes its reads hang. The
// next probes read these rows.
func hangReads(w *world.World, f plan.Fault, l *world.Process) {
	if _, err := quorate.Do(w.FaultsDone, l.Node, service.StoreColdRows{}); err != nil {
		return
	}
	world.Sleep(w.FaultsDone, w.Plan.ElectionTimeout) // until a follower has merged them
	for stored := l.Status().AppliedIndex; l.Status().SnapshotIndex < stored && w.FaultsDone.Err() == nil; {
		world.Sleep(w.FaultsDone, 100*time.Millisecond)
	}
	w.LogEvent("the reads of n%d hang", l.Machine.Index)
	resume := l.Disk.HangReads(func() { w.Stats.CountFault(f.Kind) })
	w.ColdRowsLeft.Store(service.ColdRows)
	w.AfterFault(f.For, resume)
}

// returnWithHigherTerm transfers leadership to a follower, which raises its term and loses power before
// its requests for votes leave. It returns, and then another follower dies.
func returnWithHigherTerm(w *world.World, f plan.Fault, target *world.Process, dice *rand.Rand) {
	p, end := target.Machine, w.Now()+f.For
	at := w.Leader()
	if at < 0 {
		return
	}
	leader, ways := w.Machines[at].Running(), w.LinksFrom(p.Index)
	if leader == nil {
		return
	}
	// The links stay open until the target campaigns, because MakeLeader first asks whether it can serve.
	AwaitCandidate(w, at, func(l *world.Process) {
		ctx, cancel := context.WithTimeout(w.FaultsDone, w.Plan.ElectionTimeout/2)
		defer cancel()
		l.Node.MakeLeader(ctx, target.ID)
	})
	w.Cut(ways, 1)
	world.Sleep(w.FaultsDone, w.Plan.ElectionTimeout/2)
	if target.Status().Term > leader.Status().Term {
		w.Stats.CountFault(f.Kind)
	}
	p.Exclusive(func() { p.Crash(target, 100) })
	for _, q := range w.Machines {
		w.Net.Break(world.Host(p.Index), world.Host(q.Index))
	}
	w.Cut(ways, -1)
	world.Sleep(w.FaultsDone, 2*time.Second+draw.Within(dice, time.Second))
	p.Exclusive(p.Start)
	world.Sleep(w.FaultsDone, draw.Between(dice, 100*time.Millisecond, 3*time.Second))
	for _, q := range w.Machines {
		if q != p && q.Index != at && q.Running() != nil {
			restartNode(w, plan.Fault{Kind: draw.Pick(dice, plan.Crash, plan.Kill), For: end - w.Now()}, q, dice)
			return
		}
	}
}
