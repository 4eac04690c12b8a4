package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/reread"
)

// Pebble searches a damaged block for a flipped bit before it reports the damage, and hashes the block once for each of
// up to 327,680 bits. For a value of 1 MiB that takes half a minute, at each read. So large blocks are checked before
// Pebble sees them.

// uncheckedBytesMax is the size up to which a block is left to Pebble, whose search then takes some tens of milliseconds.
const uncheckedBytesMax = 8 << 10

// Open implements vfs.FS.
func (g guardedFS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	file, err := g.FS.Open(name, options...)
	if err != nil || !strings.HasSuffix(name, tableSuffix) {
		return file, err
	}
	return checkedTable{file}, nil
}

// checkedTable is a table that Pebble reads. Each read is of one block with its trailer, or of the small footer.
type checkedTable struct{ vfs.File }

// ReadAt implements vfs.File. Pebble gets an unreadable block as it gets a wrong checksum.
func (t checkedTable) ReadAt(into []byte, offset int64) (int, error) {
	n, err := t.File.ReadAt(into, offset)
	if n == len(into) && n > uncheckedBytesMax {
		if err := checkBlock(into, offset); err != nil {
			return 0, fmt.Errorf("%w: %w", pebble.ErrCorruption, err)
		}
	}
	if errors.Is(err, reread.ErrUnreadable) {
		return 0, fmt.Errorf("%w: %w", pebble.ErrCorruption, err)
	}
	return n, err
}

// checkBlock checks the checksum of a block, which is given with its trailer.
func checkBlock(content []byte, offset int64) error {
	var sums block.Checksummer
	sums.Init(block.ChecksumTypeCRC32c)
	size := len(content) - block.TrailerLen
	if sums.Checksum(content[:size], content[size]) != binary.LittleEndian.Uint32(content[size+1:]) {
		return fmt.Errorf("the checksum of the block of %d bytes at offset %d does not match", size, offset)
	}
	return nil
}
