package reread

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// readUncached reads the first byte of a file from the disk. F_NOCACHE would still use a page that is cached, so the page
// is evicted through a mapping.
func readUncached(fs vfs.FS, path string) (err error) {
	file, err := fs.Open(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if file.Fd() == vfs.InvalidFd { // it is in memory
		return nil
	}
	page, err := unix.Mmap(int(file.Fd()), 0, 1, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	// With MS_SYNC, a concurrent write to the page is stored and not discarded.
	if err := errors.Join(unix.Msync(page, unix.MS_SYNC|unix.MS_INVALIDATE), unix.Munmap(page)); err != nil {
		return err
	}
	_, err = file.ReadAt(make([]byte, 1), 0)
	return err
}
