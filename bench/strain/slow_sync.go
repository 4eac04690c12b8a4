package main

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
)

// failoverMax limits the wait for a write with slow syncs.
const failoverMax = 40 * time.Second

// slowSync is a delay of each sync on so many nodes. The leader is the last to get it.
type slowSync struct {
	delay time.Duration
	nodes int
}

func slowSyncScenarios() (all []scenario) {
	const how = "Syncs become slow in a running cluster. After a second of writes the leader is killed, and a follower is asked to write until it succeeds."
	for _, delay := range []time.Duration{300 * time.Millisecond, time.Second} {
		all = append(all,
			scenario{fmt.Sprintf("slow sync %v: one node", delay), how, slowSync{delay, 1}.failOver},
			scenario{fmt.Sprintf("slow sync %v: all nodes", delay), how, slowSync{delay, cluster.Size}.failOver},
		)
	}
	return all
}

func (s slowSync) failOver(ctx context.Context, l *runner) error {
	c, leader, err := l.quorateUnder(ctx, cluster.Conditions{Namespaces: true, Sync: time.Nanosecond})
	if err != nil {
		return err
	}
	for _, n := range append(c.Others(leader), leader)[:s.nodes] {
		n.DelaySyncs(s.delay)
	}
	through := c.Others(leader)[1]
	write := func(ctx context.Context) error { return through.Post(ctx, "inc", "", map[string]any{"key": "hits"}) }
	// A single slow follower falls behind, so that it has to vote and cannot win the election.
	for began := time.Now(); time.Since(began) < time.Second; {
		if _, err := timeUntil(ctx, failoverMax, write); err != nil {
			return err
		}
	}
	c.Nodes = c.Others(leader)
	defer leader.Kill()
	return l.timeWrite(ctx, c, failoverMax, func(ctx context.Context) error {
		if err := leader.Kill(); err != nil { // only the first attempt finds it running
			return err
		}
		return write(ctx)
	})
}
