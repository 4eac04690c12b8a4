package platform_test

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/quorate/quorate/internal/sys/platform"
)

func TestLock_HoldsAfterReadsAndUnderAnyPath(t *testing.T) {
	fs, dir := platform.Platform{}.WithDefaults().FS, t.TempDir()
	t.Chdir(dir)
	name := filepath.Join(dir, "LOCK")
	names := []string{name, "LOCK", filepath.Join("..", filepath.Base(dir), "LOCK")}
	if runtime.GOOS != "windows" { // where a link needs a privilege
		if err := os.Symlink(dir, "link"); err != nil {
			t.Fatal(err)
		}
		names = append(names, "link/LOCK")
	}
	lock, err := fs.Lock(name)
	if err != nil {
		t.Fatal(err)
	}
	for _, other := range names {
		_, _ = os.ReadFile(other) // Windows refuses it
		if _, err := fs.Lock(other); !platform.IsLocked(err) {
			t.Errorf("a second lock on %s: got %v, want a conflict", other, err)
		}
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	if lock, err = fs.Lock("LOCK"); err != nil {
		t.Fatalf("after Close: %v", err)
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestLock_OtherFailuresAreNoConflict(t *testing.T) {
	_, err := platform.Platform{}.WithDefaults().FS.Lock(filepath.Join(t.TempDir(), "missing", "LOCK"))
	if err == nil || platform.IsLocked(err) {
		t.Errorf("got %v, want an error that is no conflict", err)
	}
}
