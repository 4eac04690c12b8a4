package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// IdleClients are the clients of a plan with idle periods.
type IdleClients struct {
	*leaseClients
	Watching sync.WaitGroup
	Random   *rand.Rand
	calls    []*idCall
}

// NewIdleClients returns clients that call only when they are told to.
func NewIdleClients(w *world.World) *IdleClients {
	return &IdleClients{leaseClients: &leaseClients{sim: w, quit: w.Ctx}, Random: draw.Source(w.Plan.Seed, "sleepers")}
}

// idCall is a call with an id.
type idCall struct {
	id string
	// at is the time of the request, index the revision of its effect.
	at    time.Duration
	index uint64
}

// Lock takes a lock and checks it until it is gone.
func (s *IdleClients) Lock(ttl time.Duration) {
	w := s.sim
	s.count++
	one := &TimedKey{Name: fmt.Sprint("lock", s.count), TTL: ttl}
	for w.Ctx.Err() == nil {
		one.called, one.before = w.Now(), w.Lateness()
		if reply, ok := s.ask(s.Random.IntN(len(w.Machines)), service.Hold{Key: one.Name, TTL: ttl}); ok && reply.Err == nil {
			break
		}
		w.Sleep(10 * time.Millisecond)
	}
	if w.Ctx.Err() != nil {
		return
	}
	one.answered = w.Now()
	s.Watching.Go(func() {
		for _, wait := range []time.Duration{ttl / 100, ttl / 4, ttl / 2, ttl * 3 / 4, ttl - ttl/100 - 2*plan.EarlyMax} {
			w.Sleep(one.answered + wait - w.Now())
			s.findLock(one)
		}
		// Check often around the expiry, while the stamp that ends it is in flight.
		end := one.called + ttl
		for w.Sleep(end - 2*time.Millisecond - w.Now()); w.Ctx.Err() == nil && w.Now() < end+20*time.Millisecond; w.Sleep(time.Millisecond / 4) {
			s.findLock(one)
		}
		w.Sleep(one.answered + ttl + ttl/100 + w.Plan.LateMax() - w.Now())
		for w.Ctx.Err() == nil && s.findLock(one) {
			w.Sleep(200 * time.Millisecond)
		}
	})
}

// findLock looks for a lock through each node. It returns true while any node shows it.
func (s *IdleClients) findLock(one *TimedKey) (found bool) {
	for _, p := range s.sim.Machines {
		began := s.sim.Now()
		if reply, ok := s.ask(p.Index, service.Held{Key: one.Name}); ok && reply.Err == nil {
			seen := lifetimeOf(s.sim, reply)
			found = found || seen.Found
			CheckLife(s.sim, one, began, seen)
			switch {
			case seen.Found && one.gone != 0:
				s.sim.Fail("expiry", "%s was gone at %v, and n%d returned it for a call sent at %v", one.Name, one.gone, p.Index, began)
			case !seen.Found && one.gone == 0:
				one.gone = s.sim.Now()
			}
		} else {
			found = true // not known
		}
	}
	if !found {
		s.sim.Stats.CountExpiredLease()
	}
	return found
}

// MakeCall makes a call with a new id.
func (s *IdleClients) MakeCall(i int) {
	one := &idCall{id: fmt.Sprint("night", i), at: s.sim.Now()}
	if one.index = s.callUntilAnswered(one); one.index > 0 {
		s.calls = append(s.calls, one)
	}
}

// callUntilAnswered repeats a call until it is answered, and returns the revision of its effect.
func (s *IdleClients) callUntilAnswered(one *idCall) uint64 {
	call := service.MustCall(service.Hold{Key: one.id, TTL: time.Second}, quorate.Once(quorate.CallID(one.id)))
	for s.sim.Ctx.Err() == nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		replies, sent, received := s.sim.Execute(ctx, s.Random.IntN(len(s.sim.Machines)), []quorate.Call{call})
		cancel()
		if sent && received && replies[0].Err == nil {
			return replies[0].Revision
		}
		s.sim.Sleep(10 * time.Millisecond)
	}
	return 0
}

// RepeatCalls repeats all calls. For an hour they must get the first reply; later they are new.
func (s *IdleClients) RepeatCalls() {
	const window = time.Hour
	for _, one := range s.calls {
		w := s.sim
		began, late := w.Now(), w.Lateness()
		index := s.callUntilAnswered(one)
		if w.Ctx.Err() != nil {
			return
		}
		switch age := w.Now() - one.at; {
		case index != one.index && age+time.Duration(float64(age)*plan.ClocksApart)+plan.EarlyMax < window:
			w.Fail("early", "call %s was executed again after %v, at revision %d instead of %d", one.id, age, index, one.index)
		case index == one.index && began-one.at > window+time.Duration(float64(age)*plan.ClocksApart)+late+w.Plan.LateMax():
			w.Fail("late", "call %s still gets its first reply after %v", one.id, began-one.at)
		}
		if index != one.index {
			one.at, one.index = began, index
		}
	}
}
