//go:build !windows

package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// CreateShared creates a new file that is private unless its directory is shared: by a default ACL, or with a group.
func CreateShared(name string) (*os.File, error) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, initialMode(filepath.Dir(name), 0o640))
	if err == nil {
		shareWithGroup(file, 0o640)
	}
	return file, err
}

// MkdirShared is CreateShared for a directory. It also creates the parents, and leaves an existing directory unchanged.
func MkdirShared(dir string) error {
	dir = filepath.Clean(dir)
	parent := filepath.Dir(dir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || parent == dir {
		return err
	}
	if err := MkdirShared(parent); err != nil {
		return err
	}
	err := os.Mkdir(dir, initialMode(parent, 0o770))
	if errors.Is(err, fs.ErrExist) {
		return nil // another node was first
	}
	if err != nil {
		return err
	}
	created, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	shareWithGroup(created, 0o770|fs.ModeSetgid)
	return created.Close()
}

// initialMode returns the mode with which to create a file in a directory. Under a default ACL, the group's bits only limit
// what that ACL grants.
func initialMode(dir string, shared fs.FileMode) fs.FileMode {
	if hasDefaultACL(dir) {
		return shared
	}
	return shared & 0o700
}

// shareWithGroup gives a new file a mode and the group of its directory, whatever the umask, if that directory is shared
// with its group. A directory with the mode 0775 or 0777 is not: it may just have been created under a lax umask.
func shareWithGroup(file *os.File, mode fs.FileMode) {
	dir := filepath.Dir(file.Name())
	info, err := os.Stat(dir)
	if err != nil || hasDefaultACL(dir) {
		return
	}
	shared := info.Mode()&0o070 == 0o070 && (info.Mode()&fs.ModeSetgid != 0 || info.Mode()&0o007 == 0)
	if shared && file.Chown(-1, int(info.Sys().(*syscall.Stat_t).Gid)) == nil {
		_ = file.Chmod(mode) // some file systems have no modes
	}
}
