package wal_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/wal"
)

// TestLog_Missing removes, renames or replaces files while the log is open.
func TestLog_Missing(t *testing.T) {
	newest := func(t *testing.T, fs vfs.FS) string {
		t.Helper()
		names, err := fs.List("log")
		if err != nil {
			t.Fatal(err)
		}
		last := ""
		for _, name := range names {
			if strings.HasSuffix(name, ".wal") {
				last = max(last, name)
			}
		}
		return "log/" + last
	}
	for name, tt := range map[string]struct {
		harm func(t *testing.T, fs vfs.FS) error
		want string
	}{
		"nothing":          {func(*testing.T, vfs.FS) error { return nil }, ""},
		"a removed vote":   {func(_ *testing.T, fs vfs.FS) error { return fs.Remove("log/vote") }, "log/vote"},
		"a removed log":    {func(_ *testing.T, fs vfs.FS) error { return fs.RemoveAll("log") }, "log/vote"},
		"a removed file":   {func(t *testing.T, fs vfs.FS) error { return fs.Remove(newest(t, fs)) }, ".wal"},
		"a replaced file":  {func(t *testing.T, fs vfs.FS) error { return fs.Rename("log/vote", newest(t, fs)) }, "log/vote"},
		"an older copy":    {func(t *testing.T, fs vfs.FS) error { return replaceByCopy(fs) }, ".wal"},
		"a renamed folder": {func(_ *testing.T, fs vfs.FS) error { return fs.Rename("log", "elsewhere") }, "log/vote"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs := vfs.NewMem()
				log, err := wal.Open(wal.Options{FS: fs, Dir: "log", Group: 1, SegmentBytes: 4 << 10})
				if err != nil {
					t.Fatal(err)
				}
				defer log.Close()
				for i := uint64(1); i <= 50; i++ {
					if got := log.Missing(); got != "" {
						t.Fatalf("with %d entries %s is missing", i-1, got)
					}
					if err := log.Append([]wal.Entry{{Index: i, Term: 1, Data: make([]byte, 500)}}); err != nil {
						t.Fatal(err)
					}
					if i%7 == 0 {
						if err := log.TruncateFront(i - 2); err != nil {
							t.Fatal(err)
						}
					}
				}
				synctest.Wait() // background work is done
				if err := tt.harm(t, fs); err != nil {
					t.Fatal(err)
				}
				if err := log.Append([]wal.Entry{{Index: 51, Term: 1}}); err != nil {
					t.Fatal(err)
				}
				if got := log.Missing(); !strings.HasSuffix(got, tt.want) || (got == "") != (tt.want == "") {
					t.Errorf("Missing = %q, want %q", got, tt.want)
				}
			})
		})
	}
}

// A wrong byte in a header that Missing reads is damage, which the owner of the log repairs.
func TestLog_Missing_TakesAWrongByteForDamage(t *testing.T) {
	for name, fromEntry := range map[string]bool{"segment header": false, "header of the newest entry": true} {
		t.Run(name, func(t *testing.T) {
			fs, data := vfs.NewMem(), []byte("the newest entry")
			log, err := wal.Open(wal.Options{FS: fs, Dir: "log", Group: 1, SegmentBytes: 4 << 10})
			if err != nil {
				t.Fatal(err)
			}
			defer log.Close()
			if err := log.Append([]wal.Entry{{Index: 1, Term: 1, Data: data}}); err != nil {
				t.Fatal(err)
			}
			file, err := fs.OpenReadWrite("log/0000000000000001.wal", vfs.WriteCategoryUnspecified)
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			stored, at := make([]byte, 1<<10), 20
			if _, err := file.ReadAt(stored, 0); err != nil {
				t.Fatal(err)
			}
			if fromEntry {
				at = bytes.Index(stored, data) - 20
			}
			if _, err := file.WriteAt([]byte{^stored[at]}, int64(at)); err != nil {
				t.Fatal(err)
			}
			if got, damage := log.Missing(), log.Damage(); got != "" || !errors.Is(damage, wal.ErrCorrupt) {
				t.Errorf("Missing = %q and Damage = %v, want only damage", got, damage)
			}
		})
	}
}

// replaceByCopy moves the log away and puts a copy in its place.
func replaceByCopy(fs vfs.FS) error {
	if err := fs.Rename("log", "moved"); err != nil {
		return err
	}
	_, err := vfs.Clone(fs, fs, "moved", "log")
	return err
}
