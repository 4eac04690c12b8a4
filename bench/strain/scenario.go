package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/usage"
)

// size is the size of the scenarios.
type size struct {
	// rounds is the number of rounds and of restarts.
	rounds int
	// warmup is the time before a measurement, and duration its length.
	warmup, duration time.Duration
	// keysLoad is the number of keys that `quorate bench` writes. The others are the number of keys in one scenario.
	keysLoad, keysMemory, keysRestart, keysLarge int
	// verifiedMegabytes has the sizes of the state in the verification scenario, in rising order.
	verifiedMegabytes []int
	// blocked is the number of idle clients in BLPOP, and pushes the number of jobs whose delivery is timed.
	blocked, pushes int
	// sessions is the number of sessions that are kept alive, and ttl the TTL of all sessions.
	sessions int
	ttl      time.Duration
}

func full() size {
	return size{
		rounds: 3, warmup: time.Second, duration: 8 * time.Second,
		keysLoad: 100_000, keysMemory: 1_000_000, keysLarge: 2_000_000,
		keysRestart: 1 << 20, // of 1 KiB: 1 GiB
		blocked:     5000, pushes: 300, sessions: 10_000, ttl: 10 * time.Second,

		verifiedMegabytes: []int{200, 2000},
	}
}

func quick() size {
	return size{
		rounds: 2, warmup: 300 * time.Millisecond, duration: 3 * time.Second,
		keysLoad: 100_000, keysMemory: 300_000, keysLarge: 200_000,
		keysRestart: 1 << 17, // 128 MiB
		blocked:     5000, pushes: 100, sessions: 10_000, ttl: 10 * time.Second,

		verifiedMegabytes: []int{20, 200},
	}
}

// scenario is one way to strain a cluster.
type scenario struct {
	name string
	// how describes the scenario in the report.
	how string
	run func(ctx context.Context, l *runner) error
}

// scenarios returns all scenarios in the order of the report.
func scenarios() []scenario {
	return slices.Concat([]scenario{
		{"memory", "Quorate and etcd store the same keys with values of 8 bytes, each in its fastest way: pipelines of SET, and transactions of 100 puts, both " +
			"over 16 connections to the leader. etcd has its defaults, except for a quota of 8 GiB. Resident memory includes the program and mapped " +
			"files.", strainMemory},
		{"restart", "A cluster is filled with values of 1 KiB that do not compress. Before each restart, another twentieth is written, so that there is something " +
			"to recover. A follower is stopped by SIGTERM, later by SIGKILL, and started again. The time is from the start of the program to its first " +
			"linearizable GET with the right value. Finally, all nodes are killed and started, and the time is until the first write.", strainRestart},
		{"footprint", footprintHow, strainFootprint},
		{"large state", largeStateHow, strainLargeState},
		{"blocked", blockedHow, strainBlocked},
		{"quiet watch", quietWatchHow, strainQuietWatch},
		{"verification", verificationHow, strainVerification},
		{"observers: cost", observerCostHow, strainObserverCost},
		{"observers: latency", observerLatencyHow, strainObserverLatency},
		{"push", "A worker waits for a job of the job queue example, and another Go client pushes one on the leader. Both times begin when the push is sent. " +
			"Log entries are counted from before the push until both calls are answered. The range is over all pushes.", strainPush},
		{"sessions", "One Go client on the leader keeps sessions alive, each of which holds a lock of its own. They are opened evenly over a third of the TTL, so " +
			"that their renewals do not arrive together. The measurement lasts two TTLs.", strainSessions},
		{"hand-overs", "64 contenders take one lock and release it immediately, alternating between Quorate's `Session.Lock` and etcd's `concurrency.Mutex`. " +
			"Each has a client and a session of its own, in this program. The scenario fails if two hold the lock at a time, or a token does not rise.", strainHandOvers},
		{"client addresses", clientAddressesHow, strainClientAddresses},
		{versions, "`quorate bench` alternates between a cluster of this program and one of the program of `-before`, each with its own client. CPU is that of " +
			"all three nodes for a call, and peak memory that of the largest process during a turn. There are no pauses, so what a cluster flushes after its turn counts against the other one.", strainVersions},
	}, slowLinkScenarios(), slowSyncScenarios())
}

// execute runs a scenario and returns its result.
func (s scenario) execute(ctx context.Context, w config, dir string) outcome {
	l := &runner{size: w.size, binary: w.binary, before: w.before, out: outcome{Name: s.name, How: s.how}}
	l.logf("started")
	began := time.Now()
	err := os.Mkdir(filepath.Join(dir, s.dir()), 0o700)
	if err == nil {
		l.dir = filepath.Join(dir, s.dir())
		err = errors.Join(s.run(ctx, l), l.close())
	}
	l.out.Took = time.Since(began).Round(100 * time.Millisecond).String()
	if errors.Is(err, errors.ErrUnsupported) {
		l.notef("skipped: %v", err)
	} else if err != nil {
		l.out.Error = err.Error()
		l.logf("failed: %v", err)
	}
	return l.out
}

// dir returns a directory name for the scenario.
func (s scenario) dir() string { return fmt.Sprintf("%x", s.name) }

// runner runs one scenario.
type runner struct {
	size
	binary, before, dir string
	clusters            []*cluster.Cluster
	out                 outcome
}

// quorate starts a cluster that is closed after the scenario.
func (l *runner) quorate(ctx context.Context, flags ...string) (*cluster.Cluster, error) {
	return l.keep(cluster.Quorate(ctx, l.dir, l.binary, flags...))
}

// quorateUnder is like quorate under some conditions, and also returns the leader.
func (l *runner) quorateUnder(ctx context.Context, under cluster.Conditions) (*cluster.Cluster, *cluster.Node, error) {
	c, err := l.keep(under.Quorate(ctx, l.dir, l.binary))
	if err != nil {
		return nil, nil, err
	}
	leader, err := c.Leader(ctx)
	return c, leader, err
}

// keep closes a cluster after the scenario.
func (l *runner) keep(c *cluster.Cluster, err error) (*cluster.Cluster, error) {
	if err == nil {
		l.clusters = append(l.clusters, c)
	}
	return c, err
}

// close closes all clusters. It returns an error if a node has exited before.
func (l *runner) close() error {
	var errs []error
	for _, c := range l.clusters {
		errs = append(errs, c.Alive(), c.Close())
	}
	return errors.Join(errs...)
}

// notef adds a note to the report.
func (l *runner) notef(format string, a ...any) {
	text := fmt.Sprintf(format, a...)
	l.out.Notes = append(l.out.Notes, text)
	l.logf("%s", text)
}

// logf logs the progress.
func (l *runner) logf(format string, a ...any) {
	fmt.Fprintf(os.Stderr, "%s  %-20s %s\n", time.Now().Format(time.TimeOnly), l.out.Name, fmt.Sprintf(format, a...))
}

const (
	// settleMax limits the wait for idle clusters.
	settleMax = 30 * time.Second
	// Clusters are idle if they use less than settleShare of a core for each cluster during
	// settleWindow. The heartbeats of one cluster take about half of that.
	settleWindow = time.Second
	settleShare  = 0.10
)

// settle waits until all clusters are idle.
func (l *runner) settle(ctx context.Context) error {
	var pids []int
	for _, c := range l.clusters {
		pids = append(pids, c.PIDs()...)
	}
	for began := time.Now(); time.Since(began) < settleMax; {
		before, known := usage.Of(pids...)
		if err := sleep(ctx, settleWindow); err != nil || !known {
			return err
		}
		after, _ := usage.Of(pids...)
		if after.Since(before).CPU.Seconds() < settleShare*float64(len(l.clusters))*settleWindow.Seconds() {
			return nil
		}
	}
	l.notef("the clusters were still busy %v after the last call", settleMax)
	return nil
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// alternate calls f(0) and f(1) in every round, in alternating order.
func (l *runner) alternate(ctx context.Context, f func(which int) error) error {
	for i := range l.rounds {
		for _, which := range []int{i % 2, 1 - i%2} {
			if err := l.settle(ctx); err != nil {
				return err
			}
			if err := f(which); err != nil {
				return fmt.Errorf("round %d: %w", i+1, err)
			}
		}
	}
	return nil
}
