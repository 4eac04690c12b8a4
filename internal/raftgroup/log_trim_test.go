package raftgroup_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/raftgroup"
	"github.com/quorate/quorate/internal/storage/wal"
)

// The log of a quiet cluster shrinks once its retention has passed. A member that was away still catches up.
func TestGroup_QuietLogShrinks(t *testing.T) {
	const logBytes = 64 << 10
	inClusterOf(t, 3, func(_ int, config *raftgroup.Config, _ *wal.Options) {
		config.SnapshotEntries, config.TrailingEntries, config.LogBytes, config.LogRetention = 1e6, 1e6, logBytes, 30*time.Second
		config.RetainedBytesMax = func() int64 { return 1 << 30 }
	}, func(t *testing.T, c *cluster) {
		lead := c.leader()
		away, log := (lead+1)%3, c.nodes[lead].log
		c.stop(away)
		var sum int64
		for log.Bytes() < logBytes*3/4 {
			sum = c.mustAdd(lead, 10)
		}
		time.Sleep(22 * time.Second)
		if n := log.Bytes(); n < logBytes*3/4 {
			t.Errorf("within its retention the log has shrunk to %d bytes", n)
		}
		time.Sleep(30 * time.Second)
		if n := log.Bytes(); n > logBytes/4 {
			t.Errorf("the log has %d bytes", n)
		}
		c.start(away)
		c.converge(sum)
	})
}
