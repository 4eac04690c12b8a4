package checker

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/workload"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/kv"
)

// ownWrite is the result of an increment through a node, and of the next stale read there.
type ownWrite struct {
	Node        int
	Wrote, Read int64
}

var ownWriteCheck = feature.NewCheck(feature.Check[ownWrite]{
	Name: "own-write", Promise: 2, Rule: "a stale read sees the write that its node has acknowledged",
	Holds: func(e ownWrite) bool { return e.Read >= e.Wrote }, Sound: ownWrite{Wrote: 2, Read: 2}, Broken: ownWrite{Wrote: 2, Read: 1},
})

// commitDelay is the shortest time for which those reads have waited on a node, and the longest delay of a message.
type commitDelay struct {
	Node           int
	Least, Message time.Duration
}

var commitDelayCheck = feature.NewCheck(feature.Check[commitDelay]{
	Name: "commit-delay", Promise: 8, Rule: "a follower learns of a commit within a message delay",
	Holds: func(e commitDelay) bool { return e.Least <= e.Message },
	Sound: commitDelay{Message: time.Millisecond}, Broken: commitDelay{Least: 50 * time.Millisecond, Message: time.Millisecond},
})

var _ = feature.Register(feature.Feature{Name: "commits", Class: feature.ClassChecker, Verify: func(a *feature.Actor) {
	for _, p := range a.Survivors() {
		if l := p.Running(); l != nil {
			readOwnWrites(a, l)
		}
	}
	if a.Plan.Has("redis") {
		wakeBlockedClient(a)
	}
}})

func readOwnWrites(a *feature.Actor, l *world.Process) {
	const tries = 4
	var delays []time.Duration
	for range tries {
		wrote, err := quorate.Do(a.Ctx, l.Node, kv.Inc{Key: "own"})
		if err != nil || l.Node.Health() != nil {
			return // other checks say whether the node must serve
		}
		began := a.Now()
		read, err := quorate.Ask(a.Ctx, l.Node, kv.Get{Key: "own"}, quorate.Stale(time.Hour))
		if err != nil && quorate.CodeOf(err) != quorate.CodeNotFound || l.Node.Health() != nil {
			return
		}
		ownWriteCheck.On(a.World, ownWrite{l.Machine.Index, wrote, read.Int()})
		delays = append(delays, a.Now()-began)
	}
	if p := a.Plan; !p.Has("bandwidth") && !p.Has("unequal-disks") { // otherwise the entry itself may be late
		commitDelayCheck.On(a.World, commitDelay{l.Machine.Index, slices.Min(delays), p.Links.Delay + p.Links.Jitter})
	}
}

// wakeUp is the time from an acknowledged push until a blocked client has its reply, and whether that has the element.
type wakeUp struct {
	Keys   int
	After  time.Duration
	Served bool
}

var wakeUpCheck = feature.NewCheck(feature.Check[wakeUp]{
	Name: "wake-up", Promise: 8, Rule: "a blocked Redis client gets an element that is pushed through any node",
	Holds: func(e wakeUp) bool { return e.Served || e.After < 3*time.Second }, // the push itself may have been late
	Sound: wakeUp{Served: true}, Broken: wakeUp{After: 4 * time.Second},
})

// wakeBlockedClient blocks a client on so few keys that its node polls them, or on so many that it follows the changes.
func wakeBlockedClient(a *feature.Actor) {
	worker, pusher := &workload.RedisClient{Actor: a}, &workload.RedisClient{Actor: a}
	defer worker.Disconnect()
	defer pusher.Disconnect()
	keys := make([]string, draw.Pick(a.Random, 1, 20, 20))
	for i := range keys {
		keys[i] = fmt.Sprint("blocked/", i)
	}
	if worker.Connect() != nil || pusher.Connect() != nil {
		return // a limit may refuse them
	}
	pushed := make(chan time.Duration, 1)
	go func() {
		defer close(pushed)
		a.Sleep(time.Second)
		if _, err := pusher.Call([]string{"RPUSH", keys[0], "element"}); err == nil {
			pushed <- a.Now()
		}
	}()
	reply, err := worker.Call(slices.Concat([]string{"BLPOP"}, keys, []string{"6"}))
	if at, ok := <-pushed; ok && err == nil {
		wakeUpCheck.On(a.World, wakeUp{len(keys), a.Now() - at, !reply.IsNull()})
	}
}
