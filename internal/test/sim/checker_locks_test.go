package sim_test

import (
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/node"
)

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
			all.Go(func() { followLock(a, jobLock(number), p.TTL, false) })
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
		followLock(a, name, ttl, true)
	},
})

// followLock compares the holder of a lock with the programs, until quit or, if untilFree is set, until the lock is free.
func followLock(a *actor, name string, ttl time.Duration, untilFree bool) {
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
