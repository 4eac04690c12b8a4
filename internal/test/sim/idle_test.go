package sim_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorate/quorate"
)

// Log time is hard to keep when nothing is written for long and the leader then changes. A plan with
// idle periods has one event at the end of each, followed at once by locks and calls with ids. There
// are no other faults, so keys must expire on time.

// idleOneIn is the share of plans with idle periods: one in five.
const idleOneIn = 5

// idlePeriod is a time without writes, with the event at its end.
type idlePeriod struct {
	// Idle is how long nothing is written, Down how long nodes are down.
	Idle, Down time.Duration
	// End is a kind of fault: restart or crash of the leader, restart or outage of all nodes,
	// transfer of leadership, setting all wall clocks, or suspension of all machines.
	End kind
	// All makes a restart one of all nodes. With a suspension it means that only the leader is
	// suspended, does not count that, and dies right after the next lock: its time was behind what
	// the others know.
	All bool
	// TTL is that of the lock before the period, After that of the lock after it.
	TTL, After time.Duration
	Dice       uint64
}

func newIdlePlan(r *rand.Rand, p plan) plan {
	p.ElectionTimeout, p.Load.Slow = time.Second, false
	p.Links.Stalls = 0
	if r.IntN(2) == 0 {
		p.Nodes, p.Clocks = 3, newClocks(r, 3)
	}
	for range 2 + r.IntN(4) {
		n := idlePeriod{
			Idle: pick(r, 0, 12*time.Second, 20*time.Second, 20*time.Second, time.Minute, 5*time.Minute), Down: pick(r, time.Millisecond, 10*time.Second, time.Hour),
			End: pick(r, restart, restart, crash, outage, transferLeader, setClock, suspend, suspend), All: r.IntN(3) == 0,
			After: between(r, time.Second, time.Minute), Dice: r.Uint64(),
		}
		if n.End == suspend {
			n.Down = pick(r, 10*time.Second, time.Minute) // its goroutines continue, which takes real time
			n.All = r.IntN(2) == 0
		}
		switch r.IntN(30) {
		case 0:
			n.Idle = time.Hour
		case 1, 2, 3, 4, 5, 6:
			// The others have the newest entry, but do not know yet that it is committed.
			n.Idle, n.End, n.All = 0, crash, false
		}
		// The key expires during the period or soon after: running nodes cost real time.
		night := n.Idle + n.Down + time.Second
		n.TTL = pick(r, time.Duration(r.Int64N(int64(night)))+time.Second, night+between(r, time.Second, time.Minute))
		p.IdlePeriods = append(p.IdlePeriods, n)
	}
	return p
}

// lateMax returns how late a key may expire while one node leads.
func (p plan) lateMax() time.Duration {
	if p.IdlePeriods != nil {
		return 500 * time.Millisecond // the commit of a tick, on links and disks as they are
	}
	return 10 * time.Second // during faults a leader may serve reads but not reach a majority with a tick
}

// changeMax returns how much each change of leader may add.
func (p plan) changeMax() time.Duration {
	if p.IdlePeriods != nil || p.Members {
		// The margin of notes and a message, or an election in which only the old leader and a node
		// that had just started, or joined, have the newest entry.
		return 3 * time.Second
	}
	return 2 * time.Second
}

// idleClients are the clients of a plan with idle periods.
type idleClients struct {
	*leaseClients
	watching sync.WaitGroup
	random   *rand.Rand
	calls    []*idCall
}

func newIdleClients(w *simulation) *idleClients {
	return &idleClients{leaseClients: &leaseClients{sim: w, quit: w.ctx}, random: source(w.plan.Seed, "sleepers")}
}

// idCall is a call with an id.
type idCall struct {
	id string
	// at is the time of the request, index the revision of its effect.
	at    time.Duration
	index uint64
}

// runIdlePeriods runs the idle periods of the plan.
func (w *simulation) runIdlePeriods() {
	s := newIdleClients(w)
	for i, n := range w.plan.IdlePeriods {
		w.waitForReads()
		s.lock(n.TTL)
		s.makeCall(i)
		w.logEvent("idle for %v, then %s, all %v, down for %v", n.Idle, n.End, n.All, n.Down)
		w.sleep(n.Idle)
		w.servingSince.Store(math.MaxInt64)
		w.endIdlePeriod(n)
		if n.End == suspend && n.All {
			s.lock(n.After)
			w.restartNode(fault{Kind: crash, For: time.Second}, w.machines[max(w.leader(), 0)], s.random)
		}
		w.waitForReads()
		w.servingSince.Store(int64(w.now()))
		s.lock(n.After)
		s.makeCall(i + 100)
		s.repeatCalls()
	}
	s.watching.Wait()
}

// clockChangeMax is how long nodes may take to notice changed clocks and to rewrite their notes.
const clockChangeMax = 3 * time.Second

// waitForReads waits until the cluster answers reads.
func (w *simulation) waitForReads() {
	began := w.now()
	for w.ctx.Err() == nil {
		for _, p := range w.machines {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			replies, sent, received := w.execute(ctx, p.index, []quorate.Call{mustCall(held{"missing"})})
			cancel()
			if sent && received && replies[0].Err == nil {
				return
			}
		}
		if w.now()-began > recoverMax {
			w.fail("progress", "%v after an idle period no node answers: %+v", recoverMax, w.statuses())
		}
		w.sleep(20 * time.Millisecond)
	}
}

func mustCall(operation any, options ...quorate.Option) quorate.Call {
	call, err := service.Call(operation, options...)
	if err != nil {
		panic(err) // a bug of the simulator
	}
	return call
}

// endIdlePeriod causes the event at the end of an idle period.
func (w *simulation) endIdlePeriod(n idlePeriod) {
	dice := rand.New(rand.NewPCG(n.Dice, 0))
	f := fault{Kind: n.End, For: n.Down}
	w.leaderChanges.Add(1) // before anything checks who leads
	leader := max(w.leader(), 0)
	switch {
	case n.End == transferLeader:
		if l := w.machines[leader].running(); l != nil {
			w.stats.countFault(transferLeader)
			l.node.TransferLeadership(w.ctx)
		}
	case n.End == setClock:
		w.stats.countFault(setClock)
		for _, p := range w.machines {
			p.clock.set(within(dice, offsetMax))
		}
		w.sleep(clockChangeMax)
	case n.End == suspend:
		for _, p := range w.machines {
			if !n.All || p.index == leader {
				w.stats.countFault(suspend)
				p.clock.suspend(n.All)
			}
		}
		w.suspendedTime.Add(int64(n.Down))
		w.sleep(n.Down)
		for _, p := range w.machines {
			p.clock.resume()
		}
		w.sleep(clockChangeMax)
	case n.End == outage:
		w.powerOutage(f, dice)
	case n.All:
		for _, p := range w.machines {
			p.exclusive(func() { p.closeNode(2 * time.Second) })
		}
		w.sleep(n.Down)
		for _, p := range w.machines {
			p.exclusive(p.start)
		}
	default:
		w.restartNode(f, w.machines[leader], dice)
	}
}

// lock takes a lock and checks it until it is gone.
func (s *idleClients) lock(ttl time.Duration) {
	w := s.sim
	s.count++
	one := &timedKey{name: fmt.Sprint("lock", s.count), ttl: ttl}
	for w.ctx.Err() == nil {
		one.called, one.before = w.now(), w.lateness()
		if reply, ok := s.ask(s.random.IntN(len(w.machines)), hold{one.name, ttl}); ok && reply.Err == nil {
			break
		}
		w.sleep(10 * time.Millisecond)
	}
	if w.ctx.Err() != nil {
		return
	}
	one.answered = w.now()
	s.watching.Go(func() {
		for _, wait := range []time.Duration{ttl / 100, ttl / 4, ttl / 2, ttl * 3 / 4, ttl - ttl/100 - 2*earlyMax} {
			w.sleep(one.answered + wait - w.now())
			s.findLock(one)
		}
		// Check often around the expiry, while the stamp that ends it is in flight.
		end := one.called + ttl
		for w.sleep(end - 2*time.Millisecond - w.now()); w.ctx.Err() == nil && w.now() < end+20*time.Millisecond; w.sleep(time.Millisecond / 4) {
			s.findLock(one)
		}
		w.sleep(one.answered + ttl + ttl/100 + w.plan.lateMax() - w.now())
		for w.ctx.Err() == nil && s.findLock(one) {
			w.sleep(200 * time.Millisecond)
		}
	})
}

// findLock looks for a lock through each node. It returns true while any node shows it.
func (s *idleClients) findLock(one *timedKey) (found bool) {
	for _, p := range s.sim.machines {
		began := s.sim.now()
		if reply, ok := s.ask(p.index, held{one.name}); ok && reply.Err == nil {
			seen := s.sim.lifetime(reply)
			found = found || seen.Found
			s.sim.checkLife(one, began, seen)
			switch {
			case seen.Found && one.gone != 0:
				s.sim.fail("expiry", "%s was gone at %v, and n%d returned it for a call sent at %v", one.name, one.gone, p.index, began)
			case !seen.Found && one.gone == 0:
				one.gone = s.sim.now()
			}
		} else {
			found = true // not known
		}
	}
	if !found {
		s.sim.stats.countExpiredLease()
	}
	return found
}

// makeCall makes a call with a new id.
func (s *idleClients) makeCall(i int) {
	one := &idCall{id: fmt.Sprint("night", i), at: s.sim.now()}
	if one.index = s.callUntilAnswered(one); one.index > 0 {
		s.calls = append(s.calls, one)
	}
}

// callUntilAnswered repeats a call until it is answered, and returns the revision of its effect.
func (s *idleClients) callUntilAnswered(one *idCall) uint64 {
	call := mustCall(hold{one.id, time.Second}, quorate.Once(quorate.CallID(one.id)))
	for s.sim.ctx.Err() == nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		replies, sent, received := s.sim.execute(ctx, s.random.IntN(len(s.sim.machines)), []quorate.Call{call})
		cancel()
		if sent && received && replies[0].Err == nil {
			return replies[0].Revision
		}
		s.sim.sleep(10 * time.Millisecond)
	}
	return 0
}

// repeatCalls repeats all calls. For an hour they must get the first reply; later they are new.
func (s *idleClients) repeatCalls() {
	const window = time.Hour
	for _, one := range s.calls {
		w := s.sim
		began, late := w.now(), w.lateness()
		index := s.callUntilAnswered(one)
		if w.ctx.Err() != nil {
			return
		}
		switch age := w.now() - one.at; {
		case index != one.index && age+time.Duration(float64(age)*clocksApart)+earlyMax < window:
			w.fail("early", "call %s was executed again after %v, at revision %d instead of %d", one.id, age, index, one.index)
		case index == one.index && began-one.at > window+time.Duration(float64(age)*clocksApart)+late+w.plan.lateMax():
			w.fail("late", "call %s still gets its first reply after %v", one.id, began-one.at)
		}
		if index != one.index {
			one.at, one.index = began, index
		}
	}
}
