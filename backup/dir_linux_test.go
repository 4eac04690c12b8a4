package backup_test

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/quorate/quorate/backup"
)

func TestDir_Sharing(t *testing.T) {
	// u::rwx,u:60001:rwx,g::---,m::rwx,o::r-x, as Linux stores it. The group's bits of a mode then show the mask.
	const acl = "\x02\x00\x00\x00" + "\x01\x00\x07\x00\xff\xff\xff\xff" + "\x02\x00\x07\x00\x61\xea\x00\x00" +
		"\x04\x00\x00\x00\xff\xff\xff\xff" + "\x10\x00\x07\x00\xff\xff\xff\xff" + "\x20\x00\x05\x00\xff\xff\xff\xff"
	for name, tt := range map[string]struct {
		parent, dir, file fs.FileMode
		acl               string
	}{
		"usual":           {0o755, 0o700, 0o600, ""},
		"lax umask":       {0o775, 0o700, 0o600, ""},
		"temporary":       {0o777 | fs.ModeSticky, 0o700, 0o600, ""},
		"read-only group": {0o750 | fs.ModeSetgid, 0o700, 0o600, ""},
		"setgid":          {0o775 | fs.ModeSetgid, 0o770, 0o640, ""},
		"group alone":     {0o770, 0o770, 0o640, ""},
		"default ACL":     {0o700, 0o770, 0o640, acl},
	} {
		t.Run(name, func(t *testing.T) {
			parent, group := t.TempDir(), 60000
			if os.Chown(parent, -1, group) != nil {
				group = os.Getegid()
			}
			if tt.acl != "" && syscall.Setxattr(parent, "system.posix_acl_default", []byte(tt.acl), 0) != nil {
				t.Skip("the file system has no ACLs")
			}
			put := func(dir string) error {
				return backup.Dir(filepath.Join(parent, dir)).Put(t.Context(), "file", func(io.Writer) error { return nil })
			}
			if err := errors.Join(os.Chmod(parent, tt.parent), put("."), put("a/b")); err != nil {
				t.Fatal(err)
			}
			for path, want := range map[string]fs.FileMode{"file": tt.file, "a": tt.dir, "a/b": tt.dir, "a/b/file": tt.file} {
				var stat syscall.Stat_t
				err := syscall.Stat(filepath.Join(parent, path), &stat)
				if err != nil || fs.FileMode(stat.Mode).Perm() != want || want&0o070 != 0 && tt.acl == "" && int(stat.Gid) != group {
					t.Errorf("%s has the mode %o and the group %d (%v), want %o", path, stat.Mode, stat.Gid, err, want)
				}
			}
		})
	}
}
