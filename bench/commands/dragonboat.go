package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/bench/internal/member"
	"github.com/quorate/quorate/bench/internal/shop"
	"github.com/quorate/quorate/bench/internal/usage"
)

const dragonboatHow = "Three processes of each system sync their logs before they answer, and keep their states in Pebble. The systems take turns, " +
	"and ratios are within a round. CPU is that of all nodes and the callers, for one command. dragonboat applies its entries in batches, " +
	"with an encoding written by hand, and has neither sessions nor snapshots."

// turn is the measurement of one system.
type turn struct {
	loop.Result
	cpu time.Duration
}

// compareWithDragonboat measures a command on both systems. Their order changes from round to round.
func compareWithDragonboat(ctx context.Context, p plan, command shop.Command, round int) ([]figure, error) {
	systems := [2]string{member.QuorateShop, member.DragonboatShop}
	var turns [2]turn
	for _, i := range []int{round % 2, 1 - round%2} {
		c, err := cluster.Shop(ctx, p.Dir, systems[i])
		if err == nil {
			turns[i], err = measureCluster(ctx, p, command, c)
			err = errors.Join(err, c.Close())
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", systems[i], err)
		}
	}
	ours, theirs := turns[0], turns[1]
	return []figure{
		{"Quorate, per second", ours.Rate()},
		{"dragonboat, per second", theirs.Rate()},
		{"Quorate : dragonboat", ours.Rate() / theirs.Rate()},
		{"Quorate, p99 in ms", ours.P99.Seconds() * 1000},
		{"dragonboat, p99 in ms", theirs.P99.Seconds() * 1000},
		{"Quorate, CPU in µs", microsEach(ours.cpu, ours.Result)},
		{"dragonboat, CPU in µs", microsEach(theirs.cpu, theirs.Result)},
	}, nil
}

// measureCluster runs the load on the leader, which verifies its own state, and then compares the states of all nodes.
func measureCluster(ctx context.Context, p plan, command shop.Command, c *cluster.Cluster) (turn, error) {
	leader, err := c.Leader(ctx)
	if err != nil {
		return turn{}, err
	}
	var used usage.Usage
	load := member.Load{Command: command, Callers: p.callers, Keys: p.keys, Warmup: p.warmup, Duration: p.duration}
	result, err := leader.Load(ctx, load, func() {
		before, _ := usage.Of(c.PIDs()...) // zero where it is not known
		time.Sleep(p.duration)             // the result arrives only after the verification
		after, _ := usage.Of(c.PIDs()...)
		used = after.Since(before)
	})
	if err != nil {
		return turn{}, err
	}
	return turn{result, used.CPU}, errors.Join(result.Err(), c.CompareStates(ctx))
}
