// Package reread reads the files of a running node again, so that their owner can verify them. It also decides whether
// a failed read, of a verification or any other, is damage to one file or a failure of the disk (fs.go).
//
// The page cache would hide what the disk holds, so on Linux the cached pages of a range are dropped before it is
// read. On other systems, and for a file without a descriptor, a read may be served from memory.
//
// A verification has a file open only during one read. The package does not interpret the bytes.
package reread

import (
	"bytes"
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// chunkBytes is the maximum size of one read. A disk of 100 MB/s needs less than 3 ms for it.
const chunkBytes = 256 << 10

// Pace is called before each read, with its size, and may sleep. An error ends the verification and is returned as
// it is. A nil Pace never waits.
type Pace func(bytes int) error

// Matches reports whether a small file holds exactly want. The error for a missing file is fs.ErrNotExist.
func Matches(fs vfs.FS, path string, want []byte) (bool, error) {
	same, size, err := compare(fs, path, 0, want)
	return same && size == int64(len(want)), err
}

// MatchesAt is like Matches for the bytes from offset on. It ignores the rest of the file.
func MatchesAt(fs vfs.FS, path string, offset int64, want []byte) (bool, error) {
	same, _, err := compare(fs, path, offset, want)
	return same, err
}

// compare reports whether a file holds want at offset, and returns the size of the file. A sector that the disk
// cannot read counts as a difference, because writing it again repairs it.
func compare(fs vfs.FS, path string, offset int64, want []byte) (same bool, size int64, err error) {
	buffer := make([]byte, min(len(want), chunkBytes))
	for {
		piece := buffer[:min(len(want), len(buffer))]
		size, err = read(fs, path, piece, offset)
		switch {
		case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, ErrUnreadable):
			return false, size, nil
		case err != nil || !bytes.HasPrefix(want, piece):
			return false, size, err
		case len(piece) == len(want):
			return true, size, nil
		}
		want, offset = want[len(piece):], offset+int64(len(piece))
	}
}

// read opens a file, fills into from the disk, closes the file and returns its size. The error for a file that ends
// early is io.ErrUnexpectedEOF.
func read(fs vfs.FS, path string, into []byte, offset int64) (size int64, err error) {
	// Without the option, the kernel would read ahead, and the next call would drop those pages again.
	file, err := fs.Open(path, vfs.RandomReadsOption)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	info, err := file.Stat()
	if err != nil {
		return 0, err
	}
	dropCached(file, offset, int64(len(into)))
	switch n, err := file.ReadAt(into, offset); {
	case n == len(into):
		return info.Size(), nil
	case err == nil || errors.Is(err, io.EOF):
		return info.Size(), io.ErrUnexpectedEOF
	default:
		return info.Size(), err
	}
}
