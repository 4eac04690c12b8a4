//go:build !windows

package platform

import (
	"errors"
	"io"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble takes a POSIX record lock. That lock belongs to the process: it ends when the
// process closes any descriptor of the file, and it does not keep the same process out. A library shares its process with
// other code, so unixFS takes a lock that belongs to the open file. It also conflicts with a record lock.

// unixFS has locks that last until they are closed.
type unixFS struct{ vfs.FS }

// Lock implements vfs.FS. It does not change an existing file.
func (unixFS) Lock(name string) (io.Closer, error) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, privateMode)
	if err != nil {
		return nil, err
	}
	if err := lockOpenFile(file); err != nil {
		return nil, errors.Join(&os.PathError{Op: "lock", Path: name, Err: err}, file.Close())
	}
	return fileLock{file}, nil
}

// Unwrap implements vfs.FS.
func (u unixFS) Unwrap() vfs.FS { return u.FS }

type fileLock struct{ file *os.File }

// Close unlocks first, because a child process that has not reached its exec yet shares the open file.
func (l fileLock) Close() error { return errors.Join(unlockOpenFile(l.file), l.file.Close()) }

// IsLocked reports whether an error of the method Lock of a file system means that the lock has another holder.
func IsLocked(err error) bool { return errors.Is(err, syscall.EAGAIN) }
