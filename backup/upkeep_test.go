package backup_test

import (
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/node"
)

var withLeases = quorate.Define(kv.Service.Name(), kv.Service, lease.Service)

// launchWithSession starts a cluster with a session that is renewed every second, and waits for its backup.
func (s *site) launchWithSession(schedule backup.Schedule) (*cluster, *lease.Session) {
	c := s.newCluster(1, schedule)
	c.service = withLeases
	c.start(c.members...)
	session, err := lease.Keep(s.context(), c.leader().node, 3*time.Second)
	s.must("open a session", err)
	s.t.Cleanup(func() { _ = session.Close(s.context()) })
	time.Sleep(3 * schedule.Every)
	return c, session
}

func TestScheduler_UpkeepIsNotData(t *testing.T) {
	inSite(t, func(s *site) {
		c, session := s.launchWithSession(backup.Schedule{Every: 10 * time.Second})
		backups, quiet := len(s.bucket.names(".qbk")), backup.Point{Time: s.now()}
		time.Sleep(time.Minute)
		s.expectBackups("after renewals", backups)
		if last := c.backups().Last; s.now().Sub(last) > 10*time.Second {
			s.t.Errorf("the backup was up to date at %v, and now is %v", last, s.now())
		}
		for e, err := range backup.Entries(s.context(), s.bucket.client(), kv.Service.Name(), quiet) {
			s.t.Fatalf("the log lists %+v, %v", e, err)
		}
		stream, err := backup.OpenAt(s.context(), s.bucket.client(), kv.Service.Name(), backup.Point{Time: quiet.Time.Add(30 * time.Second)})
		s.must("open a moment between renewals", err)
		defer stream.Close()
		var rows strings.Builder
		s.must("restore it", node.ExportRows(withLeases, platform.With(node.Config{Dir: "data"}, platform.Platform{FS: vfs.NewMem(), SegmentBytes: segmentBytes}), stream, &rows))
		if !strings.Contains(rows.String(), "lease.sessions") {
			s.t.Errorf("the restored state lacks the session:\n%s", &rows)
		}

		for i, change := range []func() error{
			func() error { c.put("key", "value"); return nil },
			func() error { _, err := session.Lock(s.context(), "job"); return err },
			func() error { return session.Close(s.context()) },
		} {
			s.must("change data", change())
			time.Sleep(time.Minute)
			s.expectBackups("after a change", backups+i+1)
		}
		listed := 0
		for e, err := range backup.Entries(s.context(), s.bucket.client(), kv.Service.Name(), quiet) {
			s.must("list the log", err)
			if listed++; listed == 1 && (len(e.Changes) != 1 || e.Changes[0].Table != "kv") {
				s.t.Errorf("the put is listed as %+v", e.Changes)
			}
		}
		if listed != 3 {
			s.t.Errorf("the log lists %d entries, want 3", listed)
		}
	})
}

func TestScheduler_UpkeepDoesNotPileUp(t *testing.T) {
	testkit.Long(t)
	inSite(t, func(s *site) {
		s.launchWithSession(backup.Schedule{Every: time.Second, Keep: time.Second})
		time.Sleep(25 * time.Minute)
		if segments := len(s.bucket.names(".qlog")); segments > 200 {
			s.t.Errorf("%d segments are left, after 1,500 were written", segments)
		}
	})
}
