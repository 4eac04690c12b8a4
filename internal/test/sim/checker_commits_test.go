package sim_test

import (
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
			a.readOwnWrites(l)
		}
	}
}})

func (a *actor) readOwnWrites(l *process) {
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
