package workload

import (
	"context"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/lease"
)

// cronRuns is two consecutive grants of a lock with a minimum hold time.
type cronRuns struct {
	// Apart is the time from the request for the first grant to the reply with the second.
	Apart, HoldMin time.Duration
}

var cronCheck = feature.NewCheck(feature.Check[cronRuns]{
	Name: "lock-minimum", Promise: 5, Rule: "a lock is not granted again within its minimum hold time",
	Holds: func(e cronRuns) bool { return e.Apart >= e.HoldMin-e.HoldMin/100 }, // clocks drift
	Sound: cronRuns{Apart: time.Minute, HoldMin: time.Minute}, Broken: cronRuns{Apart: time.Second, HoldMin: time.Minute},
})

// Three hosts try to run the same short command. Some die while they hold its lock.
var _ = feature.Register(feature.Feature{Name: "cron", Class: feature.ClassWorkload, Run: func(a *feature.Actor) {
	const holdMin = 8 * time.Second
	var mu sync.Mutex
	var lastAsked time.Duration
	var lastToken uint64
	try := func(a *feature.Actor, ctx context.Context) error {
		c := &Contender{Executor: a.Program().Client}
		session, err := lease.Keep(ctx, c, 4*time.Second)
		if err != nil {
			return err
		}
		defer session.Close(a.Ctx)
		asked := a.Now()
		hold, err := session.Acquire(ctx, lease.Acquire{Name: "job/cron", Try: true, HoldMin: holdMin})
		if err != nil {
			return err
		}
		a.Activate()
		mu.Lock()
		defer mu.Unlock()
		if hold.Token() > lastToken {
			if lastToken != 0 {
				cronCheck.On(a.World, cronRuns{a.Now() - lastAsked, holdMin})
			}
			lastAsked, lastToken = asked, hold.Token()
		}
		c.dead.Store(a.Random.IntN(4) == 0)
		return nil
	}
	a.Parallel(3, func(a *feature.Actor) {
		for a.Think(5 * time.Second) {
			_ = try(a, a.Quit) // most attempts find the lock taken
		}
	})
	a.AwaitRecovery()
	a.Sleep(holdMin + LockMargin)
	a.Insist("run a command from cron", func() error { return try(a, a.Ctx) })
}})
