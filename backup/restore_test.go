package backup_test

import (
	"fmt"
	"maps"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

// hourly is a schedule with the defaults.
var hourly = backup.Schedule{}

// inSite runs a test at a new site.
func inSite(t *testing.T, test func(s *site)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(newSite(t)) })
}

// launchOne starts a cluster of one node, and lets its scheduler begin. from may be nil.
func (s *site) launchOne(schedule backup.Schedule, from *backup.Point) *cluster {
	s.t.Helper()
	c := s.newCluster(1, schedule)
	c.from = from
	c.start(c.members...)
	time.Sleep(2 * time.Second)
	return c
}

// version stores a version of the state, and returns the point just before it.
func (c *cluster) version(number int) (byIndex, byTime backup.Point) {
	c.t.Helper()
	time.Sleep(time.Second)
	byTime.Time = c.now()
	time.Sleep(time.Second)
	c.put("version", fmt.Sprintf("%06d", number))
	byIndex.Index = c.leader().status().AppliedIndex
	return byIndex, byTime
}

// archived waits until the log is archived.
func archived() { time.Sleep(time.Minute + 2*time.Second) }

func (s *site) stateAt(at backup.Point) (rows, error) {
	stream, err := backup.OpenAt(s.t.Context(), s.bucket.client(), kv.Service.Name(), at)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	return rowsOf(stream)
}

func (s *site) expectVersion(at backup.Point, number int) {
	s.t.Helper()
	want := rows{"version": fmt.Sprintf("%06d", number)}
	if got, err := s.stateAt(at); err != nil || !maps.Equal(got, want) {
		s.t.Errorf("the state at %#v is %v (%v), want %v", at, got, err, want)
	}
}

func (s *site) expectError(at backup.Point, parts ...string) {
	s.t.Helper()
	got, err := s.stateAt(at)
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			s.t.Errorf("the state at %#v is %v (%v), want an error with %q", at, got, err, part)
		}
	}
}

func (s *site) histories() []backup.History {
	s.t.Helper()
	all, err := backup.Histories(s.t.Context(), s.bucket.client(), kv.Service.Name())
	s.must("list the histories", err)
	return all
}

// replace sets the contents of a file, or removes the file for nil.
func (b *bucket) replace(name string, data []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if data == nil {
		delete(b.files, name)
	} else {
		b.files[name] = file{data: data}
	}
}

func TestOpenAt(t *testing.T) {
	inSite(t, func(s *site) {
		s.expectError(backup.Point{}, `there are no regular backups of the service "kv"`)
		c := s.launchOne(hourly, nil)
		c.version(1)
		second, secondTime := c.version(2)
		archived()
		third, _ := c.version(3)
		archived()
		quiet := backup.Point{Time: s.now()}
		archived()

		s.expectVersion(second, 1)
		s.expectVersion(secondTime, 1)
		s.expectVersion(backup.Point{Index: third.Index + 1}, 3)
		s.expectVersion(quiet, 3)
		s.expectVersion(backup.Point{}, 3)
		s.expectError(backup.Point{Index: third.Index + 3}, fmt.Sprintf("entries %d to %d are missing: to restore up to the gap, use --until %[1]d", third.Index+1, third.Index+2))
		s.expectError(backup.Point{Time: s.now().Add(time.Hour)}, fmt.Sprintf("the log ends with entry %d", third.Index))
		s.expectError(backup.Point{Index: 1}, "no backup from before 1")
		s.expectError(backup.Point{Time: s.now().AddDate(-1, 0, 0)}, "no backup from before")
		s.expectError(backup.Point{History: "x"}, `no backup of a cluster "x"`, c.id())

		var entries []backup.Entry
		for e, err := range backup.Entries(t.Context(), s.bucket.client(), "kv", secondTime) {
			s.must("read the entries", err)
			entries = append(entries, e)
		}
		set := []backup.Change{{Action: backup.ActionSet, Table: "kv", Key: []byte("version")}}
		if len(entries) != 2 || entries[0].Index != second.Index || entries[0].History != c.id() || !reflect.DeepEqual(entries[1].Changes, set) {
			t.Fatalf("the entries are %+v", entries)
		}
		s.expectVersion(backup.Point{Time: entries[1].Time}, 2)
	})
}

// What follows a lost segment cannot be restored until the next backup, and the windows show the gap.
func TestOpenAt_Gap(t *testing.T) {
	testkit.Long(t)
	inSite(t, func(s *site) {
		c := s.launchOne(backup.Schedule{Every: 4 * time.Minute}, nil)
		c.version(1)
		archived()
		lost, _ := c.version(2)
		archived()
		segments := s.bucket.names(".qlog")
		_, inGap := c.version(3)
		last, _ := c.version(4)
		time.Sleep(3 * time.Minute)
		s.bucket.replace(segments[len(segments)-1], nil)

		for _, at := range []backup.Point{inGap, last} {
			s.expectError(at, fmt.Sprintf("entries %d to %[1]d are missing: to restore up to the gap, use --until %[1]d", lost.Index))
		}
		s.expectVersion(lost, 1)
		s.expectVersion(backup.Point{}, 4)
		windows := s.histories()[0].Windows
		if len(windows) != 2 || windows[0].ToIndex != lost.Index || windows[1].FromIndex != last.Index+1 {
			t.Errorf("the windows are %+v", windows)
		}
	})
}

// The error for a damaged file names it and says what to do. Without a damaged backup, the one before it and the log
// give the same state.
func TestOpenAt_DamagedFiles(t *testing.T) {
	testkit.Long(t)
	inSite(t, func(s *site) {
		c := s.launchOne(backup.Schedule{Every: 2 * time.Minute}, nil)
		c.version(1)
		time.Sleep(2*time.Minute + 20*time.Second)
		last, _ := c.version(2)
		c.stop(c.members...)
		backups, segments := s.bucket.names(".qbk"), s.bucket.names(".qlog")
		if len(backups) != 2 {
			t.Fatalf("there are the backups %v", backups)
		}
		for _, tt := range []struct{ name, advice, other string }{
			{backups[1], "move it away", "--until"},
			{segments[len(segments)-1], fmt.Sprint("--until ", last.Index), "move it away"},
		} {
			whole := s.bucket.contents()[tt.name].data
			// Not just one byte less: in one of 256 backups, the first byte of the log would make it whole.
			for _, length := range []int{5, len(whole) / 2, len(whole) - 8} {
				s.bucket.replace(tt.name, whole[:length])
				_, err := s.stateAt(backup.Point{})
				if err == nil || !strings.Contains(err.Error(), tt.name) || !strings.Contains(err.Error(), tt.advice) || strings.Contains(err.Error(), tt.other) {
					t.Errorf("with %d of %d bytes of %s: %v", length, len(whole), tt.name, err)
				}
				if tt.name != backups[1] {
					s.expectVersion(last, 1) // the advice works
				}
			}
			s.bucket.replace(tt.name, whole)
		}
		s.bucket.replace(backups[1], nil)
		s.bucket.replace(s.bucket.names(".json")[0], []byte("{"))
		s.expectVersion(backup.Point{}, 2)
		if all, err := backup.Histories(t.Context(), s.bucket.client(), "kv"); len(all) != 1 || err == nil {
			t.Errorf("with a damaged record, the histories are %v (%v)", all, err)
		}
	})
}
