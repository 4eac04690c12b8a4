//go:build unix

package share

import (
	"math"
	"syscall"
)

// descriptors returns the limit of open files. Package os has raised it as far as the process may.
func descriptors() int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil || uint64(files.Cur) > math.MaxInt32 {
		return math.MaxInt32
	}
	return int(files.Cur)
}
