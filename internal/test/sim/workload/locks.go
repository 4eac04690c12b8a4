package workload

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
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/lease"
)

// HoldersPlan describes programs that contend for locks through the Go client.
type HoldersPlan struct {
	Contenders, Locks int
	TTL               time.Duration
}

// Contender is one session, as its program sees it.
type Contender struct {
	quorate.Executor
	Session *lease.Session
	Lock    string
	// dead is set when the program has died: it sends nothing any more. Closed is set when an operator closes the session.
	dead, Closed atomic.Bool
	// refusal is the message of the last call that a limit has refused.
	refusal atomic.Pointer[string]

	// The fields below are guarded by Contenders.mu.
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
func (c *Contender) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	if c.dead.Load() {
		return []quorate.Reply{{Err: quorate.Errorf(quorate.CodeUnavailable, "the program has died")}}
	}
	replies := c.Executor.Execute(ctx, calls)
	if err := replies[0].Err; err != nil && limitRefusal.MatchString(err.Error()) {
		c.refusal.Store(new(err.Error()))
	}
	return replies
}

func (c *Contender) lastRefusal() string { return *cmp.Or(c.refusal.Load(), new("")) }

// Contenders is all sessions that the workload has opened.
type Contenders struct {
	mu  sync.Mutex
	all []*Contender
	// tokens has the highest token of each lock.
	tokens map[string]uint64
}

// lastingContenders continue when the faults have ended. A crowd would leave no connection for the final checks.
const lastingContenders = 4

// ContendedLock returns the name of a lock for which the programs contend.
func ContendedLock(number int) string { return fmt.Sprint("job", number) }

var _ = feature.Register(feature.Feature{
	Name: "locks", Class: feature.ClassWorkload, Lasting: true,
	Draw: func(_ *plan.Plan, r *rand.Rand) any {
		p := HoldersPlan{Contenders: draw.Pick(r, 2, 4, 8, 80), Locks: draw.Pick(r, 1, 2, 4), TTL: draw.Pick(r, 4*time.Second, 10*time.Second)}
		if p.Contenders > 10 {
			p.TTL = 20 * time.Second // renewals would take most of the real time
		}
		return p
	},
	Run: func(a *feature.Actor) {
		p := plan.SettingOf[HoldersPlan](a.Plan, "locks")
		world.StateOf[Contenders](a.World).tokens = make(map[string]uint64)
		var started atomic.Int64
		a.Parallel(p.Contenders, func(a *feature.Actor) {
			if started.Add(1) > lastingContenders {
				a.Quit = a.FaultsDone
			}
			for a.Think(time.Second) {
				if !a.Resting.Load() {
					contend(a, p)
				}
			}
		})
	},
})

// contend opens a session, and takes a lock again and again until the session or the program ends.
func contend(a *feature.Actor, p HoldersPlan) {
	state := world.StateOf[Contenders](a.World)
	c := &Contender{Executor: a.Program().Client, Lock: ContendedLock(a.Random.IntN(p.Locks))}
	var err error
	if c.Session, err = lease.Keep(a.Quit, c, p.TTL); err != nil {
		return
	}
	defer c.Session.Close(a.Ctx)
	state.mu.Lock()
	state.all = append(state.all, c)
	state.mu.Unlock()
	for c.Session.Err() == nil && !a.Resting.Load() && a.Wait(draw.Pick(a.Random, time.Second, time.Second, time.Minute)) {
		hold := takeLock(a, c)
		if hold == nil {
			continue
		}
		useLock(a, c, hold, p)
		if a.Random.IntN(6) == 0 {
			c.dead.Store(true)
			return
		}
		_ = hold.Release(a.Quit) // the session keeps trying
	}
}

// takeLock waits for the lock of a contender. It returns nil after an error.
func takeLock(a *feature.Actor, c *Contender) *lease.Hold {
	state := world.StateOf[Contenders](a.World)
	state.mu.Lock()
	c.claims++
	c.waiting = true
	state.mu.Unlock()
	ctx, cancel := context.WithTimeout(a.Quit, 90*time.Second)
	defer cancel()
	hold, err := c.Session.Lock(ctx, c.Lock)
	state.mu.Lock()
	defer state.mu.Unlock()
	c.waiting = false
	if err != nil {
		return nil
	}
	a.Activate()
	a.LogEvent("session %d holds %s with token %d", c.Session.ID(), c.Lock, hold.Token())
	checkGrant(a.World, c, hold)
	c.hold, c.revoked = hold, false
	return hold
}

// useLock works under a lock for a while, or until the lock is lost.
func useLock(a *feature.Actor, c *Contender, hold *lease.Hold, p HoldersPlan) {
	state := world.StateOf[Contenders](a.World)
	work := time.NewTimer(draw.Pick(a.Random, 500*time.Millisecond, 3*time.Second, 12*time.Second, 30*time.Second) / time.Duration(1+p.Contenders/10)) // a crowd takes short turns
	defer work.Stop()
	select {
	case <-work.C:
	case <-a.Quit.Done():
	case <-hold.Context().Done():
	}
	state.mu.Lock()
	revoked := c.revoked || c.Closed.Load()
	c.hold = nil
	state.mu.Unlock()
	if cause := context.Cause(hold.Context()); cause != nil && !revoked {
		o := a.Observed()
		keptCheck.On(a.World, lostHold{c.Session.ID(), cause, c.lastRefusal(), p.TTL, o.Calm(), o.Full.Len()})
	}
}

// RevokeAny marks one hold as revoked, and returns it with the number of its claim. It returns nil if there is none.
func (state *Contenders) RevokeAny() (*Contender, *lease.Hold, uint64) {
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

// RevokeAll marks all holds as revoked, because a restore may lose their grants.
func (state *Contenders) RevokeAll() {
	for c, _, _ := state.RevokeAny(); c != nil; {
		c, _, _ = state.RevokeAny()
	}
}

// HolderProgram is the state of the program that has the session of a holder.
type HolderProgram struct {
	// Alive means that the holder's program renews its session, and Waiting that it is in a call of Lock.
	Alive, Waiting bool
	Refusal        string
}

// Describe returns the state of a holder's program, and reports whether that program uses the lock.
func (state *Contenders) Describe(holder lease.Holder) (program HolderProgram, used bool) {
	state.mu.Lock()
	defer state.mu.Unlock()
	for _, c := range state.all {
		if c.Session.ID() == holder.Session {
			return HolderProgram{c.Session.Err() == nil, c.waiting, c.lastRefusal()}, c.hold != nil && c.hold.Token() == holder.Token
		}
	}
	return HolderProgram{}, false
}

// LockMargin is added to a TTL for the reconnection of a client, the grace after an outage, and the ticks of expiry.
const LockMargin = 8 * time.Second

// grant is a new hold, compared with the other holds of its lock.
type grant struct {
	Token, Highest uint64
	// Others lists the sessions that still use the lock.
	Others []lease.ID
}

var grantCheck = feature.NewCheck(feature.Check[grant]{
	Name: "lock-exclusive", Promise: 5, Rule: "a lock has one holder, and its tokens rise",
	Holds: func(e grant) bool { return e.Token > e.Highest && len(e.Others) == 0 },
	Sound: grant{Token: 2, Highest: 1}, Broken: grant{Token: 2, Highest: 1, Others: []lease.ID{7}},
})

// checkGrant checks a new hold. The caller holds Contenders.mu.
func checkGrant(w *world.World, c *Contender, hold *lease.Hold) {
	if c.Closed.Load() || hold.Context().Err() != nil {
		return
	}
	state := world.StateOf[Contenders](w)
	e := grant{Token: hold.Token(), Highest: state.tokens[c.Lock]}
	for _, other := range state.all {
		if other.Lock == c.Lock && other.hold != nil && !other.revoked && !other.Closed.Load() && other.hold.Context().Err() == nil {
			e.Others = append(e.Others, other.Session.ID())
		}
	}
	grantCheck.On(w, e)
	state.tokens[c.Lock] = e.Token
}

// lostHold is a hold that has ended although its program was alive.
type lostHold struct {
	Session   lease.ID
	Cause     error
	Refusal   string
	TTL, Calm time.Duration
	FullDisks int
}

var keptCheck = feature.NewCheck(feature.Check[lostHold]{
	Name: "lock-kept", Promise: 5, Rule: "in a calm cluster, a live holder keeps its lock",
	Holds: func(e lostHold) bool { return e.Calm < e.TTL+LockMargin },
	Sound: lostHold{TTL: time.Second}, Broken: lostHold{TTL: time.Second, Calm: time.Minute},
})
