package main

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/usage"
)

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
