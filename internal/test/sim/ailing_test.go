package sim_test

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
)

// In an ailing plan one fault lasts for 15 s or more, on the leader or on a follower, perhaps beside a
// dead node. Nothing else disturbs the cluster, so the bounds of liveness_test.go are tight.

// ailingOneIn is the share of ailing plans. Their kinds take turns, so that few seeds have all of them.
const ailingOneIn = 5

// ailingKinds lists the kinds of lasting faults.
var ailingKinds = []kind{
	ailingDisk, hungReads, higherTerm, fullDisk, refusedEntry, ailingLinks, firewall, largeLost, allDisksSlow, packetsLost, allLinksSlow,
}

// newAilingPlan turns a plan into the ailing one with a number.
func newAilingPlan(r *rand.Rand, p plan, number uint64) plan {
	k := ailingKinds[number%uint64(len(ailingKinds))]
	p.Ailing, p.Kinds = true, []kind{k}
	p.Nodes, p.ElectionTimeout = pick(r, 3, 3, 5), time.Second
	p.Clocks = newClocks(r, p.Nodes)
	p.Load.Clients, p.Load.Think, p.Load.Slow = min(p.Load.Clients, 3), 500*time.Millisecond, false
	// The run is long, and frequent flushes would take most of its real time.
	p.SnapshotEntries, p.SegmentBytes, p.MemtableBytes = max(p.SnapshotEntries, 100), 1<<20, 32<<20
	p.Links = links{Delay: between(r, 50*time.Microsecond, 10*time.Millisecond)}
	p.Links.Jitter = p.Links.Delay * time.Duration(r.IntN(3)) / 2
	f := fault{
		At: 6*time.Second + within(r, time.Second), For: 17*time.Second + within(r, 2*time.Second), Kind: k,
		Target: r.IntN(p.Nodes), Aim: pick(r, "leader", "leader", "follower"), Dice: r.Uint64(),
	}
	everywhere := k == allDisksSlow || k == allLinksSlow
	if r.IntN(3) == 0 && !everywhere {
		for range p.Nodes {
			p.Priorities = append(p.Priorities, r.IntN(3))
		}
		// The preferred node leads before the fault, and has time to return after it.
		f.At, f.For, p.Safety = f.At+priorityTimeouts*p.ElectionTimeout, f.For+6*time.Second, (priorityTimeouts+1)*p.ElectionTimeout
		if k == largeLost {
			f.For += lostSnapshotTime
		}
	} else {
		p.Safety = 8 * time.Second
	}
	switch k {
	case hungReads:
		p.SnapshotEntries = 40 // each snapshot moves the rows to the disk
		// The leader checks the time of a command 200 times in this period, under a mutex that a read
		// holds. Waiting for a mutex stops virtual time, so no check may happen during the fault.
		p.CallTimeout = 200 * time.Minute
		p.Safety += 5 * time.Second // until the rows are on the disk
	case higherTerm:
		f.Aim, f.For = "follower", f.For+8*time.Second
	}
	// One of three nodes leaves no healthy majority, but the rest must still be honest about it.
	if p.Nodes == 5 && r.IntN(2) == 0 || k != higherTerm && k != fullDisk && r.IntN(8) == 0 {
		before := between(r, 100*time.Millisecond, 2*time.Second)
		p.Faults = append(p.Faults, fault{
			At: f.At - before, For: f.For + before, Kind: pick(r, crash, kill), Target: r.IntN(p.Nodes), Aim: "follower", Dice: r.Uint64(),
		})
	}
	p.Faults = append(p.Faults, f)
	p.Safety += f.At + f.For
	return p
}

// injectAilment starts a lasting fault.
func (w *simulation) injectAilment(f fault, p *machine, dice *rand.Rand) {
	l := p.running()
	if l == nil {
		return
	}
	switch f.Kind {
	case hungReads:
		w.faults.Go(func() { w.hangReads(f, l) })
		return
	case higherTerm:
		w.faults.Go(func() { w.returnWithHigherTerm(f, l, dice) })
		return
	case ailingDisk:
		w.delaySyncs(f, pick(dice, 400*time.Millisecond, time.Second, 2*time.Second, 3*time.Second, 3*time.Second), p)
	case allDisksSlow:
		w.delaySyncs(f, pick(dice, 400*time.Millisecond, time.Second, 3*time.Second), w.machines...)
	case ailingLinks:
		w.delayLinks(f, pick(dice, 200*time.Millisecond, 400*time.Millisecond, 700*time.Millisecond), p)
	case allLinksSlow:
		w.delayLinks(f, pick(dice, 100*time.Millisecond, 200*time.Millisecond, 300*time.Millisecond), w.machines...)
	case fullDisk:
		p.hardware.free.Store(10 << 20)
		w.afterFault(f.For, func() { p.hardware.free.Store(0) })
	case packetsLost:
		w.cutFor(f, w.cutLinks(oneWay, p.index, dice))
		return
	case firewall:
		w.impairFor(f, w.cutLinks(oneWay, p.index, dice), func(from, to string, on bool) {
			w.net.BlockDials(from, to, on)
			if on {
				w.net.Break(from, to)
			}
		})
	case largeLost:
		ways := w.cutLinks(isolate, p.index, dice)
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
		w.damageEntries(f, l)
		return
	}
	w.stats.countFault(f.Kind)
}

// packetBytesMax is the largest write that passes a path that loses large ones.
const packetBytesMax = 1400

// delaySyncs makes each sync of some logs take the same long time.
func (w *simulation) delaySyncs(f fault, each time.Duration, machines ...*machine) {
	w.logEvent("each sync takes %v", each)
	for _, p := range machines {
		p.hardware.extraSync.Store(int64(each))
		w.afterFault(f.For, func() { p.hardware.extraSync.Store(0) })
	}
}

// delayLinks adds a delay to each direction of all links of some machines.
func (w *simulation) delayLinks(f fault, each time.Duration, machines ...*machine) {
	w.logEvent("each message takes %v longer", each)
	for _, p := range machines {
		p.lag.Store(int64(each))
		w.afterFault(f.For, func() { p.lag.Store(0) })
	}
}

// impairment is one kind of fault on one link. It lasts until the last of several overlapping faults ends.
type impairment struct {
	kind kind
	way  link
}

// impairFor counts links as broken for the duration of a fault. set begins and ends the fault of one.
func (w *simulation) impairFor(f fault, ways []link, set func(from, to string, on bool)) {
	w.logEvent("impaired links: %v", ways)
	impair := func(by int) {
		for _, way := range ways {
			w.mu.Lock()
			w.impaired[way] += by
			w.impairedBy[impairment{f.Kind, way}] += by
			remaining := w.impairedBy[impairment{f.Kind, way}]
			w.mu.Unlock()
			if by > 0 || remaining == 0 {
				set(host(way.from), host(way.to), by > 0)
			}
		}
	}
	impair(1)
	w.afterFault(f.For, func() { impair(-1) })
}

// hangReads stores rows, waits until a node has them on its disk only, and makes its reads hang. The
// next probes read these rows.
func (w *simulation) hangReads(f fault, l *process) {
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
func (w *simulation) returnWithHigherTerm(f fault, target *process, dice *rand.Rand) {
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
	w.awaitCandidate(at, func(l *process) {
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
			w.restartNode(fault{Kind: pick(dice, crash, kill), For: end - w.now()}, q, dice)
			return
		}
	}
}
