package main

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/fill"
	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/bench/internal/report"
)

const (
	// snapshotCallers is the number of callers.
	snapshotCallers = 64
	// never is a number of entries that is not reached. Some snapshots are still taken, because
	// the log is truncated after some segments. The report counts them.
	never = math.MaxInt64
	// snapshotsEvery is the approximate time between snapshots.
	snapshotsEvery = time.Second
	// lookPause is the pause between two status requests.
	lookPause = 100 * time.Millisecond
)

// strainSnapshots compares the latency with many snapshots and with none.
func strainSnapshots(ctx context.Context, l *runner) error {
	plain, err := l.filledCluster(ctx, l.keysSnapshots, never)
	if err != nil {
		return err
	}
	leader, err := plain.Leader(ctx)
	if err != nil {
		return err
	}
	work := load{
		proto: "resp", addr: leader.RESP, clients: snapshotCallers, keys: l.keysSnapshots,
		warmup: l.warmup, duration: l.duration,
	}
	most, err := l.bench(ctx, work)
	if err != nil {
		return err
	}
	work.rate = max(1, int(most.Rate/2))
	l.notef("%d callers reach %s/s; the load is %s/s", snapshotCallers, report.Count(most.Rate), report.Count(float64(work.rate)))
	entries, err := l.entriesPerSnapshot(ctx, leader, work)
	if err != nil {
		return err
	}
	busy, err := l.filledCluster(ctx, l.keysSnapshots, entries)
	if err != nil {
		return err
	}
	// The first snapshot writes the memtable of the fill to disk. Run the load once before the
	// measurement, as on the other cluster.
	if leader, err = busy.Leader(ctx); err != nil {
		return err
	}
	work.addr = leader.RESP
	if _, err := l.bench(ctx, work); err != nil {
		return err
	}
	return l.compareSnapshots(ctx, [2]*cluster.Cluster{plain, busy}, work)
}

// entriesPerSnapshot returns the number of log entries under a load in snapshotsEvery.
func (l *runner) entriesPerSnapshot(ctx context.Context, leader *cluster.Node, work load) (int, error) {
	before, err := leader.Status(ctx)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	if _, err := l.bench(ctx, work); err != nil {
		return 0, err
	}
	took := time.Since(began)
	after, err := leader.Status(ctx)
	if err != nil {
		return 0, err
	}
	each := int(float64(after.LastIndex-before.LastIndex) / took.Seconds() * snapshotsEvery.Seconds())
	l.notef("the log grows by about %s entries per second", report.Count(float64(each)))
	return max(1, each), nil
}

// filledCluster returns a cluster with keys that takes a snapshot after a number of entries.
func (l *runner) filledCluster(ctx context.Context, keys, entries int) (*cluster.Cluster, error) {
	c, err := l.quorate(ctx, "--snapshot-entries", fmt.Sprint(entries))
	if err != nil {
		return nil, err
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		return nil, err
	}
	return c, fill.RESP(ctx, leader.RESP, fill.Load{Keys: keys, KeyFormat: keyFormat, Value: small, KeysPerCall: keysPerCall})
}

// compareSnapshots measures the clusters without and with snapshots alternately.
func (l *runner) compareSnapshots(ctx context.Context, clusters [2]*cluster.Cluster, work load) error {
	names := [2]string{"without snapshots", "with snapshots"}
	var latency [2]map[string][]float64
	var taken [2][]float64
	for i := range latency {
		latency[i] = make(map[string][]float64)
	}
	err := l.alternate(ctx, func(which int) error {
		leader, err := clusters[which].Leader(ctx)
		if err != nil {
			return err
		}
		work.addr = leader.RESP
		count := watchSnapshots(ctx, clusters[which])
		m, err := l.bench(ctx, work)
		snapshots := count()
		if err != nil {
			return err
		}
		for name, millis := range m.Latency {
			latency[which][name] = append(latency[which][name], millis)
		}
		taken[which] = append(taken[which], float64(snapshots))
		l.logf("%s (%d taken): %s/s, p99 %s ms", names[which], snapshots, report.Count(m.Rate), report.Three(m.Latency["p99"]))
		if calls, first := m.uncertain(); calls > 0 || m.Waiting > 0 {
			l.notef("%s: %d calls failed (%s) and %d had no answer", names[which], calls, first, m.Waiting)
		}
		return nil
	})
	for i, name := range names {
		for _, percentile := range []string{"p50", "p99", "p99.9", "max"} {
			l.out.show(name+": "+percentile, "ms", latency[i][percentile]...)
		}
		l.out.show(name+": snapshots of all nodes", "", taken[i]...)
	}
	if took, err := host.SyncTime(l.dir); err == nil {
		l.out.show("limit of the machine: fdatasync", "ms", took.Seconds()*1000)
	}
	l.out.show("p99 with snapshots : without", "×", ratios(latency[1]["p99"], latency[0]["p99"])...)
	return err
}

// watchSnapshots counts the snapshots of all nodes until the returned function is called, which
// returns their number.
func watchSnapshots(ctx context.Context, c *cluster.Cluster) func() int {
	ctx, stop := context.WithCancel(ctx)
	counts := make([]int, len(c.Nodes))
	var looking sync.WaitGroup
	for i, n := range c.Nodes {
		looking.Go(func() {
			var last uint64
			for known := false; sleep(ctx, lookPause) == nil; {
				status, err := n.Status(ctx)
				if err != nil {
					continue // the next request counts it
				}
				if known && status.SnapshotIndex != last {
					counts[i]++
				}
				known, last = true, status.SnapshotIndex
			}
		})
	}
	return func() (sum int) {
		stop()
		looking.Wait()
		for _, n := range counts {
			sum += n
		}
		return sum
	}
}
