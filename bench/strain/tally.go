package main

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/bench/internal/usage"
)

// errNoCPU means that the CPU time of other processes is not known.
var errNoCPU = errors.New("CPU time needs /proc")

// tally is the sum of some measurements of a cluster.
type tally struct {
	calls int64
	// cpu is the CPU time of all nodes within elapsed.
	elapsed, cpu time.Duration
}

// measure runs callers in this process and adds the result. A failed call is an error.
func (t *tally) measure(ctx context.Context, c *cluster.Cluster, plan loop.Plan) error {
	var before, after usage.Usage
	var began, ended bool
	plan.Began = func() { before, began = usage.Of(c.PIDs()...) }
	plan.Ended = func() { after, ended = usage.Of(c.PIDs()...) }
	result, err := loop.Run(ctx, plan)
	switch {
	case err != nil:
		return err
	case result.Failed > 0:
		return result.Err()
	case !began || !ended:
		return errNoCPU
	}
	t.calls += result.Answered
	t.elapsed += result.Elapsed
	t.cpu += after.Since(before).CPU
	return nil
}

// rate returns the calls per second.
func (t tally) rate() float64 { return float64(t.calls) / t.elapsed.Seconds() }

// microsPerCall returns the CPU time for a call. It is finite even if no call was answered.
func (t tally) microsPerCall() float64 {
	return float64(t.cpu.Microseconds()) / float64(max(t.calls, 1))
}
