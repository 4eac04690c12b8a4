package backup_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/memdisk"
)

// rot damages the tables of a member, and lets the member find that.
func (c *cluster) rot(m *member) {
	c.t.Helper()
	memdisk.Overwrite(c.t, m.disk, "data", "state-*", "*.sst")
	if found, err := m.node.Verify(c.context()); err != nil || found.Err() == nil {
		c.t.Fatalf("the verification has found %+v, %v", found, err)
	}
}

func TestScheduler_KeepsTheBackupFromBeforeDamage(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.newCluster(3, backup.Schedule{Every: 2 * time.Second, Keep: 10 * time.Second})
		c.start(c.members...)
		c.awaitVoters()
		c.version(1)
		time.Sleep(20 * time.Second)
		held, damaged := s.bucket.names(".qbk"), c.leader()
		s.expectBackups("before the damage", 1)
		c.rot(damaged)
		c.await("the repair", func() bool { return damaged.node.Integrity().RepairCount > 0 })
		beforeSecond, _ := c.version(2)
		time.Sleep(5 * time.Second)
		if status := c.backups(); status.Member == damaged.name || status.Error != "" {
			t.Errorf("after damage to %s, the status is %+v", damaged.name, status)
		}

		c.stop(damaged)
		next := without(c.running(), c.leader())[0]
		c.makeLeader(next)
		beforeThird, _ := c.version(3)
		time.Sleep(5 * time.Second)
		s.skip(6 * 24 * time.Hour)
		time.Sleep(10 * time.Second)
		if names := s.bucket.names(".qbk"); len(names) != 2 || !slices.Contains(names, held[0]) {
			t.Errorf("the backups are %v, want %v and the newest", names, held)
		}
		s.expectVersion(beforeSecond, 1)
		s.expectVersion(beforeThird, 2)

		s.skip(2 * 24 * time.Hour)
		time.Sleep(10 * time.Second)
		s.expectBackups("a week after the repair", 1)
		s.expectVersion(backup.Point{}, 3)
	})
}

func TestScheduler_DamagedSingleNodeSaysWhy(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.launchOne(backup.Schedule{Every: 2 * time.Second, Keep: time.Hour}, nil)
		c.version(1)
		time.Sleep(5 * time.Second)
		before := len(s.bucket.names(".qbk"))
		c.rot(c.leader())
		time.Sleep(5 * time.Second)
		if status := c.backups(); !strings.Contains(status.Error, "damaged or suspect, so it makes and deletes no backups") {
			t.Errorf("the status is %+v", status)
		}
		s.expectBackups("after the damage", before)
		s.expectVersion(backup.Point{}, 1)
	})
}
