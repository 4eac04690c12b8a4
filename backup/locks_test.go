package backup_test

import (
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/backup"
)

var everySecond = backup.Schedule{Every: time.Second}

func TestScheduler_StrictStore(t *testing.T) {
	for name, p := range map[string]policy{
		"locked":           {lock: week, refusal: backup.ErrLocked},
		"denied":           {lock: week, refusal: fs.ErrPermission},
		"one version":      {versions: 1, refusal: backup.ErrLocked},
		"unknown refusals": {versions: 6, refusal: errors.New("too many versions")},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.bucket.setPolicy(p)
				schedule := backup.Schedule{Every: 2 * time.Second, Keep: 5 * time.Second}
				old := s.launchOne(schedule, nil)
				old.version(1)
				time.Sleep(10 * time.Second)
				rehearsal := s.launchOne(schedule, newest)
				time.Sleep(3 * time.Second)
				rehearsal.expectRefused(old.id())
				old.expectRightful()
				old.crash(old.members...)

				c := s.launchOne(schedule, newest)
				c.expectWaiting()
				c.version(2)
				time.Sleep(15 * time.Second)
				c.expectRightful()
				s.expectVersion(backup.Point{Time: s.now().Add(-3 * time.Second)}, 2)
				if status := c.backups(); status.Failures > 0 {
					t.Errorf("the status is %+v, and the log:\n%s", status, c.log.String())
				}
				c.version(3)
				c.stop(c.members...)
				s.expectVersion(*newest, 3)
				s.launchOne(schedule, newest).expectRightful()
			})
		})
	}
}

// Some expired backup is always locked, and one is held permanently. Files of each kind still go once their lock has ended.
func TestScheduler_Retention_LongerLock(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.launchOne(backup.Schedule{Every: 2 * time.Second, Keep: time.Hour}, nil)
		held := s.bucket.names(".qbk")[0]
		s.bucket.setPolicy(policy{lock: 3 * day, held: held, refusal: backup.ErrLocked})
		for version := range 8 {
			s.skip(day)
			c.version(version)
			time.Sleep(4 * time.Second)
		}
		time.Sleep(11 * time.Minute)
		c.expectRightful()
		s.expectVersion(*newest, 7)
		for name, f := range s.bucket.contents() {
			if age := s.now().Sub(f.stored); age > 4*day && name != held {
				t.Errorf("%s is left after %v", name, age)
			}
		}
		if refused := c.stores[0].used().refused; refused > 150 {
			t.Errorf("%d requests were refused", refused)
		}
	})
}

// A record that was replaced counts instead of its copies, whatever its clock says.
func TestHistories_RecordSupersedesCopies(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.launchOne(everySecond, nil)
		time.Sleep(1500 * time.Millisecond)
		name := s.bucket.names(".json")[0]
		record, end := s.bucket.contents()[name], s.histories()[0].End
		time.Sleep(2 * time.Second)
		s.bucket.setPolicy(policy{versions: 1, refusal: backup.ErrLocked})
		time.Sleep(5 * time.Second)
		c.crash(c.members...)
		if got := s.histories()[0].End; s.now().Sub(got) > time.Second {
			t.Errorf("with copies, the history ends at %v", got)
		}
		s.bucket.replace(name, record.data)
		if got := s.histories()[0].End; !got.Equal(end) {
			t.Errorf("the history ends at %v, want %v", got, end)
		}
	})
}

// In a locked store, v0.6.0 has kept the record of a cluster that was not admitted under a provisional name.
func TestHistories_ProvisionalRecord(t *testing.T) {
	inSite(t, func(s *site) {
		old := s.launchOne(everySecond, nil)
		old.version(1)
		time.Sleep(3 * time.Second)
		rehearsal := s.launchOne(everySecond, newest)
		time.Sleep(3 * time.Second)
		rehearsal.expectRefused(old.id())
		name := "kv-history-" + rehearsal.id()
		rehearsal.crash(rehearsal.members...)
		old.crash(old.members...)
		want := s.histories()
		s.bucket.replace(name+".provisional.json", s.bucket.contents()[name+".json"].data)
		s.bucket.replace(name+".json", nil)
		if got := s.histories(); len(got) != 2 || !reflect.DeepEqual(got, want) {
			t.Errorf("the histories are %+v, want %+v", got, want)
		}
	})
}

func TestScheduler_DamagedUploadIsLocked(t *testing.T) {
	for _, suffix := range []string{".qbk", ".qlog", ".json"} {
		t.Run(suffix, func(t *testing.T) {
			inSite(t, func(s *site) {
				s.bucket.setPolicy(policy{lock: week, refusal: backup.ErrLocked})
				c := s.launchOne(everySecond, nil)
				c.version(1)
				before, _ := c.version(2)
				store := c.stores[0]
				s.damageUploads(c.leader().store, suffix, func() { store.setAfterPut(nil) })
				time.Sleep(10 * time.Second)
				c.expectRightful()
				s.expectVersion(before, 1)
				s.expectVersion(*newest, 2)
			})
		})
	}
}

// Without their markers, nothing tells a restore to skip the damaged segments. Each retry begins at an earlier entry, and
// must not hide the sound segment that has this entry.
func TestScheduler_DamagedUploadsLoseTheirMarkers(t *testing.T) {
	inSite(t, func(s *site) {
		s.bucket.setPolicy(policy{lock: week, refusal: backup.ErrLocked})
		c := s.launchOne(backup.Schedule{Every: time.Hour, Keep: week}, nil)
		sound, _ := c.version(1)
		time.Sleep(2 * time.Minute)
		c.setFault(damagesUploads)
		c.version(2)
		time.Sleep(2 * time.Minute)
		for _, marker := range s.bucket.names(".damaged-upload") {
			s.bucket.replace(marker, nil)
		}
		state, err := s.stateAt(*newest)
		if advisedIndex(err) == 0 {
			t.Fatalf("the restore gives %v, %v; want an error that names the damaged entry", state, err)
		}
		s.expectVersion(backup.Point{Index: advisedIndex(err)}, 1)
		var listed []uint64
		for e, err := range backup.Entries(t.Context(), s.bucket.client(), "kv", sound) {
			if err == nil {
				listed = append(listed, e.Index)
			}
		}
		if !slices.Equal(listed, []uint64{sound.Index}) {
			t.Errorf("the log lists the entries %v, want %d", listed, sound.Index)
		}
		c.setFault(healthy)
		time.Sleep(2 * time.Minute)
		s.expectVersion(*newest, 2)
	})
}

func TestRestore_DamagedSegmentOverlapsSoundOnes(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.launchOne(backup.Schedule{Every: time.Hour, Keep: week}, nil)
		archived()
		var byIndex, byTime [3]backup.Point
		for i := range byIndex {
			byIndex[i], byTime[i] = c.version(i + 1)
			archived()
		}
		id, store := c.id(), s.bucket.client()
		c.crash(c.members...)
		for last := byIndex[0].Index; last <= byIndex[2].Index; last++ {
			for first := uint64(1); first < last; first++ {
				s.storeEmpty(fmt.Sprintf("kv-%020d-%020d-%s.qlog", first, last, id))
				s.expectVersion(byIndex[1], 1)
				s.expectVersion(byTime[2], 2)
				s.expectVersion(*newest, 3)
				_, err := backup.Histories(t.Context(), store, "kv")
				c.must("list the histories", err)
			}
		}
	})
}

// advisedIndex returns the value of --until in the error for a damaged segment, or 0 for any other error.
func advisedIndex(err error) (index uint64) {
	_, advice, _ := strings.Cut(fmt.Sprint(err), "to restore the state before it, use --until ")
	_, _ = fmt.Sscan(advice, &index) // without advice, it stays 0
	return index
}

func TestScheduler_MissingFiles(t *testing.T) {
	for _, suffix := range []string{".qbk", ".qlog", ".json", ""} {
		for _, unlisted := range []bool{false, true} {
			t.Run(fmt.Sprint(suffix, " unlisted=", unlisted), func(t *testing.T) {
				inSite(t, func(s *site) {
					s.bucket.setPolicy(policy{missing: func(name string) bool { return strings.HasSuffix(name, suffix) }, unlisted: unlisted})
					c := s.launchOne(everySecond, nil)
					c.version(1)
					time.Sleep(35 * time.Second)
					early := c.stores[0].used()
					time.Sleep(35 * time.Second)
					late := c.stores[0].used()
					isHeartbeat := func(name string) bool { return strings.HasSuffix(name, ".json") }
					retried := slices.DeleteFunc(slices.Concat(late.missed[len(early.missed):], late.stored[len(early.stored):]), isHeartbeat)
					if len(retried) > 12 || late.requests > 2*early.requests {
						t.Errorf("%d requests have grown to %d, with these files: %v", early.requests, late.requests, retried)
					}
					if status := c.backups(); !strings.Contains(status.Error, "does not find") {
						t.Errorf("the status is %+v", status)
					}
					if _, err := s.stateAt(*newest); !unlisted && errors.Is(err, backup.ErrNoBackups) {
						t.Errorf("a cluster would start empty: %v", err)
					}
					s.bucket.setPolicy(policy{})
					c.version(2)
					time.Sleep(80 * time.Second)
					c.expectRightful()
					s.expectVersion(*newest, 2)
				})
			})
		}
	}
}
