package storage_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage"
)

func TestNote_ReachesOnlyTheNextProcess(t *testing.T) {
	disk := vfs.NewMem()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	save := func(s *storage.Store) { must(s.SaveNote([]byte("note"))) }
	write := func(s *storage.Store) {
		view := s.View()
		defer view.Release()
		batch := view.Begin()
		batch.Set(storage.Data, []byte("key"), nil)
		batch.Accept()
		must(batch.Commit(storage.Meta{Index: 1, Revision: 1}))
	}
	for i, step := range []struct {
		use  func(*storage.Store)
		want string
	}{
		{save, ""},
		{func(*storage.Store) {}, "note"}, // as a release that knows no notes
		{save, ""},
		{func(s *storage.Store) { save(s); must(s.DeleteNote()) }, "note"},
		{save, ""},
		{write, ""}, // as a recovery, before the note is read
	} {
		s := mustOpen(t, disk)
		if step.use(s); string(s.Note()) != step.want {
			t.Errorf("process %d finds the note %q, want %q", i, s.Note(), step.want)
		}
		mustClose(t, s)
	}
}
