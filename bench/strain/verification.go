package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/fill"
	"github.com/quorate/quorate/bench/internal/report"
	"github.com/quorate/quorate/bench/internal/usage"
	"github.com/quorate/quorate/internal/replication/integrity"
)

const verificationHow = "One cluster is filled with values of 1 KiB that do not compress, first to the small size and then to the large one. Before each " +
	"turn its nodes restart, alternately with verification switched off and with verification at the default rate. The pause between two passes is " +
	"shortened, so that they run throughout. `quorate bench` writes 8 bytes to other keys on the leader, with 256 connections. The reads of the idle " +
	"cluster and the turns with a comparison show that verification has run. CPU and reads are those of all three nodes. Peak memory is that of the largest " +
	"process since its start."

const (
	// verifyPause is the pause between two passes in a turn with verification.
	verifyPause = 200 * time.Millisecond
	// verifyPairsPerRound is into how many pairs a round is cut. Each turn costs a restart.
	verifyPairsPerRound = 2
	verifyCallers       = 256
	// ascendingKeys is the number of keys that are stored in random order before the next higher ones. The tables then hardly
	// overlap, which saves most compactions.
	ascendingKeys = 16 << 10
)

// verifyModes has the names and the values of --verify-interval of the two cases that are compared.
var verifyModes = [2]struct {
	name     string
	interval time.Duration
}{{"without verification", 0}, {"with verification", verifyPause}}

// verifications is the state of the verification scenario.
type verifications struct {
	*runner
	cluster *cluster.Cluster
}

// strainVerification measures what the background verification of files and contents costs.
func strainVerification(ctx context.Context, l *runner) error {
	c, err := l.quorate(ctx, "--verify-interval", "0")
	if err != nil {
		return err
	}
	v := &verifications{runner: l, cluster: c}
	stored := 0
	for _, megabytes := range l.verifiedMegabytes {
		name := report.Count(float64(megabytes)) + " MB"
		values := megabytes * 1e6 / restartValue
		if err := l.fillAscending(ctx, c, stored, values); err != nil {
			return err
		}
		stored = values
		if err := v.compareIdle(ctx, name); err != nil {
			return err
		}
		if err := v.compareWrites(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// fillAscending stores the values from one number up to another, and waits until the cluster is idle.
func (l *runner) fillAscending(ctx context.Context, c *cluster.Cluster, stored, values int) error {
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	part := fill.Load{KeyFormat: "k:%012d", Value: newNoise().value, KeysPerCall: keysPerCall}
	for ; stored < values; stored += part.Keys {
		part.First, part.Keys = stored, min(ascendingKeys, values-stored)
		if err := fill.RESP(ctx, leader.RESP, part); err != nil {
			return err
		}
	}
	disk, err := diskBytes(leader.Dir)
	if err != nil {
		return err
	}
	l.notef("grew to %s values in %.1f s; the data directory of the leader has %s MiB",
		report.Count(float64(values)), time.Since(began).Seconds(), report.Count(mebibytes(disk)))
	return l.settle(ctx)
}

// restart starts all nodes again in one of verifyModes, and returns the leader.
func (v *verifications) restart(ctx context.Context, mode int) (*cluster.Node, error) {
	if err := v.cluster.Stop(); err != nil {
		return nil, err
	}
	if err := v.cluster.StartWith(ctx, "--verify-interval", verifyModes[mode].interval.String()); err != nil {
		return nil, err
	}
	return v.cluster.Leader(ctx)
}

// compareIdle measures a cluster without calls.
func (v *verifications) compareIdle(ctx context.Context, name string) error {
	var cpu [2]float64
	for mode := range verifyModes {
		if _, err := v.restart(ctx, mode); err != nil {
			return err
		}
		if err := v.settle(ctx); err != nil { // a restart can start a compaction, in either mode
			return err
		}
		pids, began := v.cluster.PIDs(), time.Now()
		before, _ := usage.Of(pids...)
		readBefore, _ := usage.BytesRead(pids...)
		if err := sleep(ctx, v.duration); err != nil {
			return err
		}
		after, _ := usage.Of(pids...)
		readAfter, _ := usage.BytesRead(pids...)
		seconds := time.Since(began).Seconds()
		memory, err := largest(v.cluster) // it fails without /proc
		if err != nil {
			return err
		}
		cpu[mode] = 100 * after.Since(before).CPU.Seconds() / seconds
		row := name + ", idle, " + verifyModes[mode].name
		v.out.show(row+": CPU", "% of a core", cpu[mode])
		v.out.show(row+": reads", "MiB/s", mebibytes(readAfter-readBefore)/seconds)
		v.out.show(row+": peak memory", "MiB", mebibytes(memory.Peak))
	}
	v.out.show(name+", idle: CPU of verification for each node", "% of a core", (cpu[1]-cpu[0])/cluster.Size)
	return nil
}

// compareWrites measures both modes alternately under load.
func (v *verifications) compareWrites(ctx context.Context, name string) error {
	var rates, peaks [2][]float64
	var compared [2]float64
	for pair := range v.rounds * verifyPairsPerRound {
		for _, mode := range []int{pair % 2, 1 - pair%2} {
			turn, err := v.writeTurn(ctx, mode)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", name, verifyModes[mode].name, err)
			}
			v.logf("%s, %s: %s/s", name, verifyModes[mode].name, report.Count(turn.rate))
			rates[mode], peaks[mode] = append(rates[mode], turn.rate), append(peaks[mode], mebibytes(turn.peak))
			if turn.compared {
				compared[mode]++
			}
		}
	}
	for mode, m := range verifyModes {
		row := name + ", writes, " + m.name
		v.out.show(row, "/s", rates[mode]...)
		v.out.show(row+": peak memory", "MiB", peaks[mode]...)
		v.out.show(row+": turns with a comparison", fmt.Sprint("of ", len(rates[mode])), compared[mode])
	}
	v.out.show(name+", writes with verification : without", "×", ratios(rates[1], rates[0])...)
	_, err := v.restart(ctx, 0) // each turn has stopped the nodes
	return err
}

// writeTurn is the result of one measurement under load.
type writeTurn struct {
	// rate is in writes per second, and peak is the memory of the largest node in bytes.
	rate float64
	peak int64
	// compared is true if the members are known to have compared a part of their contents under the load.
	compared bool
}

// writeTurn measures one of verifyModes, and then stops the nodes.
func (v *verifications) writeTurn(ctx context.Context, mode int) (writeTurn, error) {
	leader, err := v.restart(ctx, mode)
	if err != nil {
		return writeTurn{}, err
	}
	before, err := leader.Status(ctx)
	if err != nil {
		return writeTurn{}, err
	}
	result, err := v.bench(ctx, load{
		proto: "resp", addr: leader.RESP, clients: verifyCallers, keys: v.keysLoad, warmup: v.warmup, duration: v.duration / verifyPairsPerRound,
	})
	if err != nil {
		return writeTurn{}, err
	}
	if calls, first := result.uncertain(); calls > 0 {
		return writeTurn{}, fmt.Errorf("%d calls failed: %s", calls, first)
	}
	memory, err := largest(v.cluster)
	if err := errors.Join(err, v.cluster.Stop()); err != nil {
		return writeTurn{}, err
	}
	index, err := lastComparedIndex(leader)
	return writeTurn{rate: result.Rate, peak: memory.Peak, compared: index > before.LastIndex}, err
}

// lastComparedIndex returns the entry at which a stopped node has last compared a part of its contents, or 0. It reads
// the progress that the node has saved, because the status shows only whole comparisons.
func lastComparedIndex(n *cluster.Node) (index uint64, err error) {
	data, err := os.ReadFile(filepath.Join(n.Dir, "integrity.json"))
	if err != nil {
		return 0, ignoreNotExist(err)
	}
	record := integrity.OpenJournal(data, nil, nil, slog.Default()).Record()
	for _, c := range []*integrity.Comparison{record.Comparing, record.Compared} {
		if c != nil {
			index = max(index, c.Index)
		}
	}
	return index, nil
}
