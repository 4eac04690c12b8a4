package sim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorate/quorate"
)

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
			seen := lifetimeOf(s.sim, reply)
			found = found || seen.Found
			checkLife(s.sim, one, began, seen)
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
