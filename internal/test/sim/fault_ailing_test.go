package sim_test

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
)

// injectAilment starts a lasting fault.
func injectAilment(w *simulation, f fault, p *machine, dice *rand.Rand) {
	l := p.running()
	if l == nil {
		return
	}
	switch f.Kind {
	case hungReads:
		w.faults.Go(func() { hangReads(w, f, l) })
		return
	case higherTerm:
		w.faults.Go(func() { returnWithHigherTerm(w, f, l, dice) })
		return
	case ailingDisk:
		delaySyncs(w, f, pick(dice, 400*time.Millisecond, time.Second, 2*time.Second, 3*time.Second, 3*time.Second), p)
	case allDisksSlow:
		delaySyncs(w, f, pick(dice, 400*time.Millisecond, time.Second, 3*time.Second), w.machines...)
	case ailingLinks:
		delayLinks(w, f, pick(dice, 200*time.Millisecond, 400*time.Millisecond, 700*time.Millisecond), p)
	case allLinksSlow:
		delayLinks(w, f, pick(dice, 100*time.Millisecond, 200*time.Millisecond, 300*time.Millisecond), w.machines...)
	case fullDisk:
		p.hardware.free.Store(10 << 20)
		w.afterFault(f.For, func() { p.hardware.free.Store(0) })
	case packetsLost:
		w.cutFor(f, cutLinks(w, oneWay, p.index, dice))
		return
	case firewall:
		w.impairFor(f, cutLinks(w, oneWay, p.index, dice), func(from, to string, on bool) {
			w.net.BlockDials(from, to, on)
			if on {
				w.net.Break(from, to)
			}
		})
	case largeLost:
		ways := cutLinks(w, isolate, p.index, dice)
		if f.Dice%2 == 1 {
			ways = w.linksFrom(p.index)
		}
		w.impairFor(f, ways, func(from, to string, on bool) {
			if on {
				w.net.LimitWrites(from, to, packetBytesMax)
			} else {
				w.net.LimitWrites(from, to, 0)
			}
		})
	case refusedEntry:
		damageEntries(w, f, l)
		return
	}
	w.stats.countFault(f.Kind)
}

// delaySyncs makes each sync of some logs take the same long time.
func delaySyncs(w *simulation, f fault, each time.Duration, machines ...*machine) {
	w.logEvent("each sync takes %v", each)
	for _, p := range machines {
		p.hardware.extraSync.Store(int64(each))
		w.afterFault(f.For, func() { p.hardware.extraSync.Store(0) })
	}
}

// delayLinks adds a delay to each direction of all links of some machines.
func delayLinks(w *simulation, f fault, each time.Duration, machines ...*machine) {
	w.logEvent("each message takes %v longer", each)
	for _, p := range machines {
		p.lag.Store(int64(each))
		w.afterFault(f.For, func() { p.lag.Store(0) })
	}
}

// hangReads stores rows, waits until a node has them on its disk only, and makes its reads hang. The
// next probes read these rows.
func hangReads(w *simulation, f fault, l *process) {
	if _, err := quorate.Do(w.faultsDone, l.node, storeColdRows{}); err != nil {
		return
	}
	sleep(w.faultsDone, w.plan.ElectionTimeout) // until a follower has merged them
	for stored := l.status().AppliedIndex; l.status().SnapshotIndex < stored && w.faultsDone.Err() == nil; {
		sleep(w.faultsDone, 100*time.Millisecond)
	}
	w.logEvent("the reads of n%d hang", l.machine.index)
	resume := l.disk.hangReads(func() { w.stats.countFault(f.Kind) })
	w.coldRowsLeft.Store(coldRows)
	w.afterFault(f.For, resume)
}

// returnWithHigherTerm transfers leadership to a follower, which raises its term and loses power before
// its requests for votes leave. It returns, and then another follower dies.
func returnWithHigherTerm(w *simulation, f fault, target *process, dice *rand.Rand) {
	p, end := target.machine, w.now()+f.For
	at := w.leader()
	if at < 0 {
		return
	}
	leader, ways := w.machines[at].running(), w.linksFrom(p.index)
	if leader == nil {
		return
	}
	// The links stay open until the target campaigns, because MakeLeader first asks whether it can serve.
	awaitCandidate(w, at, func(l *process) {
		ctx, cancel := context.WithTimeout(w.faultsDone, w.plan.ElectionTimeout/2)
		defer cancel()
		l.node.MakeLeader(ctx, target.id)
	})
	w.cut(ways, 1)
	sleep(w.faultsDone, w.plan.ElectionTimeout/2)
	if target.status().Term > leader.status().Term {
		w.stats.countFault(f.Kind)
	}
	p.exclusive(func() { p.crash(target, 100) })
	for _, q := range w.machines {
		w.net.Break(host(p.index), host(q.index))
	}
	w.cut(ways, -1)
	sleep(w.faultsDone, 2*time.Second+within(dice, time.Second))
	p.exclusive(p.start)
	sleep(w.faultsDone, between(dice, 100*time.Millisecond, 3*time.Second))
	for _, q := range w.machines {
		if q != p && q.index != at && q.running() != nil {
			restartNode(w, fault{Kind: pick(dice, crash, kill), For: end - w.now()}, q, dice)
			return
		}
	}
}
