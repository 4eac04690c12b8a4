// Package resync makes durable what an earlier process has written, whatever became of its sync.
//
// After a failed sync, Linux keeps the pages in its cache and marks them as clean. The next process reads
// them, and its own sync succeeds without writing them. So the bytes have to be written again. They are
// written in place and unchanged: each sector that was durable holds the same bytes at any moment, and a
// crash meanwhile loses nothing.
package resync

import (
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// stepBytes is the size of one write.
const stepBytes = 1 << 20

// Range writes the bytes of a file from start up to end again, and syncs them. The file may end earlier.
func Range(file vfs.File, start, end int64) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	end = min(end, info.Size())
	buffer := make([]byte, min(stepBytes, max(0, end-start)))
	for offset := start; offset < end; offset += stepBytes {
		piece := buffer[:min(stepBytes, end-offset)]
		n, err := file.ReadAt(piece, offset)
		if n < len(piece) {
			return errors.Join(err, io.ErrUnexpectedEOF)
		}
		if _, err := file.WriteAt(piece, offset); err != nil {
			return err
		}
	}
	return file.SyncData()
}
