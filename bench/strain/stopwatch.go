package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
)

// attemptPause is the pause between two attempts of timeUntil.
const attemptPause = 50 * time.Millisecond

// timeUntil repeats an attempt for up to limit, and returns the time until it has succeeded.
func timeUntil(ctx context.Context, limit time.Duration, attempt func(context.Context) error) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var last error
	for began := time.Now(); ; {
		err := attempt(ctx)
		if err == nil {
			return time.Since(began), nil
		}
		if last == nil || ctx.Err() == nil { // the end of the limit says less than an earlier error
			last = err
		}
		if sleep(ctx, attemptPause) != nil {
			return 0, fmt.Errorf("no success within %v: %w", limit.Round(time.Second), last)
		}
	}
}

// timeWrite shows the time until a write has succeeded, and the elections meanwhile.
func (l *runner) timeWrite(ctx context.Context, c *cluster.Cluster, limit time.Duration, write func(context.Context) error) error {
	before, err := c.Nodes[0].Status(ctx)
	if err != nil {
		return err
	}
	took, err := timeUntil(ctx, limit, write)
	if err == nil {
		l.out.show("until the write succeeds", "s", took.Seconds())
	}
	return errors.Join(err, l.showElections(ctx, c, before.Term))
}

// showElections shows how many terms have begun after a term.
func (l *runner) showElections(ctx context.Context, c *cluster.Cluster, since uint64) error {
	ctx, cancel := context.WithTimeout(ctx, giveUp)
	defer cancel()
	term := since
	for _, n := range c.Nodes {
		status, err := n.Status(ctx)
		if err != nil {
			return err
		}
		term = max(term, status.Term)
	}
	l.out.show("elections", "", float64(term-since))
	return nil
}
