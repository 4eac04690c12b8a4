package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/usage"
)

const (
	// The largest write stores the largest argument under several keys. 1 KiB each is left for the key and the script.
	largestValueBytes = quorate.ArgsBytesMax - 1<<10
	largestKeys       = quorate.TxBytesMax / quorate.ArgsBytesMax
	// backlogValueBytes is the size of each value that a follower misses.
	backlogValueBytes = 500_000
	// backlogWatch is for how long the leader is watched with ten times the backlog, which takes minutes to send.
	backlogWatch = 15 * time.Second
)

// slowLink is the rate of each node's link in Mbit/s, and the number of values that a follower misses.
type slowLink struct{ mbits, backlog int }

func slowLinkScenarios() (all []scenario) {
	const (
		write   = "A script writes 16 MiB in one transaction, and is retried under its id. The leader's link carries the entry to both followers."
		catchUp = "A follower is stopped, misses values of 500 KB under different keys, and restarts. Only these values count as useful bytes."
	)
	for _, s := range []slowLink{{2, 12}, {20, 80}, {100, 200}} {
		name := fmt.Sprintf("slow link %d Mbit/s: ", s.mbits)
		all = append(all,
			scenario{name + "write through the leader", write, func(ctx context.Context, l *runner) error { return s.write(ctx, l, false) }},
			scenario{name + "write through a follower", write, func(ctx context.Context, l *runner) error { return s.write(ctx, l, true) }},
			scenario{name + "catch-up", catchUp, s.catchUp},
			scenario{name + "tenfold backlog", "The first " + backlogWatch.String() + " of a catch-up with ten times the backlog.", s.tenfold},
		)
	}
	return all
}

// transit returns how long some bytes take at the full rate.
func (s slowLink) transit(bytes int) time.Duration {
	return time.Duration(bytes*8/s.mbits) * time.Microsecond
}

// write measures the largest write.
func (s slowLink) write(ctx context.Context, l *runner, throughFollower bool) error {
	c, through, err := l.quorateUnder(ctx, cluster.Conditions{Namespaces: true})
	if err != nil {
		return err
	}
	if throughFollower {
		through = c.Others(through)[0]
	}
	if err := c.LimitLinks(ctx, s.mbits); err != nil {
		return err
	}
	eval := map[string]any{
		"script": fmt.Sprintf("for key = 1, %d do redis.call('MSET', key, ARGV[1]) end", largestKeys),
		"args":   []string{base64.StdEncoding.EncodeToString(newNoise())[:largestValueBytes]},
	}
	least := s.transit(2 * quorate.TxBytesMax)
	l.out.show("two copies at the full rate", "s", least.Seconds())
	return l.timeWrite(ctx, c, least*5/4+10*time.Second, func(ctx context.Context) error { return through.Post(ctx, "eval", "largest", eval) })
}

// catchUp measures the time from the start of a follower until it has the backlog.
func (s slowLink) catchUp(ctx context.Context, l *runner) error {
	least := s.transit(s.backlog * backlogValueBytes)
	return s.withBacklog(ctx, l, s.backlog, func(follower *cluster.Node, goal uint64) error {
		took, err := timeUntil(ctx, 2*least, func(ctx context.Context) error {
			applied, err := follower.Metric(ctx, "quorate_raft_applied_index")
			if err == nil && uint64(applied) < goal {
				return fmt.Errorf("the follower has applied entry %.0f of %d", applied, goal)
			}
			return err
		})
		if err == nil {
			l.out.show("catch-up", "s", took.Seconds())
			l.out.show("useful share of the link", "%", 100*least.Seconds()/took.Seconds())
		}
		return err
	})
}

func (s slowLink) tenfold(ctx context.Context, l *runner) error {
	return s.withBacklog(ctx, l, 10*s.backlog, func(*cluster.Node, uint64) error { return sleep(ctx, backlogWatch) })
}

// withBacklog restarts a follower that has missed some values, up to the entry goal. It shows the leader's memory
// during wait.
func (s slowLink) withBacklog(ctx context.Context, l *runner, values int, wait func(follower *cluster.Node, goal uint64) error) error {
	c, leader, err := l.quorateUnder(ctx, cluster.Conditions{Namespaces: true})
	if err != nil {
		return err
	}
	follower := c.Others(leader)[0]
	if err := errors.Join(follower.Stop(), s.writeBacklog(ctx, leader, values), c.LimitLinks(ctx, s.mbits)); err != nil {
		return err
	}
	status, err := leader.Status(ctx)
	if err != nil {
		return err
	}
	usage.ResetPeak(leader.PID())
	before, _ := usage.MemoryOf(leader.PID())
	if err := follower.Start(); err != nil {
		return err
	}
	l.out.show("backlog", "MB", float64(values)*backlogValueBytes/1e6)
	err = wait(follower, status.LastIndex)
	if after, known := usage.MemoryOf(leader.PID()); known {
		l.out.show("memory of the leader before", "MiB", float64(before.Resident>>20))
		l.out.show("growth to its peak", "MiB", float64(max(0, after.Peak-before.Resident)>>20))
	}
	return errors.Join(err, l.showElections(ctx, c, status.Term))
}

// writeBacklog writes one value at a time, so that each is an entry. Only the tenfold backlog repeats keys.
func (s slowLink) writeBacklog(ctx context.Context, leader *cluster.Node, values int) error {
	value := newNoise()[:backlogValueBytes]
	return retry(ctx, leader, func(ctx context.Context) error {
		for ; values > 0; values-- {
			if _, err := call(ctx, leader.RESP, "SET", fmt.Appendf(nil, "%06d", values%s.backlog), value); err != nil {
				return err
			}
		}
		return nil
	})
}
