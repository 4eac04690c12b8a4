package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/internal/base/backoff"
)

const (
	// restingCores is the CPU use of a node below which it rests. It is never idle, because it compares its indexes with a
	// tenth of a core. A compaction takes at least a third, and may drop deleted rows for a while without writing a table.
	restingCores = 0.25
	// obsoleteQuiet multiplies the quiet time after work that leaves obsolete data. A node postpones compactions for two
	// seconds after many deletions, and pauses for five between two that reclaim space.
	obsoleteQuiet = 4
	// samplePause is the pause between two looks at the tables.
	samplePause = 50 * time.Millisecond
)

// settle makes the nodes flush their memtables, and waits until they have rested for the quiet time without a change to any of
// Pebble's tables. It returns the moment when that rest began, so the wait for this evidence adds no CPU time.
func (d *deployment) settle(ctx context.Context, quiet time.Duration) (moment, error) {
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	if err := d.eachNode(func(n *cluster.Node) error { return n.Flush(ctx) }); err != nil {
		return moment{}, fmt.Errorf("flush the nodes: %w", err)
	}
	tables, busy := d.tableSizes(), d.now()
	if len(tables) == 0 {
		return moment{}, errors.New("the nodes have no tables after a flush, so their compactions cannot be seen")
	}
	for backoff.Sleep(ctx, samplePause) {
		current, now := d.tableSizes(), d.now()
		rested := now.at.Sub(busy.at)
		switch {
		case !maps.Equal(current, tables):
			tables, busy = current, now
		case rested < quiet:
		case (now.cpu - busy.cpu).Seconds() > rested.Seconds()*restingCores*cluster.Size:
			busy = now
		default:
			return busy, d.Alive()
		}
	}
	return moment{}, fmt.Errorf("wait until the nodes settle: %w", context.Cause(ctx))
}

// tableSizes returns the size of each of Pebble's tables on all nodes, by its path.
func (d *deployment) tableSizes() map[string]int64 {
	sizes := make(map[string]int64)
	for _, n := range d.Nodes {
		// A file may be deleted during the walk. It is left out, as it is from the next walk.
		_ = filepath.WalkDir(n.Dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".sst" {
				return nil
			}
			if info, err := entry.Info(); err == nil {
				sizes[path] = info.Size()
			}
			return nil
		})
	}
	return sizes
}
