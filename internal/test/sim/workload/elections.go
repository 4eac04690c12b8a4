package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/lease"
)

// lockName is the one lock, election or semaphore.
const lockName = "lock"

// lockClients use package lease: two more contenders than may hold the lock, an observer of an election, and a process
// that abandons its sessions. Their clocks are the true one.
type lockClients struct {
	sim  *world.World
	quit context.Context
	// late ends when a check fails, or when all should have ended after quit.
	late    context.Context
	giveUp  context.CancelFunc
	calls   sync.WaitGroup
	watcher sync.WaitGroup

	// mu guards the fields below, and the claims.
	mu sync.Mutex
	// granted holds the claims in the order in which their callers got them.
	granted []*claim
	// open holds the sessions that were live at quit.
	open []*lease.Session
	// observed holds what the observer has yielded.
	observed []lease.Holder
}

// claim is one call that waits for the lock.
type claim struct {
	value string
	// floor is the highest token of any holder when the call began.
	floor uint64
	// The claim was committed at a revision from first to last. last is 0 until a reply says so, and first is only a
	// lower bound if uncertain is set.
	first, last uint64
	uncertain   bool
	hold        *lease.Hold
}

func newLockClients(quit context.Context, w *world.World) *lockClients {
	c := &lockClients{sim: w, quit: quit}
	c.late, c.giveUp = context.WithCancel(w.Ctx)
	return c
}

func (c *lockClients) start() {
	p := c.sim.Plan
	if p.Locks == nil {
		return
	}
	for i := range p.Locks.Limit + 2 {
		c.calls.Go(func() { c.contend(i, draw.Source(p.Seed, fmt.Sprint("contender ", i))) })
	}
	c.calls.Go(func() { c.abandonSessions(draw.Source(p.Seed, "abandoner")) })
	if p.Locks.Election {
		c.watcher.Go(c.observe)
	}
}

// contend opens a session whenever it has none, and claims the lock again and again.
func (c *lockClients) contend(number int, random *rand.Rand) {
	w := c.sim
	var current *claim // guarded by c.mu
	var session *lease.Session
	var k *sessionLink
	for round := 0; c.quit.Err() == nil && w.Ctx.Err() == nil; round++ {
		w.Sleep(time.Millisecond + time.Duration(random.Int64N(int64(500*time.Millisecond))))
		if session != nil && session.Err() != nil {
			_ = session.Close(world.Canceled()) // it has expired
			session = nil
		}
		if session == nil {
			k = newSessionLink(w, random)
			k.onAcquire = func(reply quorate.Reply) { c.noteAcquire(&current, reply) }
			session, _ = lease.Keep(c.quit, k, k.ttl) // the next round tries again
			continue
		}
		one := &claim{value: fmt.Sprint(number, "/", round), first: w.ReplySeen(0)}
		c.mu.Lock()
		current = one
		for _, other := range c.granted {
			one.floor = max(one.floor, other.hold.Token())
		}
		c.mu.Unlock()
		if hold := c.acquire(session, one.value, random); hold != nil {
			c.noteGrant(one, hold)
			c.use(hold, k, random)
		}
	}
	if session != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.open = append(c.open, session)
	}
}

// acquire returns a hold or nil. One caller in five gives up soon.
func (c *lockClients) acquire(session *lease.Session, value string, random *rand.Rand) (hold *lease.Hold) {
	ctx, p := c.quit, c.sim.Plan.Locks
	if patience := draw.Between(random, time.Millisecond, time.Second); random.IntN(5) == 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	var err error
	switch try := random.IntN(8) == 0; {
	case p.Election:
		hold, err = session.Campaign(ctx, lockName, value)
	case p.Limit > 1:
		hold, err = session.Semaphore(ctx, lockName, p.Limit)
	case try:
		hold, err = session.TryLock(ctx, lockName)
		if errors.Is(err, lease.ErrHeld) || quorate.CodeOf(err) == quorate.CodeUnavailable {
			return nil
		}
	default:
		hold, err = session.Lock(ctx, lockName)
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, lease.ErrEnded) {
		c.sim.Fail("lock-error", "claim %s has failed: %v", value, err)
	}
	return hold
}

// use holds the lock for a while. One holder in six is cut off from the cluster, for about as long as its session lives.
func (c *lockClients) use(hold *lease.Hold, k *sessionLink, random *rand.Rand) {
	world.Sleep(c.quit, time.Duration(random.Int64N(int64(time.Duration(c.sim.Plan.Locks.Limit)*2*time.Second))))
	if cutFor := k.ttl/2 + time.Duration(random.Int64N(int64(k.ttl+time.Second))); random.IntN(6) == 0 {
		k.setCut(true)
		world.Sleep(c.quit, cutFor)
		k.setCut(false)
	}
	if err := hold.Release(c.late); err != nil && c.late.Err() == nil {
		c.sim.Fail("lock-error", "the release of token %d has failed: %v", hold.Token(), err)
	}
}

// noteAcquire narrows down the revision of the current claim of a contender.
func (c *lockClients) noteAcquire(current **claim, reply quorate.Reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	one := *current
	one.uncertain = one.uncertain || quorate.OutcomeUnknown(reply.Err)
	if reply.Err != nil || one.last > 0 {
		return
	}
	one.last = reply.Revision
	if !one.uncertain {
		one.first = reply.Revision
	}
}

// noteGrant checks a new hold against all earlier ones.
func (c *lockClients) noteGrant(one *claim, hold *lease.Hold) {
	w, token := c.sim, hold.Token()
	c.mu.Lock()
	defer c.mu.Unlock()
	w.Stats.CountSessions(1, 0)
	w.ActivateFeature("elections")
	if token <= one.floor {
		w.Fail("lock-token", "claim %s has the token %d, and began after token %d was granted", one.value, token, one.floor)
	}
	var holders []uint64
	for _, other := range c.granted {
		its := other.hold.Token()
		if other.hold.Context().Err() == nil {
			holders = append(holders, its)
		}
		if its == token || its > token && w.Plan.Locks.Limit == 1 && hold.Context().Err() == nil {
			w.Fail("lock-token", "claim %s holds the lock with the token %d after token %d", one.value, token, its)
		}
		if one.last < other.first && its < token || other.last < one.first && token < its {
			w.Fail("lock-order", "the claim of the revisions %d to %d has the token %d, and that of %d to %d has %d", one.first, one.last, token, other.first, other.last, its)
		}
	}
	if len(holders) >= w.Plan.Locks.Limit && hold.Context().Err() == nil {
		w.Fail("lock-holders", "token %d holds the lock while the contexts of %d have not ended", token, holders)
	}
	one.hold = hold
	c.granted = append(c.granted, one)
}

// observe follows the election, whose leaders must have rising tokens.
func (c *lockClients) observe() {
	w := c.sim
	var newest uint64
	for leader, err := range lease.Observe(c.late, newSessionLink(w, draw.Source(w.Plan.Seed, "observer")), lockName) {
		if err != nil && c.late.Err() == nil || leader.Token != 0 && leader.Token <= newest {
			w.Fail("observer", "after token %d the observer gets %+v, %v", newest, leader, err)
		}
		newest = max(newest, leader.Token)
		if err == nil {
			c.mu.Lock()
			c.observed = append(c.observed, leader)
			c.mu.Unlock()
		}
	}
}

// finish waits for the clients after quit. While their sessions still live, no claim may be left, and the observer
// must learn that.
func (c *lockClients) finish() {
	w := c.sim
	defer c.watcher.Wait()
	defer c.giveUp()
	if w.Plan.Locks == nil {
		return
	}
	defer time.AfterFunc(2*plan.ReleaseTransferMax, c.giveUp).Stop()
	c.calls.Wait()
	if w.NewerNode(0) != nil {
		c.awaitFreeLock()
	}
	for _, session := range c.open {
		_ = session.Close(w.Ctx) // or else it expires
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, leader := range c.observed {
		for _, one := range c.granted {
			if (one.hold.Token() == leader.Token) != (one.value == leader.Value) {
				w.Fail("observer", "the observer has seen %+v, and claim %s had the token %d", leader, one.value, one.hold.Token())
			}
		}
	}
}

func (c *lockClients) awaitFreeLock() {
	w := c.sim
	k := newSessionLink(w, draw.Source(w.Plan.Seed, "inspector"))
	roster, err := quorate.Ask(c.late, k, lease.Holders{Name: lockName})
	for ; err != nil || len(roster.Holders) > 0; roster, err = quorate.Ask(c.late, k, lease.Holders{Name: lockName}) {
		w.Sleep(200 * time.Millisecond)
		if c.late.Err() != nil {
			c.failLate("lock-orphan", "all have released the lock or given up, and it has the holders %+v, %v", roster.Holders, err)
			return
		}
	}
	for w.Plan.Locks.Election && !c.observesNoLeader() {
		if c.late.Err() != nil {
			c.failLate("observer", "the observer does not learn that there is no leader")
			return
		}
		w.Sleep(200 * time.Millisecond)
	}
}

func (c *lockClients) observesNoLeader() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.observed) > 0 && c.observed[len(c.observed)-1] == lease.Holder{}
}

// failLate fails a check after late has ended, unless another check has ended it, or no node with package lease is left.
func (c *lockClients) failLate(check, format string, args ...any) {
	if c.sim.Ctx.Err() == nil && c.sim.NewerNode(0) != nil {
		c.sim.Fail(check, format+": %q", append(args, c.sim.Statuses())...)
	}
}
