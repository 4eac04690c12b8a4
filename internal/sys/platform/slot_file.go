package platform

import (
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// SlotFile is a small file that is changed in place and never synced, so its content outlasts the process, but not the machine.
// One goroutine at a time may use it.
type SlotFile interface {
	io.WriterAt
	io.Closer
}

// OpenSlotFile opens a file on the disk of the platform, and creates it if it is missing. It replaces the first bytes of the file by
// what renew makes of them, which must have that size too. Later writes must stay within them.
func (p Platform) OpenSlotFile(path string, size int, renew func(stored []byte) []byte) (SlotFile, error) {
	file, err := p.FS.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	stored, _ := io.ReadAll(io.NewSectionReader(file, 0, int64(size)))
	if _, err := file.WriteAt(renew(stored), 0); err != nil || file.Fd() == vfs.InvalidFd {
		return file, nil // each write may still succeed
	}
	return mapSlots(file, size), nil
}
