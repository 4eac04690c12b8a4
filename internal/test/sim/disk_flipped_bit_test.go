package sim_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// flippedBit is a bit of a file that the simulator has flipped.
type flippedBit struct {
	path string
	at   int64
	bit  int
	// context is the damaged bytes around the bit, from an offset on. A file that has other bytes there was written again.
	context []byte
	from    int64
}

func (f *flippedBit) String() string { return fmt.Sprintf("a flipped bit in %s at %d", f.path, f.at) }

// contextBytes is how far flippedBit.context reaches in each direction: to the checksum of a small file, but not to the
// other copy of the vote. In a log segment, it reaches no further than the next record.
const contextBytes = 2 << 10

// damageFile flips a bit of a file, and returns a description by which the damage can be found again.
func damageFile(disk vfs.FS, path string, at int64, bit int) (*flippedBit, error) {
	if err := flipBit(disk, path, at, bit); err != nil {
		return nil, err
	}
	data, err := readAll(disk, path)
	if err != nil {
		return nil, err
	}
	reach := int64(contextBytes)
	if strings.HasSuffix(path, ".wal") {
		reach = recordBytes
	}
	from := max(0, at-reach)
	return &flippedBit{path, at, bit, bytes.Clone(data[from:min(at+reach, int64(len(data)))]), from}, nil
}

// isIn reports whether a disk has the damage.
func (f *flippedBit) isIn(disk vfs.FS) bool {
	file, err := disk.Open(f.path)
	if err != nil {
		return false
	}
	defer file.Close()
	stored := make([]byte, len(f.context))
	n, _ := file.ReadAt(stored, f.from) // a shorter file is another file
	return bytes.Equal(stored[:n], f.context)
}

// undo flips the bit back if a disk has the damage.
func (f *flippedBit) undo(disk vfs.FS) error {
	if !f.isIn(disk) {
		return nil
	}
	return flipBit(disk, f.path, f.at, f.bit)
}

func flipBit(fs vfs.FS, path string, at int64, bit int) error {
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
