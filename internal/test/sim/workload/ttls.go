package workload

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// leaseClients store keys with a TTL and check how long they live. A key lives for its TTL, counted
// from the request, and not much longer. A key that was seen to be gone is never seen again,
// through any node and whatever the clock of the next leader says.
type leaseClients struct {
	sim   *world.World
	quit  context.Context
	calls sync.WaitGroup

	// mu guards the fields below.
	mu     sync.Mutex
	count  int
	leases []*TimedKey
}

// TimedKey is a key that is stored once and never again.
type TimedKey struct {
	Name string
	TTL  time.Duration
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
	// LeaseMax is the longest TTL of a key.
	LeaseMax = 20 * time.Second
)

func (l *leaseClients) start() {
	if !l.sim.Plan.Runs("ttls") {
		return
	}
	for i := range leaseClientsCount {
		random := draw.Source(l.sim.Plan.Seed, fmt.Sprintf("leaser %d", i))
		l.calls.Go(func() { l.run(random) })
	}
}

func (l *leaseClients) run(random *rand.Rand) {
	for l.quit.Err() == nil && l.sim.Ctx.Err() == nil {
		l.sim.Sleep(time.Duration(1+random.Int64N(500)) * time.Millisecond * l.sim.Plan.Pace())
		node, dice := random.IntN(len(l.sim.Machines)), random.IntN(10)
		ttl := time.Duration(1 + random.Int64N(int64(LeaseMax)))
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
	one := &TimedKey{Name: name, TTL: ttl, called: l.sim.Now(), before: l.sim.Lateness()}
	if reply, ok := l.ask(node, service.Hold{Key: name, TTL: ttl}); ok && reply.Err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.sim.ActivateFeature("ttls")
		one.answered = l.sim.Now()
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
	began := l.sim.Now()
	var question any = service.Held{Key: one.Name}
	if command {
		question = service.HeldCommand(service.Held{Key: one.Name})
	}
	reply, ok := l.ask(node, question)
	if !ok || reply.Err != nil {
		return
	}
	seen := lifetimeOf(l.sim, reply)
	if seen.Found && gone != 0 {
		l.sim.Fail("expiry", "%s was gone at %v, and n%d returned it for a call sent at %v (command: %v)", one.Name, gone, node, began, command)
	}
	CheckLife(l.sim, one, began, seen)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !seen.Found && one.gone == 0 {
		one.gone = l.sim.Now()
		l.sim.Stats.CountExpiredLease()
	}
}

// CheckLife checks that a key was found while it must exist, and not after it must be gone, and
// that its remaining time fits its TTL. The check lasted from began until now.
func CheckLife(w *world.World, one *TimedKey, began time.Duration, seen service.Lifetime) {
	apart := func(d time.Duration) time.Duration { return time.Duration(float64(d) * plan.ClocksApart) }
	if age := w.Now() - one.called; seen.Left+age+apart(age)+plan.EarlyMax < one.TTL {
		w.Fail("early", "%s has a TTL of %v; %v after the request it has %v left (found: %v)", one.Name, one.TTL, age, seen.Left, seen.Found)
	}
	late := w.Lateness() + w.UncountedOutage() - one.before + w.Plan.LateMax()
	serves := int64(began) > w.ServingSince.Load() && began-time.Duration(w.ServingSince.Load()) > w.Plan.LateMax()
	if age := began - one.answered; seen.Found && (serves || seen.Left > 0) && age+max(seen.Left, 0) > one.TTL+apart(age)+late {
		w.Fail("late", "%s has a TTL of %v; after %v it exists and has %v left; it may be late by %v", one.Name, one.TTL, age, seen.Left, late)
	}
}

// ask calls through a node. It returns false if no reply arrived.
func (l *leaseClients) ask(node int, operation any) (quorate.Reply, bool) {
	ctx, cancel := context.WithTimeout(context.Background(), l.sim.Plan.Load.Timeout)
	defer cancel()
	replies, sent, received := l.sim.Execute(ctx, node, []quorate.Call{service.MustCall(operation)})
	if !sent || !received || len(replies) != 1 {
		return quorate.Reply{}, false
	}
	if replies[0].Err == nil {
		noteTime(l.sim, operation, replies[0])
	}
	return replies[0], true
}

// lifetimeOf decodes the reply of Hold, Held or HeldCommand.
func lifetimeOf(w *world.World, reply quorate.Reply) (seen service.Lifetime) {
	if err := reply.Value.Into(&seen); err != nil {
		w.Fail("answers", "a lease is %v: %v", reply.Value, err)
	}
	return seen
}

// Moment is the log time of a command, or of a query that saw the state after it.
type Moment struct {
	Revision uint64
	Query    bool
	Now      time.Time
}

// logTimes holds the log times of all replies.
type logTimes struct {
	mu  sync.Mutex
	all []Moment
}

// noteTime records the log time of a reply.
func noteTime(w *world.World, operation any, reply quorate.Reply) {
	_, query := operation.(service.Held)
	one := Moment{reply.Revision, query, lifetimeOf(w, reply).Now}
	times := world.StateOf[logTimes](w)
	times.mu.Lock()
	defer times.mu.Unlock()
	times.all = append(times.all, one)
}

// CheckLogTime checks that log time never goes back. It is called after the run.
func CheckLogTime(w *world.World) {
	if two := FindTimeGoingBack(world.StateOf[logTimes](w).all); two != nil {
		w.Fail("time", "log time goes back: %+v", two)
	}
}

// FindTimeGoingBack returns the first two replies whose log times are in the wrong order, or nil. A
// command is later than those of lower revisions, and a query later than the commands that it saw.
func FindTimeGoingBack(moments []Moment) []Moment {
	place := func(m Moment) uint64 {
		if m.Query {
			return 2*m.Revision + 1
		}
		return 2 * m.Revision
	}
	slices.SortFunc(moments, func(a, b Moment) int { return cmp.Compare(place(a), place(b)) })
	var command Moment
	for _, one := range moments {
		if one.Now.Before(command.Now) {
			return []Moment{command, one}
		}
		if !one.Query {
			command = one
		}
	}
	return nil
}
