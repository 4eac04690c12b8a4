package platform

import (
	"os"

	"golang.org/x/sys/unix"
)

// lockOpenFile takes an open file description lock. On Linux, flock would not conflict with a record lock: see fcntl(2).
func lockOpenFile(file *os.File) error { return setLock(file, unix.F_WRLCK) }

func unlockOpenFile(file *os.File) error { return setLock(file, unix.F_UNLCK) }

func setLock(file *os.File, kind int16) error {
	wholeFile := unix.Flock_t{Type: kind}
	err := unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &wholeFile)
	if err == unix.EINVAL { // Linux before 3.15, and some emulations of Linux, have only record locks
		err = unix.FcntlFlock(file.Fd(), unix.F_SETLK, &wholeFile)
	}
	if err == unix.EACCES { // POSIX allows either error for a conflict
		return unix.EAGAIN
	}
	return err
}
