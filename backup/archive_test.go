package backup_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/testkit"
)

// The new leader has joined with a snapshot, and the only member with the entries before it answers after 820 ms.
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
		c.net.Delay(old.name, first.name, func() time.Duration { return 820 * time.Millisecond })
		c.start(first, c.add())
		c.makeLeader(first)
		c.version(2)
		archived()
		if from := first.status().FirstIndex; from <= unarchived || strings.Contains(c.log.String(), "has a gap") {
			t.Errorf("the new leader's log begins at %d, and entry %d was not archived:\n%s", from, unarchived, c.log.String())
		}
	})
}

// The founder crashes with entries that no other member has, since they have joined with a snapshot. One other member
// has no majority, and two have.
func TestArchive_MemberThatReturnsFillsTheGap(t *testing.T) {
	testkit.Long(t)
	for _, others := range []int{1, 2} {
		inSite(t, func(s *site) {
			c := s.newCluster(1, hourly)
			c.start(c.members...)
			founder := c.leader()
			for founder.status().FirstIndex <= 1 {
				c.version(1)
				time.Sleep(backup.LogRetention / 20)
			}
			founder.store.setFault(fails)
			inGap, _ := c.version(2)
			for founder.status().SnapshotIndex < inGap.Index {
				c.version(3)
			}
			for range others {
				c.start(c.add())
			}
			c.awaitVoters()
			c.version(4)
			afterGap, _ := c.version(5)
			time.Sleep(time.Second)
			c.crash(founder)
			time.Sleep(30 * time.Second)
			s.expectError(afterGap, "are missing")

			c.start(founder)
			time.Sleep(20 * time.Second)
			s.expectVersion(inGap, 1)
			s.expectVersion(afterGap, 4)
			if windows := s.histories()[0].Windows; len(windows) != 1 {
				t.Errorf("the windows are %+v", windows)
			}
		})
	}
}
