package reread

import (
	"errors"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/windows"
)

// unbufferedBytes is a multiple of every sector size, as the length and the address of an unbuffered read must be. It is
// also more than Go allocates on a stack, where the address could change.
const unbufferedBytes = 128 << 10

// readUncached reads the beginning of a file from the disk.
func readUncached(fs vfs.FS, path string) (err error) {
	file, err := fs.Open(path)
	if err != nil {
		return err
	}
	inMemory := file.Fd() == vfs.InvalidFd
	if err := file.Close(); err != nil || inMemory {
		return err
	}
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return err
	}
	const shareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	handle, err := windows.CreateFile(name, windows.GENERIC_READ, shareAll, nil, windows.OPEN_EXISTING, windows.FILE_FLAG_NO_BUFFERING, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, windows.CloseHandle(handle)) }()
	buffer := make([]byte, 2*unbufferedBytes)
	skip := -uintptr(unsafe.Pointer(&buffer[0])) % unbufferedBytes
	_, err = windows.Read(handle, buffer[skip:][:unbufferedBytes])
	return err
}
