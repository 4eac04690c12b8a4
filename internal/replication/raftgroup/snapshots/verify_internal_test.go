package snapshots

import (
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestSnapshotStore_VerifyNote(t *testing.T) {
	disk := vfs.NewMem()
	mustSucceed(t, disk.MkdirAll("data", 0o755))
	s, err := Open(Options{FS: disk, Dir: "data", Group: 1, Log: slog.New(slog.DiscardHandler), Failed: func(err error) { t.Error(err) }})
	mustSucceed(t, err)
	defer func() { mustSucceed(t, s.State().Close()) }()
	mustRewrite := func(what string, want bool) {
		t.Helper()
		if rewritten, err := s.VerifyNote(); rewritten != want || err != nil {
			t.Fatalf("%s: VerifyNote = %v, %v", what, rewritten, err)
		}
	}
	mustRewrite("no file", false)
	for _, index := range []uint64{0, 7} {
		mustSucceed(t, s.save(&snapshotMeta{index: index, generation: 1}))
		mustRewrite("a sound file", false)
		for _, offset := range []int{0, metaHead - 10, metaHead + 4} { // the last one extends the file
			file, err := disk.OpenReadWrite("data/"+metaFile, vfs.WriteCategoryUnspecified)
			mustSucceed(t, err)
			_, err = file.WriteAt([]byte{0xff}, int64(offset))
			mustSucceed(t, err, file.Close())
			mustRewrite("a damaged file", true)
			if m, err := s.dir.readMeta(); err != nil || m.index != index {
				t.Fatalf("after the repair of offset %d the file holds %+v: %v", offset, m, err)
			}
		}
	}
	mustSucceed(t, disk.Remove("data/"+metaFile))
	mustRewrite("a missing file", true)
	mustRewrite("a sound file", false)
	mustSucceed(t, disk.RemoveAll("data"))
	mustRewrite("a missing directory", false)
}
