package backup_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/node"
)

func (c *cluster) reportsLoss() bool {
	attention := c.leader().node.Status(c.context()).Attention
	return slices.ContainsFunc(attention, func(c node.Concern) bool { return c.Kind == "backup_lost" })
}

func TestScheduler_LostBackups_AreReportedUntilTheyAreBack(t *testing.T) {
	for name, suffixes := range map[string][]string{"the location": {".json", ".qlog", ".qbk"}, "only the backups": {".qbk"}} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				c := s.launchOne(backup.Schedule{Every: 10 * time.Second, Keep: time.Hour}, nil)
				c.version(1)
				time.Sleep(30 * time.Second)
				files := s.bucket.contents()
				for _, suffix := range suffixes {
					s.deleteAll(suffix)
				}
				time.Sleep(30 * time.Second)
				c.stop(c.members...) // so the location must remember the loss
				c.start(c.members...)
				time.Sleep(10 * time.Second)
				if !c.reportsLoss() {
					t.Errorf("after the loss, the status is %+v", c.backups())
				}
				s.expectVersion(*newest, 1)

				for name, f := range files {
					if !strings.HasSuffix(name, ".json") {
						s.bucket.replace(name, f.data)
					}
				}
				time.Sleep(30 * time.Second)
				if c.reportsLoss() {
					t.Errorf("with the files back, the status is %+v", c.backups())
				}
			})
		})
	}
}

// Retention deletes backups that were verified, also by another member.
func TestScheduler_Retention_IsNoLoss(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.newCluster(3, backup.Schedule{Every: 2 * time.Second, Keep: time.Second})
		c.start(c.members...)
		for version := range 6 {
			c.makeLeader(c.members[version/2%2])
			c.version(version)
			time.Sleep(5 * time.Second)
		}
		if len(c.used().deleted) == 0 || strings.Contains(c.log.String(), "vanished") {
			t.Errorf("the deleted files are %v, and the log is:\n%s", c.used().deleted, c.log.String())
		}
	})
}
