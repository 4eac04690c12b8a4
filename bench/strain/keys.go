package main

import (
	"context"
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/fill"
	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/redisbench"
	"github.com/quorate/quorate/bench/internal/report"
	"github.com/quorate/quorate/bench/internal/usage"
)

// value is the default value.
const value = "12345678"

func small(int) []byte { return []byte(value) }

// keysPerCall is the number of keys in one call while a cluster is filled.
const keysPerCall = 100

// strainKeys compares the throughput with many keys and with few.
func strainKeys(ctx context.Context, l *runner) error {
	if _, err := exec.LookPath("redis-benchmark"); err != nil {
		return fmt.Errorf("install redis-tools to run this scenario: %w", err)
	}
	counts := [2]int{l.keysFew, l.keysMany}
	var plans [2]redisbench.Plan
	for i, keys := range counts {
		c, err := l.quorate(ctx)
		if err != nil {
			return err
		}
		leader, err := c.Leader(ctx)
		if err != nil {
			return err
		}
		began := time.Now()
		err = fill.RESP(ctx, leader.RESP, fill.Load{Keys: keys, KeyFormat: "k:%012d", Value: small, KeysPerCall: keysPerCall})
		if err != nil {
			return err
		}
		l.notef("stored %s keys in %.1f s, %d per call", report.Count(float64(keys)), time.Since(began).Seconds(), keysPerCall)
		plans[i] = redisbench.Plan{
			Addr: leader.RESP, Clients: 64, Pipeline: 64, Keys: keys, Calls: 64 * 64 * 4,
			Command: []string{"SET", "k:__rand_int__", value},
		}
	}
	rates, err := l.pipelines(ctx, plans)
	if err != nil {
		return err
	}
	for i, keys := range counts {
		name := report.Count(float64(keys)) + " keys"
		l.out.show(name+": SET", "/s", rates[i]...)
		if err := l.showSize(ctx, name, l.clusters[i]); err != nil {
			return err
		}
	}
	l.out.show("limit of the machine: a core copies", "GB/s", host.CopyRate()/1e9)
	l.out.show("many keys : few keys", "×", ratios(rates[1], rates[0])...)
	return nil
}

// pipelines measures both plans alternately. It first makes a few calls, and derives the number of
// calls that fills the time.
func (l *runner) pipelines(ctx context.Context, plans [2]redisbench.Plan) (rates [2][]float64, err error) {
	err = l.alternate(ctx, func(which int) error {
		plan := &plans[which]
		for _, lasts := range []time.Duration{l.warmup, l.duration} {
			r, err := redisbench.Run(ctx, *plan)
			if err != nil {
				return err
			}
			plan.Calls = max(plan.Clients*plan.Pipeline, int(r.Rate*lasts.Seconds()))
		}
		r, err := redisbench.Run(ctx, *plan)
		if err != nil {
			return err
		}
		l.logf("%d keys: %s/s", plan.Keys, report.Count(r.Rate))
		rates[which] = append(rates[which], r.Rate)
		plan.Calls = max(plan.Clients*plan.Pipeline, int(r.Rate*l.warmup.Seconds()))
		return nil
	})
	return rates, err
}

// showSize shows the disk and memory usage of the leader.
func (l *runner) showSize(ctx context.Context, name string, c *cluster.Cluster) error {
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	disk, err := diskBytes(leader.Dir)
	if err != nil {
		return err
	}
	l.out.show(name+": data directory of the leader", "MiB", mebibytes(disk))
	if m, ok := usage.MemoryOf(leader.PID()); ok {
		l.out.show(name+": resident memory of the leader", "MiB", mebibytes(m.Resident))
		l.out.show(name+": peak memory of the leader", "MiB", mebibytes(m.Peak))
	}
	return nil
}

func mebibytes(bytes int64) float64 { return float64(bytes) / (1 << 20) }

// diskBytes returns the total size of the files in a directory.
func diskBytes(dir string) (sum int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return ignoreNotExist(err)
		}
		info, err := entry.Info()
		if err == nil {
			sum += info.Size()
		}
		return ignoreNotExist(err)
	})
	if err != nil {
		return 0, fmt.Errorf("get the size of %s: %w", dir, err)
	}
	return sum, nil
}
