//go:build unix

package platform

import (
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// mappedSlots is a SlotFile whose writes need no system call. Background work writes once for each row, and the call would take
// longer than the rest of that row's work.
type mappedSlots struct {
	file   vfs.File
	memory []byte
}

// mapSlots returns the file itself if its file system cannot map it.
func mapSlots(file vfs.File, size int) SlotFile {
	memory, err := unix.Mmap(int(file.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return file
	}
	return mappedSlots{file, memory}
}

// WriteAt implements io.WriterAt.
func (m mappedSlots) WriteAt(data []byte, offset int64) (n int, err error) {
	// The system sends a signal in place of an error, as for a file that was truncated, or a full disk that copies on write.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("write to a mapped file: %v", p)
		}
	}()
	return copy(m.memory[offset:], data), nil
}

// Close implements io.Closer.
func (m mappedSlots) Close() error { return errors.Join(unix.Munmap(m.memory), m.file.Close()) }
