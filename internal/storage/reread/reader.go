package reread

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Reader reads the beginning of a file in paced chunks, and keeps one chunk in memory. It is not safe for
// concurrent use.
type Reader struct {
	FS   vfs.FS
	Path string
	// Bytes is the size of the part that may be read. The file must have at least that size.
	Bytes int64
	Pace  Pace
	// Hold keeps the file from being removed or renamed until release is called. The reader never holds the file
	// while Pace runs. An error of Hold is returned as it is.
	Hold func() (release func(), err error)

	// chunk holds the bytes from start on.
	chunk    []byte
	start    int64
	fileSize int64
	err      error
}

// Err returns the error that has ended reading: an error of Pace, Hold or the disk, or one that wraps ErrUnreadable.
// A file that is missing from its directory or ends early counts as unreadable.
func (r *Reader) Err() error { return r.err }

// FileSize returns the size of the whole file at the last read.
func (r *Reader) FileSize() int64 { return r.fileSize }

// ReadAt implements io.ReaderAt.
func (r *Reader) ReadAt(into []byte, offset int64) (n int, err error) {
	for n < len(into) && r.err == nil {
		at := offset + int64(n)
		switch {
		case at < 0 || at >= r.Bytes:
			return n, io.EOF
		case at < r.start || at >= r.start+int64(len(r.chunk)):
			r.err = r.load(at - at%chunkBytes)
		default:
			n += copy(into[n:], r.chunk[at-r.start:])
		}
	}
	return n, r.err
}

// load reads the chunk that begins at start.
func (r *Reader) load(start int64) error {
	if r.chunk == nil {
		r.chunk = make([]byte, min(chunkBytes, r.Bytes))
	}
	r.chunk, r.start = r.chunk[:min(chunkBytes, r.Bytes-start)], start
	if r.Pace != nil {
		if err := r.Pace(len(r.chunk)); err != nil {
			return err
		}
	}
	release, err := r.Hold()
	if err != nil {
		return err
	}
	defer release()
	r.fileSize, err = read(r.FS, r.Path, r.chunk, start)
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, fs.ErrNotExist) && r.hasDirectory() {
		err = fmt.Errorf("%w: %v", ErrUnreadable, err)
	}
	if err != nil {
		return fmt.Errorf("read %d bytes of %s at offset %d: %w", len(r.chunk), r.Path, start, err)
	}
	return nil
}

func (r *Reader) hasDirectory() bool {
	_, err := r.FS.Stat(r.FS.PathDir(r.Path))
	return err == nil
}
