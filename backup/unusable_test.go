package backup_test

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/testkit"
)

var lockedForADay = policy{lock: day, refusal: backup.ErrLocked}

// damageUploads damages each file with a suffix that is put into a store, and then calls after.
func (s *site) damageUploads(store *memStore, suffix string, after func()) {
	store.setAfterPut(func(name string) {
		if data := s.bucket.contents()[name].data; strings.HasSuffix(name, suffix) {
			clear(data[len(data)-12:])
			after()
		}
	})
}

// The heartbeats and the markers are damaged too.
func TestScheduler_DamagedUploads_LongFault(t *testing.T) {
	testkit.Long(t)
	for name, eachMinute := range map[string]func(c *cluster){
		"idle": func(*cluster) {}, // the attempts outnumber the log entries, which name the segments
		"writes": func(c *cluster) {
			for range 3 {
				c.version(2)
			}
		},
		"crashes": func(c *cluster) {
			c.crash(c.members...)
			c.members[0].prepare = func(store *memStore) { store.setFault(damagesUploads) }
			c.start(c.members...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.bucket.setPolicy(lockedForADay)
				c := s.launchOne(backup.Schedule{Keep: time.Hour}, nil)
				c.version(1)
				archived()
				c.setFault(damagesUploads)
				c.version(2)
				for range 20 {
					eachMinute(c)
					archived()
				}
				s.expectVersion(*newest, 1)
				c.setFault(healthy)
				time.Sleep(90 * time.Second)
				c.expectRightful()
				s.expectVersion(*newest, 2)

				markers := s.bucket.names(".damaged-upload")
				if len(markers) < 20 {
					t.Errorf("the markers are %v", markers)
				}
				for range 2 {
					s.skip(2 * day)
					c.version(3)
					archived()
				}
				for _, name := range s.bucket.names("") {
					if slices.Contains(markers, name) || slices.Contains(markers, name+".damaged-upload") {
						t.Errorf("%s has outlasted its lock and the window", name)
					}
				}
			})
		})
	}
}

// Only large files are damaged, as by a broken multipart upload.
func TestScheduler_DamagedUploads_OnlyBackups(t *testing.T) {
	testkit.Long(t)
	inSite(t, func(s *site) {
		const every = 20 * time.Minute
		s.bucket.setPolicy(lockedForADay)
		c := s.launchOne(backup.Schedule{Every: every}, nil)
		s.damageUploads(c.leader().store, ".qbk", func() {})
		c.version(1)
		s.skip(every)
		time.Sleep(every)
		before := len(s.bucket.names(".qbk"))
		time.Sleep(2 * every)
		if added := len(s.bucket.names(".qbk")) - before; added != 2 {
			t.Errorf("two intervals have added %d backups", added)
		}
		s.expectVersion(*newest, 1)
		c.leader().store.setAfterPut(nil)
		time.Sleep(every)
		c.expectRightful()
	})
}

// The segment is listed, but its writer could not read it back or discard it.
func TestScheduler_DamagedUploads_InterruptedVerification(t *testing.T) {
	for name, tt := range map[string]struct {
		policy policy
		fault  fault
		crash  bool
	}{
		"crash":          {fault: fails, crash: true},
		"crash, locked":  {policy: lockedForADay, fault: fails, crash: true},
		"lost answer":    {fault: losesAnswers},
		"refused read":   {fault: refusesReads},
		"refused delete": {fault: refusesDeletes},
		"refused marker": {policy: lockedForADay, fault: refusesWrites},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.bucket.setPolicy(tt.policy)
				c := s.launchOne(hourly, nil)
				c.version(1)
				store, damaged := c.leader().store, make(chan struct{})
				s.damageUploads(store, ".qlog", func() {
					store.setAfterPut(nil)
					store.setFault(tt.fault)
					close(damaged)
				})
				<-damaged
				before, _ := c.version(2)
				if tt.crash {
					c.crash(c.members...)
					c.start(c.members...)
				}
				c.setFault(healthy)
				archived()
				c.expectRightful()
				s.expectVersion(before, 1)
				s.expectVersion(*newest, 2)
			})
		})
	}
}

// The first attempt to fill a gap takes its exact name. With a crash, it is never read back by its writer.
func TestScheduler_DamagedUploads_InAGap(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		inSite(t, func(s *site) {
			c := s.launchOne(hourly, nil)
			c.version(1)
			archived()
			lost := slices.Max(s.bucket.names(".qlog"))
			before, _ := c.version(2)
			c.stop(c.members...)
			s.bucket.replace(lost, nil)
			if crashes {
				s.storeEmpty(lost)
			}
			s.bucket.setPolicy(lockedForADay)
			c.members[0].prepare = func(store *memStore) { s.damageUploads(store, lost, func() {}) }
			c.start(c.members...)
			archived()
			if markers := s.bucket.names(".damaged-upload"); !slices.Equal(markers, []string{lost + ".damaged-upload"}) {
				t.Errorf("the markers are %v, want one for %s", markers, lost)
			}
			s.expectVersion(before, 1)
		})
	}
}

func (s *site) storeEmpty(name string) {
	s.must("store "+name, s.bucket.client().Put(s.context(), name, func(io.Writer) error { return nil }))
}

// A member that stops has marked the name that the leader uses next, in a bucket that replaces files but deletes none.
func TestScheduler_DamagedUploads_MarkerOfAnotherMember(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.launchOne(hourly, nil)
		c.version(1)
		store := c.leader().store
		store.setAfterPut(func(name string) {
			if strings.HasSuffix(name, ".qlog") {
				store.setAfterPut(nil)
				s.storeEmpty(name + ".damaged-upload")
			}
		})
		time.Sleep(2 * time.Minute)
		s.expectVersion(*newest, 1)
	})
}

// The store fails after the upload, for longer than the log is kept. The members have all later entries.
func TestScheduler_DamagedUploads_BeyondRepair(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.launchOne(hourly, nil)
		m := c.leader()
		time.Sleep(10 * time.Second)
		// After a segment, the next one has a whole minute of writes. So the members' log will begin within it.
		for before := len(s.bucket.names(".qlog")); len(s.bucket.names(".qlog")) == before; {
			c.version(1)
		}
		first, _ := c.version(1)
		s.damageUploads(m.store, ".qlog", func() { m.store.setFault(fails) })
		for m.status().FirstIndex <= first.Index {
			c.version(1)
		}
		damaged := slices.Max(s.bucket.names(".qlog"))
		m.store.setAfterPut(nil)
		m.store.setFault(healthy)
		archived()
		s.expectVersion(*newest, 1)
		if !slices.Contains(s.bucket.names(".qlog"), damaged) || strings.Contains(c.log.String(), "has a gap") {
			t.Errorf("%s should stay, and no gap should follow it:\n%s", damaged, c.log.String())
		}
	})
}

func TestScheduler_DamagedUploads_HeaderOfAnUndeletableBackup(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.launchOne(everySecond, nil)
		store, before := c.leader().store, len(s.bucket.names(".qbk"))
		store.setFault(refusesDeletes)
		store.setAfterPut(func(name string) {
			if strings.HasSuffix(name, ".qbk") {
				clear(s.bucket.contents()[name].data)
			}
		})
		c.version(1)
		time.Sleep(20 * time.Second)
		if added := len(s.bucket.names(".qbk")) - before; added != 1 {
			t.Errorf("%d damaged backups were stored, want 1", added)
		}
		store.setAfterPut(nil)
		store.setFault(healthy)
		time.Sleep(5 * time.Second)
		c.expectRightful()
		s.expectVersion(*newest, 1)
	})
}
