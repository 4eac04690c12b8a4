package reread

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// ErrUnreadable is wrapped by the error for a file that is missing, ends early or fails repeated reads, while the
// disk works.
var ErrUnreadable = errors.New("the file is unreadable")

// Reader reads the beginning of a file in paced chunks, and keeps one chunk in memory. It is not safe for
// concurrent use.
type Reader struct {
	FS   vfs.FS
	Path string
	// Bytes is the size of the part that may be read. The file must have at least that size.
	Bytes int64
	// Witness is the path of another file on the same disk, which is not empty. Unless the witness is readable, a
	// failure is attributed to the disk and not to the file.
	Witness string
	Pace    Pace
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
	return r.readChunk()
}

// attempts is how many reads of a chunk must fail, each followed by a successful read of the witness.
const attempts = 2

// readChunk fills the chunk, or returns an error that distinguishes a damaged file from a failing disk.
func (r *Reader) readChunk() (err error) {
	for range attempts {
		if r.fileSize, err = read(r.FS, r.Path, r.chunk, r.start); err == nil {
			return nil
		}
		// Other failures to open a file, such as a lack of descriptors, say nothing about its content.
		suspect := isReadError(err) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, fs.ErrNotExist)
		if !suspect || !r.diskWorks() {
			return fmt.Errorf("read %s at offset %d: %w", r.Path, r.start, err)
		}
	}
	return fmt.Errorf("%w: %d bytes at offset %d: %v", ErrUnreadable, len(r.chunk), r.start, err)
}

func (r *Reader) diskWorks() bool {
	_, err := read(r.FS, r.Witness, make([]byte, 1), 0)
	return err == nil
}
