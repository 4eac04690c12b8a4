package sim_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
)

// holdersPlan describes programs that contend for locks through the Go client.
type holdersPlan struct {
	Contenders, Locks int
	TTL               time.Duration
}

// contender is one session, as its program sees it.
type contender struct {
	quorate.Executor
	session *lease.Session
	lock    string
	// dead is set when the program has died: it sends nothing any more. closed is set when an operator closes the session.
	dead, closed atomic.Bool
	// refusal is the message of the last call that a limit has refused.
	refusal atomic.Pointer[string]

	// The fields below are guarded by contenders.mu.
	// claims counts the calls of Lock, and waiting is true during one.
	claims  uint64
	waiting bool
	// hold is nil unless the program uses the lock. revoked is set if an operator or a restore may have taken it away.
	hold    *lease.Hold
	revoked bool
}

// limitRefusal matches the refusal of a limit, also as the cause in the error of a later attempt.
var limitRefusal = regexp.MustCompile(`is over its limit|is nearly full`)

// Execute implements quorate.Executor.
func (c *contender) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	if c.dead.Load() {
		return []quorate.Reply{{Err: quorate.Errorf(quorate.CodeUnavailable, "the program has died")}}
	}
	replies := c.Executor.Execute(ctx, calls)
	if err := replies[0].Err; err != nil && limitRefusal.MatchString(err.Error()) {
		c.refusal.Store(new(err.Error()))
	}
	return replies
}

func (c *contender) lastRefusal() string { return *cmp.Or(c.refusal.Load(), new("")) }

// contenders is all sessions that the workload has opened.
type contenders struct {
	mu  sync.Mutex
	all []*contender
	// tokens has the highest token of each lock.
	tokens map[string]uint64
}

// lastingContenders continue when the faults have ended. A crowd would leave no connection for the final checks.
const lastingContenders = 4

func jobLock(number int) string { return fmt.Sprint("job", number) }

var _ = register(feature{
	name: "locks", class: classWorkload, lasting: true,
	draw: func(_ *plan, r *rand.Rand) any {
		p := holdersPlan{Contenders: pick(r, 2, 4, 8, 80), Locks: pick(r, 1, 2, 4), TTL: pick(r, 4*time.Second, 10*time.Second)}
		if p.Contenders > 10 {
			p.TTL = 20 * time.Second // renewals would take most of the real time
		}
		return p
	},
	run: func(a *actor) {
		p := settingOf[holdersPlan](a.plan, "locks")
		stateOf[contenders](a.simulation).tokens = make(map[string]uint64)
		var started atomic.Int64
		a.parallel(p.Contenders, func(a *actor) {
			if started.Add(1) > lastingContenders {
				a.quit = a.faultsDone
			}
			for a.think(time.Second) {
				if !a.resting.Load() {
					contend(a, p)
				}
			}
		})
	},
})

// contend opens a session, and takes a lock again and again until the session or the program ends.
func contend(a *actor, p holdersPlan) {
	state := stateOf[contenders](a.simulation)
	c := &contender{Executor: a.program().client, lock: jobLock(a.random.IntN(p.Locks))}
	var err error
	if c.session, err = lease.Keep(a.quit, c, p.TTL); err != nil {
		return
	}
	defer c.session.Close(a.ctx)
	state.mu.Lock()
	state.all = append(state.all, c)
	state.mu.Unlock()
	for c.session.Err() == nil && !a.resting.Load() && a.wait(pick(a.random, time.Second, time.Second, time.Minute)) {
		hold := takeLock(a, c)
		if hold == nil {
			continue
		}
		useLock(a, c, hold, p)
		if a.random.IntN(6) == 0 {
			c.dead.Store(true)
			return
		}
		_ = hold.Release(a.quit) // the session keeps trying
	}
}

// takeLock waits for the lock of a contender. It returns nil after an error.
func takeLock(a *actor, c *contender) *lease.Hold {
	state := stateOf[contenders](a.simulation)
	state.mu.Lock()
	c.claims++
	c.waiting = true
	state.mu.Unlock()
	ctx, cancel := context.WithTimeout(a.quit, 90*time.Second)
	defer cancel()
	hold, err := c.session.Lock(ctx, c.lock)
	state.mu.Lock()
	defer state.mu.Unlock()
	c.waiting = false
	if err != nil {
		return nil
	}
	a.activate()
	a.logEvent("session %d holds %s with token %d", c.session.ID(), c.lock, hold.Token())
	checkGrant(a.simulation, c, hold)
	c.hold, c.revoked = hold, false
	return hold
}

// useLock works under a lock for a while, or until the lock is lost.
func useLock(a *actor, c *contender, hold *lease.Hold, p holdersPlan) {
	state := stateOf[contenders](a.simulation)
	work := time.NewTimer(pick(a.random, 500*time.Millisecond, 3*time.Second, 12*time.Second, 30*time.Second) / time.Duration(1+p.Contenders/10)) // a crowd takes short turns
	defer work.Stop()
	select {
	case <-work.C:
	case <-a.quit.Done():
	case <-hold.Context().Done():
	}
	state.mu.Lock()
	revoked := c.revoked || c.closed.Load()
	c.hold = nil
	state.mu.Unlock()
	if cause := context.Cause(hold.Context()); cause != nil && !revoked {
		o := a.observed()
		keptCheck.on(a.simulation, lostHold{c.session.ID(), cause, c.lastRefusal(), p.TTL, o.calm(), o.full.len()})
	}
}

// revokeAny marks one hold as revoked, and returns it with the number of its claim. It returns nil if there is none.
func (state *contenders) revokeAny() (*contender, *lease.Hold, uint64) {
	state.mu.Lock()
	defer state.mu.Unlock()
	for _, c := range state.all {
		if c.hold != nil && !c.revoked {
			c.revoked = true
			return c, c.hold, c.claims
		}
	}
	return nil, nil, 0
}

// revokeAll marks all holds as revoked, because a restore may lose their grants.
func (state *contenders) revokeAll() {
	for c, _, _ := state.revokeAny(); c != nil; {
		c, _, _ = state.revokeAny()
	}
}

// holderProgram is the state of the program that has the session of a holder.
type holderProgram struct {
	// Alive means that the holder's program renews its session, and Waiting that it is in a call of Lock.
	Alive, Waiting bool
	Refusal        string
}

// describe returns the state of a holder's program, and reports whether that program uses the lock.
func (state *contenders) describe(holder lease.Holder) (program holderProgram, used bool) {
	state.mu.Lock()
	defer state.mu.Unlock()
	for _, c := range state.all {
		if c.session.ID() == holder.Session {
			return holderProgram{c.session.Err() == nil, c.waiting, c.lastRefusal()}, c.hold != nil && c.hold.Token() == holder.Token
		}
	}
	return holderProgram{}, false
}

// lockMargin is added to a TTL for the reconnection of a client, the grace after an outage, and the ticks of expiry.
const lockMargin = 8 * time.Second

// grant is a new hold, compared with the other holds of its lock.
type grant struct {
	Token, Highest uint64
	// Others lists the sessions that still use the lock.
	Others []lease.ID
}

var grantCheck = newCheck(check[grant]{
	name: "lock-exclusive", promise: 5, rule: "a lock has one holder, and its tokens rise",
	holds: func(e grant) bool { return e.Token > e.Highest && len(e.Others) == 0 },
	sound: grant{Token: 2, Highest: 1}, broken: grant{Token: 2, Highest: 1, Others: []lease.ID{7}},
})

// checkGrant checks a new hold. The caller holds contenders.mu.
func checkGrant(w *simulation, c *contender, hold *lease.Hold) {
	if c.closed.Load() || hold.Context().Err() != nil {
		return
	}
	state := stateOf[contenders](w)
	e := grant{Token: hold.Token(), Highest: state.tokens[c.lock]}
	for _, other := range state.all {
		if other.lock == c.lock && other.hold != nil && !other.revoked && !other.closed.Load() && other.hold.Context().Err() == nil {
			e.Others = append(e.Others, other.session.ID())
		}
	}
	grantCheck.on(w, e)
	state.tokens[c.lock] = e.Token
}

// lostHold is a hold that has ended although its program was alive.
type lostHold struct {
	Session   lease.ID
	Cause     error
	Refusal   string
	TTL, Calm time.Duration
	FullDisks int
}

var keptCheck = newCheck(check[lostHold]{
	name: "lock-kept", promise: 5, rule: "in a calm cluster, a live holder keeps its lock",
	holds: func(e lostHold) bool { return e.Calm < e.TTL+lockMargin },
	sound: lostHold{TTL: time.Second}, broken: lostHold{TTL: time.Second, Calm: time.Minute},
})
