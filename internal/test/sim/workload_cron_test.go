package sim_test

import (
	"context"
	"sync"
	"time"

	"github.com/quorate/quorate/lease"
)

// cronRuns is two consecutive grants of a lock with a minimum hold time.
type cronRuns struct {
	// Apart is the time from the request for the first grant to the reply with the second.
	Apart, HoldMin time.Duration
}

var cronCheck = newCheck(check[cronRuns]{
	name: "lock-minimum", promise: 5, rule: "a lock is not granted again within its minimum hold time",
	holds: func(e cronRuns) bool { return e.Apart >= e.HoldMin-e.HoldMin/100 }, // clocks drift
	sound: cronRuns{Apart: time.Minute, HoldMin: time.Minute}, broken: cronRuns{Apart: time.Second, HoldMin: time.Minute},
})

// Three hosts try to run the same short job. Some die while they hold its lock.
var _ = register(feature{name: "cron", class: classWorkload, run: func(a *actor) {
	const holdMin = 8 * time.Second
	var mu sync.Mutex
	var lastAsked time.Duration
	var lastToken uint64
	try := func(a *actor, ctx context.Context) error {
		c := &contender{Executor: a.program().client}
		session, err := lease.Keep(ctx, c, 4*time.Second)
		if err != nil {
			return err
		}
		defer session.Close(a.ctx)
		asked := a.now()
		hold, err := session.Acquire(ctx, lease.Acquire{Name: "job/cron", Try: true, HoldMin: holdMin})
		if err != nil {
			return err
		}
		a.activate()
		mu.Lock()
		defer mu.Unlock()
		if hold.Token() > lastToken {
			if lastToken != 0 {
				cronCheck.on(a.simulation, cronRuns{a.now() - lastAsked, holdMin})
			}
			lastAsked, lastToken = asked, hold.Token()
		}
		c.dead.Store(a.random.IntN(4) == 0)
		return nil
	}
	a.parallel(3, func(a *actor) {
		for a.think(5 * time.Second) {
			_ = try(a, a.quit) // most attempts find the lock taken
		}
	})
	a.awaitRecovery()
	a.sleep(holdMin + lockMargin)
	a.insist("run a cron job", func() error { return try(a, a.ctx) })
}})
