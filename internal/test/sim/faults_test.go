package sim_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

// injectFaults runs the faults of the plan, and ends them when their time is over.
func (w *simulation) injectFaults() {
	for _, f := range w.plan.Faults {
		sleep(w.ctx, f.At-w.now())
		if w.ctx.Err() != nil {
			return
		}
		target := w.aim(f)
		w.logEvent("fault: %s, n%d", f, target)
		if of := featureNamed(string(f.Kind)); of != nil {
			w.injectFeature(of, f, w.machines[target])
			continue
		}
		w.disturb(0)
		w.inject(f, w.machines[target], rand.New(rand.NewPCG(f.Dice, 0)))
	}
	sleep(w.ctx, w.plan.Safety-w.now())
}

// aim returns the machine that a fault hits now.
func (w *simulation) aim(f fault) int {
	leader := w.leader()
	if f.Aim == "leader" && leader >= 0 {
		return leader
	}
	for i := range w.machines {
		at := (f.Target + i) % len(w.machines)
		if f.Aim == "follower" && at != leader && w.machines[at].running() != nil {
			return at
		}
	}
	return f.Target
}

// leader returns the index of a machine whose node considers itself the leader, or -1.
func (w *simulation) leader() int {
	for _, p := range w.machines {
		if l := p.running(); l != nil && l.status().Role == "leader" {
			return p.index
		}
	}
	return -1
}

// inject starts one fault.
func (w *simulation) inject(f fault, p *machine, dice *rand.Rand) {
	switch f.Kind {
	case isolate, oneWay, split, partial, bridged, ring:
		w.cutFor(f, w.cutLinks(f.Kind, p.index, dice))
	case reset:
		w.stats.countFault(f.Kind)
		for _, q := range w.machines {
			if q != p && dice.IntN(2) == 0 {
				w.net.Break(host(p.index), host(q.index))
			}
		}
	case slowLink:
		w.stats.countFault(f.Kind)
		stretch := int64(2 + dice.IntN(20))
		p.slowdown.Store(stretch)
		w.afterFault(f.For, func() { p.slowdown.CompareAndSwap(stretch, 1) })
	case setClock:
		if w.plan.Clocks[p.index].Set {
			w.stats.countFault(f.Kind)
			p.clock.set(within(dice, pick(dice, 10*time.Second, time.Hour, offsetMax)))
		}
	case suspend:
		// Its goroutines continue, because all share one clock, but the node is cut off.
		if len(w.machines) > 1 {
			w.cutFor(f, w.cutLinks(isolate, p.index, dice))
		}
		w.suspend(f, p)
	case slowDisk:
		w.slowDownDisk(f, p, dice)
	case failDisk:
		w.failDisk(f, p, dice)
	case transferLeader:
		if l := p.running(); l != nil {
			w.transferLeadership(f, l, dice)
		}
	case lostWindow, stuckTransfer:
		w.injectWindowFault(f, p, dice)
	case staleProposal:
		w.stats.countFault(f.Kind)
		w.faults.Go(func() {
			w.proposeAfterOthersLed(w.faultsDone, p, commandTimeMax/4+time.Duration(dice.Int64N(int64(commandTimeMax*3/4))), dice)
		})
	case hanging:
		w.stats.countFault(f.Kind)
		w.faults.Go(func() { clientsOf(w).hang(p.index, dice.IntN(2) == 0) })
	case crash, kill, restart:
		w.faults.Go(func() { w.restartNode(f, p, dice) })
	case outage:
		w.faults.Go(func() { w.powerOutage(f, dice) })
	case rollback:
		w.faults.Go(func() { w.rollBack(p) })
	case loseDirectory:
		w.faults.Go(func() { w.removeDirectory(p) })
	case replace, loseWAL, corrupt:
		w.faults.Go(func() { w.destroyDisk(f.Kind, p, dice) })
	case join:
		w.faults.Go(func() { w.joinMachine(f, dice) })
	case remove:
		w.faults.Go(func() { w.removeMember(f, p, dice) })
	case move:
		w.faults.Go(func() { w.moveMachines(p, dice) })
	case newRelease, oldRelease, finish:
		w.faults.Go(func() { w.injectLevelFault(f, p, dice) })
	case standby:
		w.faults.Go(func() { w.awaitStandby(f, p, dice) })
	default:
		w.injectAilment(f, p, dice)
	}
}

// transferLeadership makes a leader transfer leadership, half of the time while it executes a
// command. Half of the time it also stops receiving messages once it has told its successor. Then
// it does not learn that it was deposed, and considers itself the leader as long as it may.
func (w *simulation) transferLeadership(f fault, l *process, dice *rand.Rand) {
	w.stats.countFault(f.Kind)
	if busy := time.Duration(dice.Int64N(int64(2 * w.plan.ElectionTimeout))); dice.IntN(2) == 0 {
		w.faults.Go(func() { clientsOf(w).executeFor(l.machine.index, busy) })
		sleep(w.ctx, busy/4)
	}
	w.faults.Go(func() { l.transferLeadership() })
	if dice.IntN(2) == 0 {
		return
	}
	delay := w.plan.Links.Delay + time.Duration(dice.Int64N(int64(w.plan.Links.Delay)+int64(w.plan.Links.Jitter)+1))
	deaf := w.linksTo(l.machine.index)
	w.faults.Go(func() {
		sleep(w.faultsDone, delay)
		w.stats.countFault(oneWay)
		w.cut(deaf, 1)
		sleep(w.faultsDone, f.For)
		w.cut(deaf, -1)
	})
}

func (l *process) transferLeadership() {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	l.node.TransferLeadership(ctx)
}

// proposeAfterOthersLed makes a leader execute a command while others lead and write, and transfers
// leadership until it leads again. It then proposes the result of an old state. It reports whether
// that happened before ctx ended.
func (w *simulation) proposeAfterOthersLed(ctx context.Context, p *machine, takes time.Duration, dice *rand.Rand) bool {
	w.faults.Go(func() { clientsOf(w).executeFor(p.index, takes) })
	for end, left := w.now()+takes, false; w.now() < end && ctx.Err() == nil; {
		sleep(ctx, takes/20+time.Duration(dice.Int64N(int64(takes/5))))
		leader := w.leader()
		if left && leader == p.index {
			return true
		}
		left = left || leader >= 0 && leader != p.index
		if leader >= 0 {
			if l := w.machines[leader].running(); l != nil {
				l.transferLeadership()
			}
		}
	}
	return false
}

// linksTo returns all links to a machine.
func (w *simulation) linksTo(target int) (ways []link) {
	for i := range w.machines {
		if i != target {
			ways = append(ways, link{i, target})
		}
	}
	return ways
}

// linksFrom returns all links from a machine.
func (w *simulation) linksFrom(source int) []link {
	ways := w.linksTo(source)
	for i, way := range ways {
		ways[i] = link{way.to, way.from}
	}
	return ways
}

// afterFault calls do when a fault ends, at the latest when all faults end.
func (w *simulation) afterFault(d time.Duration, do func()) {
	w.faults.Go(func() {
		sleep(w.faultsDone, d)
		do()
	})
}

// suspend stops the boot clock of a machine, unless it counts suspension.
func (w *simulation) suspend(f fault, p *machine) {
	w.stats.countFault(f.Kind)
	p.clock.suspend(false)
	w.disturb(f.For)
	w.suspendedTime.Add(int64(f.For))
	w.afterFault(f.For, p.clock.resume)
}

// cutFor cuts links for the duration of a fault.
func (w *simulation) cutFor(f fault, ways []link) {
	if len(ways) == 0 {
		return
	}
	w.stats.countFault(f.Kind)
	w.cut(ways, 1)
	w.afterFault(f.For, func() { w.cut(ways, -1) })
}

// cut changes the number of faults that cut each link.
func (w *simulation) cut(ways []link, by int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range ways {
		w.cutCounts[c] += by
		switch from, to := host(c.from), host(c.to); {
		case by > 0 && w.cutCounts[c] == 1:
			w.net.CutOneWay(from, to)
		case w.cutCounts[c] == 0:
			w.net.HealOneWay(from, to)
		}
	}
}

// cutLinks returns the links that a partition cuts.
func (w *simulation) cutLinks(k kind, target int, dice *rand.Rand) (ways []link) {
	n := len(w.machines)
	order := dice.Perm(n)
	side := dice.IntN(1<<n-2) + 1
	outwards := dice.IntN(2) == 0
	other := (target + 1 + dice.IntN(max(1, n-1))) % n
	for a := range n {
		for b := range n {
			if a != b && w.isCut(k, a, b, target, other, side, outwards, order) {
				ways = append(ways, link{a, b})
			}
		}
	}
	return ways
}

// isCut reports whether a partition cuts the link from a to b.
func (w *simulation) isCut(k kind, a, b, target, other, side int, outwards bool, order []int) bool {
	n := len(order)
	switch k {
	case isolate:
		return a == target || b == target
	case oneWay:
		return outwards && a == target || !outwards && b == target
	case partial:
		return a == target && b == other || a == other && b == target
	case split:
		return side>>a&1 != side>>b&1
	case bridged:
		// The first machine in the order sees both halves.
		x, y := order[a], order[b]
		return x != 0 && y != 0 && (x <= n/2) != (y <= n/2)
	case ring:
		distance := (order[a] - order[b] + n) % n
		return distance != 1 && distance != n-1
	}
	return false
}

// slowDownDisk makes the log of a node slow.
func (w *simulation) slowDownDisk(f fault, p *machine, dice *rand.Rand) {
	l := p.running()
	if l == nil {
		return
	}
	w.stats.countFault(f.Kind)
	slow := between(dice, time.Millisecond, 2*w.plan.ElectionTimeout)
	if dice.IntN(4) == 0 {
		w.afterFault(hangTimeouts*w.plan.ElectionTimeout, l.disk.hang())
		return
	}
	l.disk.slowDown(slow)
	w.afterFault(f.For, func() { l.disk.slowDown(0) })
}

// hangTimeouts is for how many election timeouts a disk hangs: long enough that its node gives up.
const hangTimeouts = 8

// failDisk makes the log of a node fail. The node must stop.
func (w *simulation) failDisk(f fault, p *machine, dice *rand.Rand) {
	l := p.running()
	if l == nil {
		return
	}
	w.stats.countFault(f.Kind)
	how := failure{once: dice.IntN(2) == 0}
	how.syncs = dice.IntN(3) > 0
	how.writes = !how.syncs
	l.disk.fail(how)
	w.afterFault(f.For, func() { l.disk.fail(failure{}) })
}

// restartNode stops a node and starts another one on its disk.
func (w *simulation) restartNode(f fault, p *machine, dice *rand.Rand) {
	percent := dice.IntN(101)
	p.exclusive(func() {
		l := p.running()
		if l == nil {
			return
		}
		w.stats.countFault(f.Kind)
		switch f.Kind {
		case crash:
			p.crash(l, percent)
		case kill:
			p.crash(l, 100)
			for _, q := range w.machines {
				w.net.Break(host(p.index), host(q.index))
			}
		case restart:
			p.closeNode(2 * time.Second)
		}
	})
	sleep(w.faultsDone, f.For)
	p.exclusive(p.start)
}

// powerOutage cuts the power of all nodes at once.
func (w *simulation) powerOutage(f fault, dice *rand.Rand) {
	for _, p := range w.machines {
		p.startStop <- struct{}{}
	}
	w.stats.countFault(f.Kind)
	for _, p := range w.machines {
		if l := p.running(); l != nil {
			l.ended.Store(true)
		}
	}
	for _, p := range w.machines {
		p.crash(p.running(), dice.IntN(101))
		<-p.startStop
	}
	if w.plan.IdlePeriods == nil {
		// Some nodes may lack a note of the newest stamp.
		w.outageTime.Add(int64(f.For + time.Minute))
	}
	sleep(w.faultsDone, f.For)
	for _, p := range w.machines {
		wait := time.Duration(dice.Int64N(int64(time.Second)))
		w.faults.Go(func() {
			sleep(w.faultsDone, wait)
			p.exclusive(p.start)
		})
	}
}

// setDelays sets the latency of every link.
func (w *simulation) setDelays() {
	for _, a := range w.machines {
		for _, b := range w.machines {
			if a == b {
				continue
			}
			var mu sync.Mutex
			random := source(w.plan.Seed, "link "+host(a.index)+host(b.index))
			w.net.Delay(host(a.index), host(b.index), func() time.Duration {
				mu.Lock()
				defer mu.Unlock()
				delay, stalls := w.plan.Links.draw(random)
				delay *= time.Duration(max(a.slowdown.Load(), b.slowdown.Load(), 1))
				if stalls && delay > w.plan.ElectionTimeout/4 {
					w.disturb(delay)
				}
				return delay + time.Duration(max(a.lag.Load(), b.lag.Load()))
			})
		}
	}
}

// draw returns how long some bytes take, and whether they are sent again. No two durations are equal,
// because the order of events at one instant is undefined.
func (l links) draw(r *rand.Rand) (d time.Duration, stalls bool) {
	d = l.Delay + time.Duration(r.Int64N(int64(l.Jitter)+1000))
	if l.Stalls > 0 && r.IntN(1000) < l.Stalls {
		return d + l.Stall, true
	}
	return d, false
}
