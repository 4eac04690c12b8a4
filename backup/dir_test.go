package backup_test

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/backup"
)

func TestDir(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "backups")
	store := backup.Dir(path)
	expect := func(what, prefix string, want ...backup.Object) {
		t.Helper()
		if got, err := store.List(t.Context(), prefix); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: there are %v (%v), want %v", what, got, err, want)
		}
	}
	put := func(name string, result error) error {
		return store.Put(t.Context(), name, func(w io.Writer) error {
			_, err := io.WriteString(w, "abc")
			return errors.Join(err, result)
		})
	}
	expect("before the directory exists", "")
	if err := errors.Join(put("kv-a.qbk", nil), put("other", nil), store.Delete(t.Context(), "absent")); err != nil {
		t.Fatal(err)
	}
	if err := put("kv-b.qbk", io.ErrClosedPipe); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("a failed write returns %v", err)
	}
	expect("after a failed write", "kv-", backup.Object{Name: "kv-a.qbk", Size: 3})
	if _, err := store.Get(t.Context(), "kv-b.qbk"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the file of a failed write: %v", err)
	}

	// A killed node has left a part, another node is writing one, and a person has a download.
	for name, age := range map[string]time.Duration{"kv-c.qbk.part-1": time.Hour, "kv-d.qbk.part-2": -time.Hour, "kv-e.zip.part-3": time.Hour} {
		name = filepath.Join(path, name)
		if err := errors.Join(os.WriteFile(name, nil, 0o600), os.Chtimes(name, time.Time{}, time.Now().Add(-age))); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(put("other", nil), store.Delete(t.Context(), "kv-a.qbk")); err != nil {
		t.Fatal(err)
	}
	expect("after the next write", "kv-", backup.Object{Name: "kv-d.qbk.part-2"}, backup.Object{Name: "kv-e.zip.part-3"})
}
