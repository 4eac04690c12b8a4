package backup_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
)

func (s *site) expectBackups(what string, want int) {
	s.t.Helper()
	if names := s.bucket.names(".qbk"); len(names) != want {
		s.t.Errorf("%s: there are the backups %v, want %d", what, names, want)
	}
}

func TestScheduler_Retention(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.launchOne(backup.Schedule{Every: 10 * time.Second, Keep: time.Minute}, nil)
		s.expectBackups("at the start", 1)
		c.version(1)
		s.expectBackups("before the next is due", 1)
		time.Sleep(20 * time.Second)
		s.expectBackups("after a change", 2)
		time.Sleep(2 * time.Minute)
		s.expectBackups("after a quiet time", 1)
		if status := c.backups(); s.now().Sub(status.Last) > 10*time.Second || s.now().Sub(status.Archived) > 10*time.Second {
			t.Errorf("the quiet cluster has the status %+v at %v", status, s.now())
		}

		_, beforeMistake := c.version(2)
		time.Sleep(50 * time.Second)
		s.expectVersion(beforeMistake, 1)
		time.Sleep(time.Minute)
		s.expectBackups("after the mistake has left the window", 1)
		if segments := s.bucket.names(".qlog"); len(segments) > 0 {
			t.Errorf("%v are left beside the newest backup", segments)
		}
		s.expectVersion(*newest, 2)
	})
}

func TestScheduler_Status_Window(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.launchOne(backup.Schedule{Every: 10 * time.Second, Keep: 20 * time.Second}, nil)
		var previous time.Time
		for version := range 2 {
			c.version(version)
			time.Sleep(time.Minute)
			histories, err := backup.Histories(s.context(), s.bucket.client(), "kv")
			s.must("list the histories", err)
			status, from := c.backups(), histories[0].Windows[0].From
			if !status.Oldest.Equal(from) || !from.After(previous) || status.Location != "memory" || status.EveryMS != 10_000 {
				t.Errorf("the status is %+v; the window begins at %v, and began at %v before", status, from, previous)
			}
			previous = from
		}
	})
}

func TestScheduler_Status_WindowBeginsAfterAGap(t *testing.T) {
	testkit.Long(t)
	inSite(t, func(s *site) {
		c := s.launchOne(backup.Schedule{Every: 10 * time.Second, Keep: time.Hour}, nil)
		for c.leader().status().FirstIndex <= 10 { // until the node cannot fill the gap
			c.put("filler", "x")
			time.Sleep(backup.LogRetention / 20)
		}
		s.deleteAll(".qlog")
		c.stop(c.members...)
		c.start(c.members...)
		time.Sleep(time.Minute)
		histories, err := backup.Histories(s.context(), s.bucket.client(), "kv")
		s.must("list the histories", err)
		if windows := histories[0].Windows; len(windows) < 2 || !c.backups().Oldest.Equal(windows[len(windows)-1].From) {
			t.Errorf("the status is %+v with the windows %+v", c.backups(), windows)
		}
	})
}

func (s *site) deleteAll(suffix string) {
	for _, name := range s.bucket.names(suffix) {
		s.must("delete a file", s.bucket.client().Delete(s.context(), name))
	}
}

func TestScheduler_Status_FirstWriteAfterAQuietTime(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.launchOne(backup.Schedule{Every: time.Hour, Keep: time.Hour}, nil)
		time.Sleep(time.Minute)
		before := c.backups().Last
		c.version(1)
		time.Sleep(30 * time.Second)
		if after := c.backups().Last; s.now().Sub(before) > time.Minute || after.Before(before) || s.now().Sub(after) < 20*time.Second {
			t.Errorf("at %v the backup was last up to date at %v, and before the write at %v", s.now(), after, before)
		}
	})
}

// With ErrNoBackups, a new cluster would start without data.
func TestOpenAt_BackupsDeletedByALifecycleRule(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.launchOne(backup.Schedule{Every: 10 * time.Second, Keep: time.Hour}, nil)
		c.version(1)
		time.Sleep(30 * time.Second)
		c.stop(c.members...)
		s.deleteAll(".qbk")
		if _, err := s.stateAt(*newest); err == nil || errors.Is(err, backup.ErrNoBackups) {
			t.Errorf("with the record: %v", err)
		}
		s.deleteAll(".json")
		if _, err := s.stateAt(*newest); !errors.Is(err, backup.ErrNoBackups) {
			t.Errorf("without the record: %v", err)
		}
	})
}

// The links are too slow for a status, but the leader still has its majority.
func TestScheduler_Retention_OneWrongClockOnSlowLinks(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.newCluster(3, backup.Schedule{Every: 10 * time.Second, Keep: time.Hour})
		c.start(c.members...)
		time.Sleep(5 * time.Second)
		c.version(1)
		_, beforeMistake := c.version(2)
		time.Sleep(20 * time.Second)
		for _, from := range c.members {
			for _, to := range without(c.members, from) {
				c.net.Delay(from.name, to.name, func() time.Duration { return 410 * time.Millisecond })
			}
		}
		leader := c.leader()
		leader.ahead.Store(int64(48 * time.Hour))
		time.Sleep(30 * time.Second)
		if status := leader.node.Status(s.context()); status.Role != "leader" || status.Tolerance() >= 0 {
			t.Errorf("the node is a %s, and says: %s", status.Role, status.Summary)
		}
		s.expectVersion(beforeMistake, 1)
	})
}

// A fault shows in the status, piles nothing up, and costs no state that was restorable. Then backups continue.
func TestScheduler_FailingStore(t *testing.T) {
	testkit.Long(t)
	for name, f := range map[string]fault{
		"lists": refusesLists, "reads": refusesReads, "writes": refusesWrites, "answers": losesAnswers,
		"uploads": damagesUploads, "downloads": breaksReads, "hangs": hangs,
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				c := s.launchOne(backup.Schedule{Every: 20 * time.Second}, nil)
				c.version(1)
				archived()
				_, before := c.version(2)
				c.setFault(f)
				time.Sleep(6 * time.Minute)
				if status := c.backups(); status.Error == "" || status.Failures == 0 {
					t.Errorf("the status is %+v", status)
				}
				if names := s.bucket.names(".qbk"); len(names) > 3 {
					t.Errorf("there are the backups %v", names)
				}
				c.setFault(healthy)
				time.Sleep(5 * time.Minute)
				c.expectRightful()
				s.expectVersion(before, 1)
				s.expectVersion(*newest, 2)
				c.stop(c.members...)
				if open := c.used().open; open != 0 {
					t.Errorf("%d requests are open", open)
				}
			})
		})
	}
}

// Each way to stop a cluster leaves all writes in the location, and lets a successor begin immediately.
func TestScheduler_CleanStop(t *testing.T) {
	testkit.Long(t)
	for name, stop := range map[string]func(c *cluster){
		"all together": func(c *cluster) { c.stop(c.members...) },
		"the leader first": func(c *cluster) {
			c.stop(c.leader())
			c.stop(c.leader())
			time.Sleep(5 * time.Second)
			c.stop(c.running()...)
		},
		"the leader last": func(c *cluster) {
			c.stop(without(c.members, c.leader())...)
			time.Sleep(5 * time.Second)
			c.stop(c.running()...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				c := s.newCluster(3, hourly)
				c.start(c.members...)
				c.version(1)
				c.version(2)
				stop(c)
				s.expectVersion(*newest, 2)
				s.launchOne(hourly, newest).expectRightful()
			})
		})
	}
}

func TestScheduler_HungStoreDoesNotDelayTheStop(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.launchOne(hourly, nil)
		c.setFault(hangs)
		c.version(1)
		began := time.Now()
		c.stop(c.members...)
		if took := time.Since(began); took > 10*time.Second || !c.warned() {
			t.Errorf("the stop took %v, and the log is:\n%s", took, c.log.String())
		}
	})
}

func TestNewScheduler_RefusesInvalidSchedules(t *testing.T) {
	store := backup.Dir(t.TempDir())
	for want, schedule := range map[string]backup.Schedule{
		"needs a Store":    {},
		"not be negative":  {Store: store, Keep: -1},
		"at least 1s":      {Store: store, Every: time.Millisecond},
		`"" is not the id`: {Store: store, Replaces: []string{""}},
		`"production" is`:  {Store: store, Replaces: []string{"production"}},
	} {
		if _, err := backup.NewScheduler(schedule); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", schedule, err, want)
		}
	}
}

// A member that joins does not know the others at first. It must not take that for a cluster without a schedule
// and without the older entries.
func TestScheduler_JoiningMemberIsNotOnDuty(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.launchOne(backup.Schedule{Every: time.Second}, nil)
		leader, joiner := c.leader(), c.add()
		c.net.Delay(leader.name, joiner.name, func() time.Duration { return 250 * time.Millisecond })
		c.launch(joiner)
		c.await("the new member to vote", func() bool {
			if joiner.scheduler.Status().Member != "" {
				s.t.Fatalf("the new member is on duty beside the leader:\n%s", c.log.String())
			}
			return inner.Of(joiner.node).Voters() == 2
		})
	})
}

func TestScheduler_Status_RestartWithoutAMajority(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.newCluster(3, backup.Schedule{Every: time.Hour})
		c.start(c.members...)
		c.await("a backup", func() bool { return !c.backups().Last.IsZero() })
		time.Sleep(20 * time.Second)
		c.crash(c.members...)
		survivor := c.members[0]
		c.launch(survivor)
		time.Sleep(20 * time.Second)
		if b := survivor.node.Status(c.context()).Backups; b.Last.IsZero() || !b.Unchecked {
			t.Errorf("the status is %+v", b)
		}
	})
}

// No backup is made while nothing changes, so the newest file is old, and only its member knows that it was up to date.
func TestScheduler_Status_NewLeaderAfterAQuietTime_IsNeverLate(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.newCluster(3, backup.Schedule{Every: time.Minute})
		c.start(c.members...)
		for _, next := range []*member{c.members[0], c.members[1], c.members[0]} {
			next.store.setFault(stalls) // otherwise the takeover takes no time
			c.makeLeader(next)
			for range 90 {
				if attention := next.node.Status(c.context()).Attention; slices.ContainsFunc(attention, isAboutBackups) {
					t.Fatalf("%s reports %+v", next.name, attention)
				}
				time.Sleep(time.Second)
			}
			next.store.setFault(healthy)
			time.Sleep(20 * time.Second)
			s.skip(time.Hour)
			time.Sleep(20 * time.Second)
			c.put("key", next.name)
		}
	})
}

func isAboutBackups(c node.Concern) bool { return strings.HasPrefix(c.Kind, "backup_") }
