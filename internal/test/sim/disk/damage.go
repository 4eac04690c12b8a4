package disk

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// FlippedBit is a bit of a file that the simulator has flipped.
type FlippedBit struct {
	Path string
	at   int64
	bit  int
	// context is the damaged bytes around the bit, from an offset on. A file that has other bytes there was written again.
	context []byte
	from    int64
}

// String names the file and the position.
func (f *FlippedBit) String() string { return fmt.Sprintf("a flipped bit in %s at %d", f.Path, f.at) }

// contextBytes is how far FlippedBit.context reaches in each direction: to the checksum of a small file, but not to the
// other copy of the vote. In a log segment, it reaches no further than the next record.
const contextBytes = 2 << 10

// DamageFile flips a bit of a file, and returns a description by which the damage can be found again.
func DamageFile(disk vfs.FS, path string, at int64, bit int) (*FlippedBit, error) {
	if err := FlipBit(disk, path, at, bit); err != nil {
		return nil, err
	}
	data, err := ReadAll(disk, path)
	if err != nil {
		return nil, err
	}
	reach := int64(contextBytes)
	if strings.HasSuffix(path, ".wal") {
		reach = recordBytes
	}
	from := max(0, at-reach)
	return &FlippedBit{path, at, bit, bytes.Clone(data[from:min(at+reach, int64(len(data)))]), from}, nil
}

// IsIn reports whether a disk has the damage.
func (f *FlippedBit) IsIn(disk vfs.FS) bool {
	file, err := disk.Open(f.Path)
	if err != nil {
		return false
	}
	defer file.Close()
	stored := make([]byte, len(f.context))
	n, _ := file.ReadAt(stored, f.from) // a shorter file is another file
	return bytes.Equal(stored[:n], f.context)
}

// Undo flips the bit back if a disk has the damage.
func (f *FlippedBit) Undo(disk vfs.FS) error {
	if !f.IsIn(disk) {
		return nil
	}
	return FlipBit(disk, f.Path, f.at, f.bit)
}

// FlipBit flips one bit of a file, and syncs the file.
func FlipBit(fs vfs.FS, path string, at int64, bit int) error {
	file, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	b := make([]byte, 1)
	_, err = file.ReadAt(b, at)
	b[0] ^= 1 << bit
	if err == nil {
		_, err = file.WriteAt(b, at)
	}
	return errors.Join(err, file.Sync(), file.Close())
}
