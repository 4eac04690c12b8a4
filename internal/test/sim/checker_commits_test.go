package sim_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
)

// ownWrite is the result of an increment through a node, and of the next stale read there.
type ownWrite struct {
	Node        int
	Wrote, Read int64
}

var ownWriteCheck = newCheck(check[ownWrite]{
	name: "own-write", promise: 2, rule: "a stale read sees the write that its node has acknowledged",
	holds: func(e ownWrite) bool { return e.Read >= e.Wrote }, sound: ownWrite{Wrote: 2, Read: 2}, broken: ownWrite{Wrote: 2, Read: 1},
})

// commitDelay is the shortest time for which those reads have waited on a node, and the longest delay of a message.
type commitDelay struct {
	Node           int
	Least, Message time.Duration
}

var commitDelayCheck = newCheck(check[commitDelay]{
	name: "commit-delay", promise: 8, rule: "a follower learns of a commit within a message delay",
	holds: func(e commitDelay) bool { return e.Least <= e.Message },
	sound: commitDelay{Message: time.Millisecond}, broken: commitDelay{Least: 50 * time.Millisecond, Message: time.Millisecond},
})

var _ = register(feature{name: "commits", class: classChecker, verify: func(a *actor) {
	for _, p := range a.survivors() {
		if l := p.running(); l != nil {
			readOwnWrites(a, l)
		}
	}
	if a.plan.has("redis") {
		wakeBlockedClient(a)
	}
}})

func readOwnWrites(a *actor, l *process) {
	const tries = 4
	var delays []time.Duration
	for range tries {
		wrote, err := quorate.Do(a.ctx, l.node, kv.Inc{Key: "own"})
		if err != nil || l.node.Health() != nil {
			return // other checks say whether the node must serve
		}
		began := a.now()
		read, err := quorate.Ask(a.ctx, l.node, kv.Get{Key: "own"}, quorate.Stale(time.Hour))
		if err != nil && quorate.CodeOf(err) != quorate.CodeNotFound || l.node.Health() != nil {
			return
		}
		ownWriteCheck.on(a.simulation, ownWrite{l.machine.index, wrote, read.Int()})
		delays = append(delays, a.now()-began)
	}
	if p := a.plan; !p.has("bandwidth") && !p.has("unequal-disks") { // otherwise the entry itself may be late
		commitDelayCheck.on(a.simulation, commitDelay{l.machine.index, slices.Min(delays), p.Links.Delay + p.Links.Jitter})
	}
}

// wakeUp is the time from an acknowledged push until a blocked client has its reply, and whether that has the element.
type wakeUp struct {
	Keys   int
	After  time.Duration
	Served bool
}

var wakeUpCheck = newCheck(check[wakeUp]{
	name: "wake-up", promise: 8, rule: "a blocked Redis client gets an element that is pushed through any node",
	holds: func(e wakeUp) bool { return e.Served || e.After < 3*time.Second }, // the push itself may have been late
	sound: wakeUp{Served: true}, broken: wakeUp{After: 4 * time.Second},
})

// wakeBlockedClient blocks a client on so few keys that its node polls them, or on so many that it follows the changes.
func wakeBlockedClient(a *actor) {
	worker, pusher := &redisClient{actor: a}, &redisClient{actor: a}
	defer worker.disconnect()
	defer pusher.disconnect()
	keys := make([]string, pick(a.random, 1, 20, 20))
	for i := range keys {
		keys[i] = fmt.Sprint("blocked/", i)
	}
	if worker.connect() != nil || pusher.connect() != nil {
		return // a limit may refuse them
	}
	pushed := make(chan time.Duration, 1)
	go func() {
		defer close(pushed)
		a.sleep(time.Second)
		if _, err := pusher.call([]string{"RPUSH", keys[0], "element"}); err == nil {
			pushed <- a.now()
		}
	}()
	reply, err := worker.call(slices.Concat([]string{"BLPOP"}, keys, []string{"6"}))
	if at, ok := <-pushed; ok && err == nil {
		wakeUpCheck.on(a.simulation, wakeUp{len(keys), a.now() - at, !reply.IsNull()})
	}
}
