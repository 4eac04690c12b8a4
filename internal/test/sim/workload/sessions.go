package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/lease"
)

// sessionLink is how the process of one session reaches the cluster. It stays with a node until a call fails, and
// records what it sees of the session. Only the newer release has package lease.
type sessionLink struct {
	sim *world.World
	ttl time.Duration
	// abandoned is true if the session is not kept alive.
	abandoned bool
	// turn selects the node. While cut is set, no call leaves and no reply arrives.
	turn atomic.Int64
	cut  atomic.Bool
	// onAcquire gets each reply to lease.Acquire; it may be nil.
	onAcquire func(quorate.Reply)

	// mu guards the fields below.
	mu sync.Mutex
	// renewed is when the newest successful renewal was sent, and tried when the last attempt at one has ended.
	renewed, tried time.Duration
	// wasCut is set if the link has been cut since renewed.
	wasCut bool
}

func newSessionLink(w *world.World, random *rand.Rand) *sessionLink {
	k := &sessionLink{sim: w, ttl: w.Plan.Locks.TTL}
	k.turn.Store(random.Int64N(plan.MachinesMax))
	return k
}

// Service implements quorate.Executor.
func (k *sessionLink) Service() *quorate.Service { return service.Newer }

// Execute implements quorate.Executor.
func (k *sessionLink) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	sent, turn := k.sim.Now(), k.turn.Load()
	l := k.sim.NewerNode(int(turn))
	if l == nil || k.cut.Load() {
		return []quorate.Reply{{Err: quorate.Errorf(quorate.CodeUnavailable, "no node can be reached")}}
	}
	reply := l.Node.Execute(ctx, calls)[0]
	reply.Err = core.WithoutClosed(reply.Err) // the link outlives the node
	lost := quorate.Reply{Err: &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true, Message: "the reply was lost"}}
	if l.Ended.Load() {
		reply = lost
	}
	if quorate.CodeOf(reply.Err) == quorate.CodeUnavailable {
		k.turn.CompareAndSwap(turn, turn+1)
	}
	k.note(calls[0].Name, sent, reply)
	if k.cut.Load() {
		reply = lost
	}
	return []quorate.Reply{reply}
}

// note records the reply to a call.
func (k *sessionLink) note(name string, sent time.Duration, reply quorate.Reply) {
	if name == "LEASE.ACQUIRE" && k.onAcquire != nil {
		k.onAcquire(reply)
	}
	// By its code: a call that Session.Close has canceled wraps ErrEnded too.
	if quorate.CodeOf(reply.Err) == quorate.CodeOf(lease.ErrEnded) {
		k.checkEnd()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if name == "LEASE.OPEN" || name == "LEASE.RENEW" || name == "LEASE.RECONCILE" {
		k.tried = k.sim.Now()
		if reply.Err == nil {
			k.renewed, k.wasCut = max(k.renewed, sent), k.cut.Load()
		}
	}
}

// setCut cuts or heals the link.
func (k *sessionLink) setCut(cut bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.cut.Store(cut)
	k.wasCut = k.wasCut || cut
}

// outageMax returns how much of a time without commits counts against a session: the tick before it, and one in its first entry.
func outageMax(p plan.Plan) time.Duration { return time.Second + 2*p.SampleStep() }

// checkEnd checks that a session which is now seen to have expired has had its time.
func (k *sessionLink) checkEnd() {
	w := k.sim
	k.mu.Lock()
	renewed, wasCut := k.renewed, k.wasCut
	k.mu.Unlock()
	w.Stats.CountSessions(0, 1)
	least := k.ttl - time.Duration(float64(k.ttl)*plan.ClocksApart) - plan.EarlyMax
	switch committing := w.Timeline.Committing(renewed, w.Now(), outageMax(w.Plan)); {
	case w.Now()-renewed < least:
		w.Fail("session-early", "a session with a TTL of %v has expired, and was renewed at %v", k.ttl, renewed)
	case committing < least:
		w.Fail("session-outage", "a session with a TTL of %v has expired; since its renewal at %v the cluster has committed for %v", k.ttl, renewed, committing)
	case !wasCut && !k.abandoned && hasOnlyOutages(w.Plan):
		w.Fail("session-outage", "a live session has expired without any fault but outages; it was renewed at %v", renewed)
	}
}

// hasOnlyOutages reports whether nothing but an outage of all nodes keeps a call from being served quickly.
func hasOnlyOutages(p plan.Plan) bool {
	for _, f := range p.Faults {
		if f.Kind != plan.Outage {
			return false
		}
	}
	return p.Product == nil && !p.Mixed() && !p.Levels && !p.Load.Slow && p.Links.Stalls == 0
}

// abandonSessions opens one session after the other, renews it a few times, and waits until its entry is deleted.
func (c *lockClients) abandonSessions(random *rand.Rand) {
	w := c.sim
	for number := 0; c.quit.Err() == nil && w.Ctx.Err() == nil; number++ {
		w.Sleep(time.Millisecond + time.Duration(random.Int64N(int64(time.Second))))
		k, key := newSessionLink(w, random), fmt.Sprint("entry", number)
		k.abandoned = true
		id, err := quorate.Do(c.quit, k, lease.Open{TTL: k.ttl})
		if err != nil {
			continue
		}
		if _, err := quorate.Do(c.quit, k, lease.Put{Key: key, Session: id}); err != nil {
			continue
		}
		if random.IntN(2) == 0 {
			w.Sleep(time.Duration(random.Int64N(int64(k.ttl / 2))))
			_, _ = quorate.Do(c.quit, k, lease.Renew{Session: id}) // the link records the outcome
		}
		c.awaitExpiry(k, key)
	}
}

// AwaitExpiryThrough abandons one session with an entry, calls meanwhile with the time at which its TTL ends, and then checks
// its expiry through a given machine. It returns an error if the session or the entry cannot be created.
func AwaitExpiryThrough(w *world.World, machine int64, meanwhile func(expiry time.Duration)) error {
	k := &sessionLink{sim: w, ttl: w.Plan.Locks.TTL, abandoned: true}
	id, err := quorate.Do(w.FaultsDone, k, lease.Open{TTL: k.ttl})
	if err == nil {
		_, err = quorate.Do(w.FaultsDone, k, lease.Put{Key: "cold", Session: id})
	}
	if err != nil {
		return err
	}
	meanwhile(k.tried + k.ttl)
	k.turn.Store(machine)
	c := &lockClients{sim: w, late: w.Ctx}
	c.awaitExpiry(k, "cold")
	c.calls.Wait()
	return nil
}

// awaitExpiry waits until the entry of a session is deleted, and checks when that was.
func (c *lockClients) awaitExpiry(k *sessionLink, key string) {
	w := c.sim
	for !c.awaitDeletion(k, key) {
		if c.late.Err() != nil {
			c.failLate("session-late", "a session that was renewed at %v has not expired", k.renewed)
			return
		}
		w.Sleep(100 * time.Millisecond)
	}
	k.checkEnd()
	if w.Plan.Mixed() {
		return // the older release expires no session while it leads
	}
	for _, s := range w.SteadySpans() {
		// Each tick is late by a commit, and an outage before the span has added 2 s. The query may wait on a node
		// that does not serve, until its wait and its timeout are over.
		if lived := s.Overlap(k.tried, w.Now()); lived > 3*k.ttl+9*time.Second {
			w.Fail("session-late", "a session with a TTL of %v has lived for %v of the span %+v without a renewal", k.ttl, lived, s)
		}
	}
}

// awaitDeletion makes one attempt to wait until an entry is deleted, and reports whether it is.
//
// Only the call timeout ends a query whose read hangs, and a plan with that fault has a call timeout of hours. In such a plan
// the link moves to the next node after the time that an attempt takes with the default call timeout.
func (c *lockClients) awaitDeletion(k *sessionLink, key string) bool {
	wait, turn := k.ttl+time.Second, k.turn.Load()
	ask := func() bool {
		_, err := quorate.Ask(c.late, k, service.EntryDeleted{Key: key}, quorate.Wait(wait))
		return err == nil
	}
	if !slices.Contains(c.sim.Plan.Kinds, plan.HungReads) {
		return ask()
	}
	answer := make(chan bool, 1)
	c.calls.Go(func() { answer <- ask() })
	select {
	case deleted := <-answer:
		return deleted
	case <-time.After(wait + core.ReplyWaitMin):
		k.turn.CompareAndSwap(turn, turn+1)
		return false
	}
}
