package sim_test

import (
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/node"
)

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
func (w *simulation) checkGrant(c *contender, hold *lease.Hold) {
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

// unusedLock is a lock whose holder, according to the cluster, does not use it.
type unusedLock struct {
	Lock    string
	Holder  lease.Holder
	Program holderProgram
	// For counts only the time in which the cluster was calm.
	For, TTL  time.Duration
	FullDisks int
}

var freedCheck = newCheck(check[unusedLock]{
	name: "lock-freed", promise: 5, rule: "a lock passes on when its holder has died, has released it, or does not learn of the grant",
	holds: func(e unusedLock) bool { return e.For <= e.TTL+lockMargin },
	sound: unusedLock{For: time.Second, TTL: time.Second}, broken: unusedLock{For: time.Minute, TTL: time.Second},
})

// The checker abandons a lock of its own, so that it has work in a plan without locks too.
var _ = register(feature{
	name: "lock-freed", class: classChecker, lasting: true,
	run: func(a *actor) {
		var all sync.WaitGroup
		defer all.Wait()
		p := settingOf[holdersPlan](a.plan, "locks")
		for number := range p.Locks {
			all.Go(func() { a.followLock(jobLock(number), p.TTL, false) })
		}
		const name, ttl = "abandoned", 4 * time.Second
		a.awaitMoment()
		_ = a.onNode(func(n *node.Node) error { // it may fail during faults
			id, err := quorate.Do(a.quit, n, lease.Open{TTL: ttl})
			if err == nil {
				_, err = quorate.Do(a.quit, n, lease.Acquire{Name: name, Session: id})
			}
			return err
		})
		a.followLock(name, ttl, true)
	},
})

// followLock compares the holder of a lock with the programs, until quit or, if untilFree is set, until the lock is free.
func (a *actor) followLock(name string, ttl time.Duration, untilFree bool) {
	var last lease.Holder
	for since := a.now(); a.wait(2 * time.Second); {
		var roster lease.Roster
		err := a.onNode(func(n *node.Node) (err error) {
			roster, err = quorate.Ask(a.quit, n, lease.Holders{Name: name})
			return err
		})
		if err == nil && len(roster.Holders) == 0 && untilFree {
			return
		}
		if len(roster.Holders) == 0 {
			continue
		}
		o := a.observed()
		program, used := stateOf[contenders](a.simulation).describe(roster.Holders[0])
		e := unusedLock{Lock: name, Holder: roster.Holders[0], Program: program, TTL: ttl, FullDisks: o.full.len()}
		if used || e.Holder != last {
			last, since = e.Holder, a.now()
		}
		e.For = min(a.now()-since, o.calm(), o.now-o.changed)
		freedCheck.on(a.simulation, e)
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
