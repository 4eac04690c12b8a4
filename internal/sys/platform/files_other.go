//go:build !windows

package platform

import (
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// systemFS returns the file system of the machine.
func systemFS() vfs.FS { return unixFS{vfs.Default} }

// isHeld returns false: here an open file does not hinder other programs.
func isHeld(error) bool { return false }

// Rename renames a file, and replaces the target. It is durable once the directory is synced.
func Rename(source, target string) error { return os.Rename(source, target) }

// MakePrivate lets only its owner use a file, if its file system has modes.
func MakePrivate(file *os.File) { _ = file.Chmod(privateMode) }

// restrict is MakePrivate by name. A directory has its mode from the start.
func restrict(name string, isDir bool) {
	if !isDir {
		_ = os.Chmod(name, privateMode)
	}
}

// OpenLog opens a private file for appending. It can be renamed while it is open.
func OpenLog(name string) (*os.File, error) {
	return os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, privateMode)
}

const privateMode = 0o600
