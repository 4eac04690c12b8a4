package reread

import (
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// folioBytesMax is the largest unit of the page cache on systems with pages of 4 KiB.
const folioBytesMax = 2 << 20

// dropCached asks the kernel to drop the clean pages of a range. The kernel keeps a folio that is only partly in the
// range, so the range is extended. It is not extended to earlier pages, which a sequential reader has just loaded.
func dropCached(file vfs.File, offset, length int64) {
	fd := file.Fd()
	if fd == vfs.InvalidFd {
		return
	}
	start := offset - offset%int64(os.Getpagesize())
	end := (offset + length + folioBytesMax - 1) / folioBytesMax * folioBytesMax
	_ = unix.Fadvise(int(fd), start, end-start, unix.FADV_DONTNEED) // without it, the cached bytes are verified
}
