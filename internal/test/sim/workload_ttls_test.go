package sim_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
)

// leaseClients store keys with a TTL and check how long they live. A key lives for its TTL, counted
// from the request, and not much longer. A key that was seen to be gone is never seen again,
// through any node and whatever the clock of the next leader says.
type leaseClients struct {
	sim   *simulation
	quit  context.Context
	calls sync.WaitGroup

	// mu guards the fields below.
	mu     sync.Mutex
	count  int
	leases []*timedKey
}

// timedKey is a key that is stored once and never again.
type timedKey struct {
	name string
	ttl  time.Duration
	// called is the time of the request, answered the time of the reply.
	called, answered time.Duration
	// before is how late keys could already be when it was answered.
	before time.Duration
	// gone is when a check ended that did not find the key; 0 if none did.
	gone time.Duration
}

const (
	leaseClientsCount = 2
	// leasesKept is how many of the newest leases are checked.
	leasesKept = 8
	leaseMax   = 20 * time.Second
)

func (l *leaseClients) start() {
	if !l.sim.plan.runs("ttls") {
		return
	}
	for i := range leaseClientsCount {
		random := source(l.sim.plan.Seed, fmt.Sprintf("leaser %d", i))
		l.calls.Go(func() { l.run(random) })
	}
}

func (l *leaseClients) run(random *rand.Rand) {
	for l.quit.Err() == nil && l.sim.ctx.Err() == nil {
		l.sim.sleep(time.Duration(1+random.Int64N(500)) * time.Millisecond * l.sim.plan.pace())
		node, dice := random.IntN(len(l.sim.machines)), random.IntN(10)
		ttl := time.Duration(1 + random.Int64N(int64(leaseMax)))
		switch pick := random.Uint64(); {
		case dice < 2:
			l.hold(node, ttl)
		default:
			l.check(node, pick, dice == 2)
		}
	}
}

// hold creates a lease. If its outcome is unknown, it is not checked.
func (l *leaseClients) hold(node int, ttl time.Duration) {
	l.mu.Lock()
	l.count++
	name := fmt.Sprint("lease", l.count)
	l.mu.Unlock()
	one := &timedKey{name: name, ttl: ttl, called: l.sim.now(), before: l.sim.lateness()}
	if reply, ok := l.ask(node, hold{name, ttl}); ok && reply.Err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.sim.activateFeature("ttls")
		one.answered = l.sim.now()
		if l.leases = append(l.leases, one); len(l.leases) > leasesKept {
			l.leases = l.leases[1:]
		}
	}
}

// check looks for a lease, with a query or a command.
func (l *leaseClients) check(node int, pick uint64, command bool) {
	l.mu.Lock()
	if len(l.leases) == 0 {
		l.mu.Unlock()
		return
	}
	one := l.leases[pick%uint64(len(l.leases))]
	gone := one.gone
	l.mu.Unlock()
	began := l.sim.now()
	var question any = held{one.name}
	if command {
		question = heldCommand(held{one.name})
	}
	reply, ok := l.ask(node, question)
	if !ok || reply.Err != nil {
		return
	}
	seen := lifetimeOf(l.sim, reply)
	if seen.Found && gone != 0 {
		l.sim.fail("expiry", "%s was gone at %v, and n%d returned it for a call sent at %v (command: %v)", one.name, gone, node, began, command)
	}
	checkLife(l.sim, one, began, seen)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !seen.Found && one.gone == 0 {
		one.gone = l.sim.now()
		l.sim.stats.countExpiredLease()
	}
}

// checkLife checks that a key was found while it must exist, and not after it must be gone, and
// that its remaining time fits its TTL. The check lasted from began until now.
func checkLife(w *simulation, one *timedKey, began time.Duration, seen lifetime) {
	apart := func(d time.Duration) time.Duration { return time.Duration(float64(d) * clocksApart) }
	if age := w.now() - one.called; seen.Left+age+apart(age)+earlyMax < one.ttl {
		w.fail("early", "%s has a TTL of %v; %v after the request it has %v left (found: %v)", one.name, one.ttl, age, seen.Left, seen.Found)
	}
	late := w.lateness() + w.uncountedOutage() - one.before + w.plan.lateMax()
	serves := int64(began) > w.servingSince.Load() && began-time.Duration(w.servingSince.Load()) > w.plan.lateMax()
	if age := began - one.answered; seen.Found && (serves || seen.Left > 0) && age+max(seen.Left, 0) > one.ttl+apart(age)+late {
		w.fail("late", "%s has a TTL of %v; after %v it exists and has %v left; it may be late by %v", one.name, one.ttl, age, seen.Left, late)
	}
}

// ask calls through a node. It returns false if no reply arrived.
func (l *leaseClients) ask(node int, operation any) (quorate.Reply, bool) {
	ctx, cancel := context.WithTimeout(context.Background(), l.sim.plan.Load.Timeout)
	defer cancel()
	replies, sent, received := l.sim.execute(ctx, node, []quorate.Call{mustCall(operation)})
	if !sent || !received || len(replies) != 1 {
		return quorate.Reply{}, false
	}
	if replies[0].Err == nil {
		noteTime(l.sim, operation, replies[0])
	}
	return replies[0], true
}

// lifetimeOf decodes the reply of hold, held or heldCommand.
func lifetimeOf(w *simulation, reply quorate.Reply) (seen lifetime) {
	if err := reply.Value.Into(&seen); err != nil {
		w.fail("answers", "a lease is %v: %v", reply.Value, err)
	}
	return seen
}

// moment is the log time of a command, or of a query that saw the state after it.
type moment struct {
	revision uint64
	query    bool
	now      time.Time
}

// logTimes holds the log times of all replies.
type logTimes struct {
	mu  sync.Mutex
	all []moment
}

// noteTime records the log time of a reply.
func noteTime(w *simulation, operation any, reply quorate.Reply) {
	_, query := operation.(held)
	one := moment{reply.Revision, query, lifetimeOf(w, reply).Now}
	times := stateOf[logTimes](w)
	times.mu.Lock()
	defer times.mu.Unlock()
	times.all = append(times.all, one)
}

// checkLogTime checks that log time never goes back. It is called after the run.
func checkLogTime(w *simulation) {
	if two := findTimeGoingBack(stateOf[logTimes](w).all); two != nil {
		w.fail("time", "log time goes back: %+v", two)
	}
}

// findTimeGoingBack returns the first two replies whose log times are in the wrong order, or nil. A
// command is later than those of lower revisions, and a query later than the commands that it saw.
func findTimeGoingBack(moments []moment) []moment {
	place := func(m moment) uint64 {
		if m.query {
			return 2*m.revision + 1
		}
		return 2 * m.revision
	}
	slices.SortFunc(moments, func(a, b moment) int { return cmp.Compare(place(a), place(b)) })
	var command moment
	for _, one := range moments {
		if one.now.Before(command.now) {
			return []moment{command, one}
		}
		if !one.query {
			command = one
		}
	}
	return nil
}
