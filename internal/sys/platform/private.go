package platform

import (
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// privateFS makes files and directories that only their owner can read, also in a directory that others can open. On Unix,
// root does not stay the owner: see giveToOwner. On Windows, the accounts that the directory names keep their rights: see restrictedACL.
type privateFS struct{ vfs.FS }

// Create implements vfs.FS.
func (p privateFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := p.FS.Create(name, category)
	hide(name, err)
	return file, err
}

// OpenReadWrite implements vfs.FS.
func (p privateFS) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	file, err := p.FS.OpenReadWrite(name, category, opts...)
	hide(name, err)
	return file, err
}

// Lock implements vfs.FS.
func (p privateFS) Lock(name string) (io.Closer, error) {
	lock, err := p.FS.Lock(name)
	hide(name, err)
	return lock, err
}

// MkdirAll implements vfs.FS.
func (p privateFS) MkdirAll(dir string, perm os.FileMode) error {
	var missing []string
	for path := filepath.Clean(dir); path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Stat(path); err == nil {
			break
		}
		missing = append(missing, path)
	}
	if err := p.FS.MkdirAll(dir, perm&0o700); err != nil || len(missing) == 0 {
		return err
	}
	restrict(dir, true)
	for _, path := range slices.Backward(missing) {
		giveToOwner(path, true)
	}
	return nil
}

// GetDiskUsage implements vfs.FS. A file system that reports the size 0, such as ramfs, does not know its size.
func (p privateFS) GetDiskUsage(dir string) (vfs.DiskUsage, error) {
	usage, err := p.FS.GetDiskUsage(dir)
	if err == nil && usage.TotalBytes == 0 {
		err = vfs.ErrUnsupported
	}
	return usage, err
}

// Unwrap implements vfs.FS.
func (p privateFS) Unwrap() vfs.FS { return p.FS }

// hide makes a file private that was made without an error.
func hide(name string, err error) {
	if err == nil {
		restrict(name, false)
		giveToOwner(name, false)
	}
}
