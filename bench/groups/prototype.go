package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/bench/internal/report"
	"github.com/quorate/quorate/node"
)

const keyCount = 100_000

var rows = quorate.NewTable[int, int]("rows")

// put writes a row, after it has computed for some microseconds.
type put struct{ Key, Micros int }

// Apply implements quorate.Command.
func (p put) Apply(tx *quorate.Tx) (bool, error) {
	for began := time.Now(); time.Since(began) < time.Duration(p.Micros)*time.Microsecond; {
	}
	rows.Put(tx, p.Key, p.Key)
	return true, nil
}

var service = quorate.Define("groups", rows, quorate.Write[put]("PUT", "Write a row"))

// prototype measures each load with each number of groups, in turn in each round.
func prototype(ctx context.Context, rounds int, lasts time.Duration) (table [][]string, err error) {
	dir, err := os.MkdirTemp("", "groups-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	var leaders []*node.Node
	for i := range slices.Max(groupCounts) {
		nodes, err := openGroup(ctx, filepath.Join(dir, fmt.Sprint(i)))
		for _, n := range nodes {
			if n == nil {
				continue
			}
			defer n.Close(context.WithoutCancel(ctx))
			if status := n.Status(ctx); status.Leader == status.ID {
				leaders = append(leaders, n)
			}
		}
		if err != nil || len(leaders) != i+1 {
			return nil, errors.Join(fmt.Errorf("group %d has no leader", i+1), err)
		}
	}
	table = [][]string{{"command", "callers", "one group, calls a second", "two : one", "four : one"}}
	for _, load := range []struct{ micros, callers int }{{0, 64}, {0, 4096}, {50, 256}} {
		rates, gains := make([]float64, len(groupCounts)), make([][]float64, len(groupCounts))
		var alone []float64
		for round := range rounds {
			for k := range groupCounts {
				k = (k + round) % len(groupCounts)
				if rates[k], err = measure(ctx, leaders[:groupCounts[k]], load.micros, load.callers, lasts); err != nil {
					return nil, err
				}
			}
			alone = append(alone, rates[0])
			for k := range rates {
				gains[k] = append(gains[k], rates[k]/rates[0])
			}
		}
		row := []string{fmt.Sprintf("computes for %d µs", load.micros), report.Count(float64(load.callers)), report.Count(report.Median(alone))}
		for _, g := range gains[1:] {
			row = append(row, fmt.Sprintf("%.2f (%.2f to %.2f)", report.Median(g), slices.Min(g), slices.Max(g)))
		}
		table = append(table, row)
	}
	return table, nil
}

// openGroup opens the nodes of a cluster. Those that failed are nil.
func openGroup(ctx context.Context, dir string) ([]*node.Node, error) {
	peers, err := cluster.FreeAddrs(cluster.Size)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	nodes, errs := make([]*node.Node, len(peers)), make([]error, len(peers))
	var opening sync.WaitGroup
	for i, peer := range peers {
		opening.Go(func() {
			nodes[i], errs[i] = node.Open(ctx, service, node.Config{Dir: filepath.Join(dir, fmt.Sprint(i)), Peer: peer, Join: peers})
		})
	}
	opening.Wait()
	return nodes, errors.Join(errs...)
}

// measure returns the calls a second to random keys, each on the leader of its group.
func measure(ctx context.Context, leaders []*node.Node, micros, callers int, lasts time.Duration) (float64, error) {
	call := func(ctx context.Context) error {
		key := rand.IntN(keyCount)
		_, err := quorate.Do(ctx, leaders[key%len(leaders)], put{key, micros})
		return err
	}
	result, err := loop.Run(ctx, loop.Plan{
		Callers: callers, Warmup: lasts / 4, Duration: lasts,
		Open: func(int) (loop.Call, func(), error) { return call, nil, nil },
	})
	if err == nil {
		err = result.Err()
	}
	return result.Rate(), err
}
