package backup_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/testkit"
)

// The new leader has joined with a snapshot, and the only member with the entries before it answers after 400 ms.
func TestArchive_NoGapBecauseOfASlowMember(t *testing.T) {
	testkit.Long(t)
	inSite(t, func(s *site) {
		c := s.newCluster(1, hourly)
		c.start(c.members...)
		c.version(1)
		old := c.leader()
		for old.status().FirstIndex <= 1 {
			c.put("filler", "x")
			time.Sleep(backup.LogRetention / 20)
		}
		old.store.setFault(fails)
		unarchived := old.status().AppliedIndex + 1
		for old.status().SnapshotIndex < unarchived {
			c.version(1)
		}
		first := c.add()
		c.net.Delay(old.name, first.name, func() time.Duration { return 400 * time.Millisecond })
		c.start(first, c.add())
		c.makeLeader(first)
		c.version(2)
		archived()
		if from := first.status().FirstIndex; from <= unarchived || strings.Contains(c.log.String(), "has a gap") {
			t.Errorf("the new leader's log begins at %d, and entry %d was not archived:\n%s", from, unarchived, c.log.String())
		}
	})
}
