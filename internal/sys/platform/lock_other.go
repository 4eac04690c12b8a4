//go:build !linux && !windows

package platform

import (
	"os"

	"golang.org/x/sys/unix"
)

// lockOpenFile uses flock. On macOS and the BSDs, that lock conflicts with a record lock.
func lockOpenFile(file *os.File) error { return unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB) }

func unlockOpenFile(file *os.File) error { return unix.Flock(int(file.Fd()), unix.LOCK_UN) }
