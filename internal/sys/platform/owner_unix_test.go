//go:build unix

package platform_test

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/testkit"
)

// The owner of a data directory must not get other files of root through links.
func TestFS_GivesAwayOnlyFilesOfTheDirectory(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	if err := os.Chown(dir, 65532, 65532); err != nil {
		testkit.SkipMissing(t, "it needs root: %v", err)
	}
	in, out := func(name string) string { return filepath.Join(dir, name) }, func(name string) string { return filepath.Join(outside, name) }
	err := errors.Join(os.WriteFile(out("soft"), nil, 0o600), os.WriteFile(out("hard"), nil, 0o600),
		os.Symlink(out("soft"), in("soft")), os.Link(out("hard"), in("hard")), os.Symlink(outside, in("folder")))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]uint32{"own": 65532, "soft": 0, "hard": 0, "folder/new": 0} {
		file, err := platform.Platform{}.WithDefaults().FS.OpenReadWrite(in(name), vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(in(name))
		if err := errors.Join(err, file.Close()); err != nil {
			t.Fatal(err)
		}
		if got := info.Sys().(*syscall.Stat_t).Uid; got != want {
			t.Errorf("%s belongs to %d, want %d", name, got, want)
		}
	}
}

func TestFS_IgnoresAStrangersFileInASharedDirectory(t *testing.T) {
	shared := t.TempDir()
	planted, dir := filepath.Join(shared, "LOCK"), filepath.Join(shared, "data")
	if err := errors.Join(os.Chmod(shared, 0o777|os.ModeSticky), os.WriteFile(planted, nil, 0o600), os.Chown(planted, 65532, 65532)); err != nil {
		testkit.SkipMissing(t, "it needs root: %v", err)
	}
	if err := errors.Join(platform.Platform{}.WithDefaults().FS.MkdirAll(dir, 0o700), platform.OtherOwner(dir)); err != nil {
		t.Error(err)
	}
}
