package backup_test

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

func TestOpenAt_AvoidsSuspectBackups(t *testing.T) {
	inSite(t, func(s *site) {
		c := s.launchOne(backup.Schedule{Every: 2 * time.Second}, nil)
		c.version(1)
		time.Sleep(10 * time.Second)
		soundAt, sound := s.now(), s.bucket.names(".qbk")
		c.version(2)
		time.Sleep(10 * time.Second)
		c.version(3)
		time.Sleep(10 * time.Second)
		c.stop(c.members...)
		s.editRecords(func(history []byte) []byte {
			hold := fmt.Sprintf(`{"holds":{"n":{"sound_at":%q,"contents":%q}},`, soundAt.Format(time.RFC3339), s.now().Format(time.RFC3339))
			return append([]byte(hold), history[1:]...)
		})
		store, all := s.bucket.client(), s.bucket.names(".qbk")
		histories, err := backup.Histories(s.context(), store, kv.Service.Name())
		if err != nil || len(all) != len(sound)+2 || !slices.Equal(histories[0].Suspect, all[len(sound):]) {
			t.Fatalf("of the backups %v, the histories are %+v, %v", all, histories, err)
		}
		expect := func(what, base string, warns bool) {
			t.Helper()
			for _, at := range []backup.Point{{}, {Time: soundAt.Add(15 * time.Second)}} {
				s.expectVersion(at, 3)
				r, err := backup.OpenAt(s.context(), store, kv.Service.Name(), at)
				s.must("open", err)
				var log testkit.Buffer
				config := node.Config{Dir: "data", Log: slog.New(slog.NewTextHandler(&log, nil))}
				_, err = node.Restore(kv.Service, platform.With(config, platform.Platform{FS: vfs.NewMem(), SegmentBytes: segmentBytes}), r)
				s.must("restore", err)
				s.must("close", r.Close())
				if path.Base(r.Name()) != base || strings.Contains(log.String(), "is suspect") != warns {
					t.Errorf("%s, the restore to %q begins with %s, want %s; it logs:\n%s", what, at, r.Name(), base, &log)
				}
			}
		}
		expect("with the whole log", sound[len(sound)-1], false)

		// A member that joins while the others differ has no time at which it was sound.
		holds, withJoined := []byte(`{"holds":{`), []byte(`{"holds":{"joined":{"differed":true},`)
		s.editRecords(func(history []byte) []byte { return bytes.Replace(history, holds, withJoined, 1) })
		expect("without a sound backup", all[0], true)
		s.editRecords(func(history []byte) []byte { return bytes.Replace(history, withJoined, holds, 1) })

		segments := s.bucket.names(".qlog")
		needed := segments[len(segments)-2]
		s.must("damage a segment", store.Put(s.context(), needed, func(w io.Writer) error {
			_, err := io.WriteString(w, "noise")
			return err
		}))
		expect("with a damaged segment", all[len(sound)], true)
		s.must("delete it", store.Delete(s.context(), needed))
		expect("with a gap", all[len(sound)], true)
	})
}
