package backup_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/testkit"
)

var newest = &backup.Point{}

func (s *site) expectStates(want ...backup.State) {
	s.t.Helper()
	var got []backup.State
	for _, h := range s.histories() {
		got = append(got, h.State)
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		s.t.Errorf("the histories are %v, want %v", got, want)
	}
}

// expectRefused checks that a cluster says which other cluster is in its way, and has deleted nothing.
func (c *cluster) expectRefused(by string) {
	c.t.Helper()
	advice := "--backup-replaces " + by
	if status := c.backups(); !status.Refused || !strings.Contains(status.Error, advice) || !strings.Contains(c.log.String(), advice) {
		c.t.Errorf("the status is %+v, and the log:\n%s", status, c.log.String())
	}
	if deleted := c.used().deleted; len(deleted) > 0 {
		c.t.Errorf("the refused cluster has deleted %v", deleted)
	}
}

func (c *cluster) expectRightful() {
	c.t.Helper()
	if status := c.backups(); status.Refused || status.Error != "" || status.Last.IsZero() {
		c.t.Errorf("the status is %+v", status)
	}
}

// expectWaiting checks that a restored cluster does not take the stop of its predecessor for a clean one.
func (c *cluster) expectWaiting() {
	c.t.Helper()
	if status := c.backups(); status.Refused || !strings.Contains(status.Error, "did not stop cleanly") {
		c.t.Errorf("the cluster does not wait for its predecessor: the status is %+v", status)
	}
}

// takeOver restarts a cluster with Schedule.Replaces.
func (c *cluster) takeOver(from string) {
	c.stop(c.members...)
	c.schedule.Replaces = []string{from[:8]}
	c.start(c.members...)
	archived()
}

// forgetRecords makes the location one that release v0.2.0 has written.
func (s *site) forgetRecords() {
	for _, name := range s.bucket.names(".json") {
		s.bucket.replace(name, nil)
	}
}

func TestSuccession_EmptyCluster(t *testing.T) {
	inSite(t, func(s *site) {
		old := s.launchOne(hourly, nil)
		oldID := old.id()
		old.version(1)
		_, before := old.version(2)
		old.stop(old.members...)

		empty := s.launchOne(backup.Schedule{Keep: 5 * time.Minute}, nil)
		archived()
		empty.expectRefused(oldID)
		if stored := empty.used().stored; len(stored) > 0 {
			t.Errorf("the empty cluster has stored %v", stored)
		}
		s.expectVersion(*newest, 2)

		empty.version(3)
		empty.takeOver(oldID)
		empty.expectRightful()
		s.expectVersion(*newest, 3)
		s.expectVersion(before, 1)
		s.expectStates(backup.Current, backup.Replaced)
		time.Sleep(5 * time.Minute)
		s.expectStates(backup.Current)
	})
}

// A rehearsal stays refused when production has an outage later, and does not hinder the real successor.
func TestSuccession_Rehearsal(t *testing.T) {
	testkit.Long(t)
	inSite(t, func(s *site) {
		production := s.launchOne(hourly, nil)
		productionID := production.id()
		production.version(1)
		archived()
		rehearsal := s.launchOne(backup.Schedule{Keep: time.Nanosecond}, newest)
		rehearsal.version(100)
		archived()
		rehearsal.expectRefused(productionID)
		production.expectRightful()

		production.crash(production.members...)
		rehearsal.stop(rehearsal.members...)
		rehearsal.start(rehearsal.members...)
		archived()
		rehearsal.expectRefused(productionID)
		s.expectVersion(*newest, 1)

		successor := s.launchOne(hourly, newest)
		successor.version(2)
		archived()
		successor.expectRightful()
		s.expectVersion(*newest, 2)
		s.expectStates(backup.Current, backup.Refused, backup.Replaced)
	})
}

// After a crash the successor waits for three heartbeats. If the old cluster returns later, a person must decide.
func TestSuccession_OldClusterReturns(t *testing.T) {
	testkit.Long(t)
	inSite(t, func(s *site) {
		old := s.launchOne(hourly, nil)
		oldID := old.id()
		old.version(1)
		archived()
		old.crash(old.members...)
		next := s.launchOne(hourly, newest)
		next.expectWaiting()
		s.expectStates(backup.Current, backup.Waiting)
		_, whileWaiting := next.version(2)
		archived()
		next.expectRightful()

		old.start(old.members...)
		_, both := old.version(100)
		archived()
		old.expectRefused(next.id())
		next.expectRefused(oldID)
		for _, at := range []backup.Point{*newest, both, whileWaiting} {
			if _, err := s.stateAt(at); !errors.Is(err, backup.ErrAmbiguous) {
				t.Errorf("the state at %v: %v", at, err)
			}
		}
		s.expectError(*newest, oldID, next.id(), "--history")
		s.expectVersion(backup.Point{History: oldID[:6]}, 100)
		s.expectVersion(backup.Point{Time: both.Time, History: next.id()}, 2)

		old.stop(old.members...)
		next.takeOver(oldID)
		next.expectRightful()
		s.expectVersion(*newest, 2)
	})
}

// A restore went back too far, and the second one goes to a later moment of the first history.
func TestSuccession_SecondRestore(t *testing.T) {
	testkit.Long(t)
	for name, ofRelease := range map[string]bool{"with records": false, "as of v0.2.0": true} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				first := s.launchOne(hourly, nil)
				first.version(1)
				_, early := first.version(2)
				lateIndex, late := first.version(3)
				first.stop(first.members...)
				time.Sleep(time.Minute)

				second := s.launchOne(hourly, &early)
				second.version(10)
				_, inSecond := second.version(11)
				secondID := second.id()
				second.stop(second.members...)
				if ofRelease {
					s.forgetRecords()
					second.start(second.members...)
					s.expectVersion(late, 2)
					archived()
					second.expectRightful()
					second.stop(second.members...)
				}

				third := s.launchOne(hourly, &late)
				third.expectRightful()
				s.expectVersion(*newest, 2)
				s.expectVersion(lateIndex, 2)
				s.expectVersion(inSecond, 10)
				s.expectVersion(backup.Point{History: secondID}, 11)
				s.expectStates(backup.Current, backup.Replaced, backup.Replaced)
				if all := s.histories(); all[2].Parent != all[0].Cluster || all[2].ForkIndex != lateIndex.Index-1 {
					t.Errorf("the histories are %+v", all)
				}
			})
		})
	}
}

// Under release v0.2.0, an empty cluster has made backups beside the good ones.
func TestSuccession_StrangersOfTheRelease(t *testing.T) {
	testkit.Long(t)
	inSite(t, func(s *site) {
		good := s.launchOne(hourly, nil)
		goodID := good.id()
		good.version(1)
		good.stop(good.members...)
		empty := s.launchOne(backup.Schedule{Replaces: []string{goodID}}, nil)
		empty.stop(empty.members...)
		s.forgetRecords()
		s.expectError(*newest, goodID, "--history")

		empty.schedule = backup.Schedule{Keep: time.Nanosecond}
		empty.start(empty.members...)
		archived()
		empty.expectRefused(goodID)
		s.expectVersion(backup.Point{History: goodID}, 1)
	})
}

// A cluster that stops while it waits keeps its writes. Whether it was the successor or a rehearsal shows only later.
func TestSuccession_StopWhileWaiting(t *testing.T) {
	testkit.Long(t)
	for name, rehearsal := range map[string]bool{"successor": false, "rehearsal": true} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				old := s.launchOne(hourly, nil)
				old.version(1)
				archived()
				if !rehearsal {
					old.crash(old.members...)
				}
				next := s.launchOne(hourly, newest)
				nextID := next.id()
				next.version(2)
				next.stop(next.members...)
				s.expectError(*newest, nextID, "--history")
				s.expectVersion(backup.Point{History: nextID}, 2)

				next.start(next.members...)
				archived()
				if rehearsal {
					old.expectRightful()
					next.expectRefused(old.id())
					s.expectVersion(*newest, 1)
				} else {
					next.expectRightful()
					s.expectVersion(*newest, 2)
				}
			})
		})
	}
}

// A rehearsal stays refused if production keeps only the newest backup, and if production then stops cleanly.
func TestSuccession_RehearsalOutlastsProduction(t *testing.T) {
	testkit.Long(t)
	for name, together := range map[string]time.Duration{"briefly": 0, "for long": time.Minute} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				production := s.launchOne(backup.Schedule{Keep: time.Nanosecond}, nil)
				rehearsal := s.launchOne(hourly, newest)
				rehearsal.version(100)
				time.Sleep(together)
				production.version(1)
				production.stop(production.members...)
				rehearsal.stop(rehearsal.members...)
				s.expectVersion(*newest, 1)
			})
		})
	}
}

// A restored node that stops immediately, before RunOnLeader has begun, has stored its write.
func TestSuccession_StopAtOnce(t *testing.T) {
	testkit.Long(t)
	for name, crash := range map[string]bool{"after a stop": false, "after a crash": true} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				schedule := backup.Schedule{Every: time.Second}
				old := s.launchOne(schedule, nil)
				if crash {
					old.crash(old.members...)
				} else {
					old.stop(old.members...)
				}
				next := s.newCluster(1, schedule)
				next.from = newest
				next.start(next.members...)
				next.put("version", "000002")
				next.stop(next.members...)
				s.expectVersion(*newest, 2)
			})
		})
	}
}

// The only backup of a restored cluster is lost. The history before it is not the newest state.
func TestSuccession_SuccessorLosesItsBackup(t *testing.T) {
	testkit.Long(t)
	inSite(t, func(s *site) {
		old := s.launchOne(hourly, nil)
		oldID := old.id()
		old.stop(old.members...)
		next := s.launchOne(hourly, newest)
		next.stop(next.members...)
		s.bucket.replace(s.bucket.names(".qbk")[1], nil)
		s.expectError(*newest, oldID, "no backup", "--history")
	})
}
