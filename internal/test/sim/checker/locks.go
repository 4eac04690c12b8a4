package checker

import (
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/workload"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/node"
)

// unusedLock is a lock whose holder, according to the cluster, does not use it.
type unusedLock struct {
	Lock    string
	Holder  lease.Holder
	Program workload.HolderProgram
	// For counts only the time in which the cluster was calm.
	For, TTL  time.Duration
	FullDisks int
}

var freedCheck = feature.NewCheck(feature.Check[unusedLock]{
	Name: "lock-freed", Promise: 5, Rule: "a lock passes on when its holder has died, has released it, or does not learn of the grant",
	Holds: func(e unusedLock) bool { return e.For <= e.TTL+workload.LockMargin },
	Sound: unusedLock{For: time.Second, TTL: time.Second}, Broken: unusedLock{For: time.Minute, TTL: time.Second},
})

// The checker abandons a lock of its own, so that it has work in a plan without locks too.
var _ = feature.Register(feature.Feature{
	Name: "lock-freed", Class: feature.ClassChecker, Lasting: true,
	Run: func(a *feature.Actor) {
		var all sync.WaitGroup
		defer all.Wait()
		p := plan.SettingOf[workload.HoldersPlan](a.Plan, "locks")
		for number := range p.Locks {
			all.Go(func() { followLock(a, workload.ContendedLock(number), p.TTL, false) })
		}
		const name, ttl = "abandoned", 4 * time.Second
		a.AwaitMoment()
		_ = a.OnNode(func(n *node.Node) error { // it may fail during faults
			id, err := quorate.Do(a.Quit, n, lease.Open{TTL: ttl})
			if err == nil {
				_, err = quorate.Do(a.Quit, n, lease.Acquire{Name: name, Session: id})
			}
			return err
		})
		followLock(a, name, ttl, true)
	},
})

// followLock compares the holder of a lock with the programs, until quit or, if untilFree is set, until the lock is free.
func followLock(a *feature.Actor, name string, ttl time.Duration, untilFree bool) {
	var last lease.Holder
	for since := a.Now(); a.Wait(2 * time.Second); {
		var roster lease.Roster
		err := a.OnNode(func(n *node.Node) (err error) {
			roster, err = quorate.Ask(a.Quit, n, lease.Holders{Name: name})
			return err
		})
		if err == nil && len(roster.Holders) == 0 && untilFree {
			return
		}
		if len(roster.Holders) == 0 {
			continue
		}
		o := a.Observed()
		program, used := world.StateOf[workload.Contenders](a.World).Describe(roster.Holders[0])
		e := unusedLock{Lock: name, Holder: roster.Holders[0], Program: program, TTL: ttl, FullDisks: o.Full.Len()}
		if used || e.Holder != last {
			last, since = e.Holder, a.Now()
		}
		e.For = min(a.Now()-since, o.Calm(), o.Now-o.Changed)
		freedCheck.On(a.World, e)
	}
}
