package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// DamageKind is what has happened to a file.
type DamageKind string

// The kinds of damage.
const (
	Flipped    DamageKind = "a flipped bit"
	Unreadable DamageKind = "an unreadable sector"
	Missing    DamageKind = "a missing file"
)

// Damage is what the simulator has done to one file.
type Damage struct {
	Kind DamageKind
	Path string
	// At is the byte that was chosen.
	At int64
	// sound and damaged are the bytes from an offset on, before and after. A file that has other bytes there was written again.
	sound, damaged []byte
	from           int64
}

// String names the file and the position.
func (d *Damage) String() string { return fmt.Sprintf("%s in %s at %d", d.Kind, d.Path, d.At) }

// contextBytes is how far the bytes of a flipped bit reach in each direction: to the checksum of a small file, but not to the
// other copy of the vote. In a log segment, they reach no further than the next record.
const contextBytes = 2 << 10

const sectorBytes = 512

// unreadableWord fills an unreadable sector. So the damage moves with a renamed or copied file, and ends when the sector is
// written again, as on a real disk.
const unreadableWord = "\xde\xadSECTOR"

// DamageFile damages a file at a byte, and returns a description by which the damage can be found again. bit counts only
// for Flipped.
func DamageFile(disk vfs.FS, kind DamageKind, file string, at int64, bit int) (*Damage, error) {
	data, err := ReadAll(disk, file)
	if err != nil {
		return nil, err
	}
	d, size := &Damage{Kind: kind, Path: file, At: at}, int64(len(data))
	switch kind {
	case Missing:
		d.sound = data
		return d, errors.Join(disk.Remove(file), syncFolder(disk, file))
	case Unreadable:
		d.from = at / sectorBytes * sectorBytes
		d.sound = data[d.from:min(d.from+sectorBytes, size)]
		d.damaged = []byte(strings.Repeat(unreadableWord, sectorBytes)[:len(d.sound)])
		return d, writeAt(disk, file, d.damaged, d.from)
	}
	reach := int64(contextBytes)
	if strings.HasSuffix(file, ".wal") {
		reach = recordBytes
	}
	d.from = max(0, at-reach)
	d.sound = data[d.from:min(at+reach, size)]
	d.damaged = bytes.Clone(d.sound)
	d.damaged[at-d.from] ^= 1 << bit
	return d, FlipBit(disk, file, at, bit)
}

// IsIn reports whether a disk has the damage.
func (d *Damage) IsIn(disk vfs.FS) bool {
	file, err := disk.Open(d.Path)
	if err != nil {
		_, err := disk.Stat(path.Dir(d.Path))
		return d.Kind == Missing && err == nil
	}
	defer file.Close()
	stored := make([]byte, len(d.damaged))
	n, _ := file.ReadAt(stored, d.from) // a shorter file is another file
	// The log may have appended to a part of a sector.
	return d.Kind != Missing && bytes.Equal(stored[:n], d.damaged) || d.Kind == Unreadable && isUnreadable(stored[:n])
}

// Undo puts the sound bytes back if a disk has the damage.
func (d *Damage) Undo(disk vfs.FS) error {
	if !d.IsIn(disk) {
		return nil
	}
	if d.Kind != Unreadable {
		return errors.Join(writeAt(disk, d.Path, d.sound, d.from), syncFolder(disk, d.Path))
	}
	data, err := ReadAll(disk, d.Path)
	if err != nil {
		return err
	}
	sector := data[d.from:][:len(d.sound)]
	for at := 0; at < len(sector); at += len(unreadableWord) {
		if word := sector[at:min(at+len(unreadableWord), len(sector))]; strings.HasPrefix(unreadableWord, string(word)) {
			copy(word, d.sound[at:])
		}
	}
	return writeAt(disk, d.Path, sector, d.from)
}

// FlipBit flips one bit of a file, and syncs the file.
func FlipBit(disk vfs.FS, file string, at int64, bit int) error {
	data, err := ReadAll(disk, file)
	if err != nil {
		return err
	}
	return writeAt(disk, file, []byte{data[at] ^ 1<<bit}, at)
}

// writeAt writes to a file, which it creates if necessary, and syncs it.
func writeAt(disk vfs.FS, name string, data []byte, at int64) error {
	file, err := disk.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(bytes.Clone(data), at) // a vfs.File may modify its argument
	return errors.Join(err, file.Sync(), file.Close())
}

func syncFolder(disk vfs.FS, file string) error {
	folder, err := disk.OpenDir(path.Dir(file))
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}

func isUnreadable(read []byte) bool { return bytes.Contains(read, []byte(unreadableWord)) }

// sectorFile is an open file whose reads fail in an unreadable sector.
type sectorFile struct {
	vfs.File
	name string
}

// Read implements vfs.File.
func (f sectorFile) Read(b []byte) (int, error) {
	n, err := f.File.Read(b)
	return f.check(b[:n], err)
}

// ReadAt implements vfs.File.
func (f sectorFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(b, offset)
	return f.check(b[:n], err)
}

// check returns the result of a read that has delivered some bytes.
func (f sectorFile) check(read []byte, err error) (int, error) {
	if !isUnreadable(read) {
		return len(read), err
	}
	clear(read)
	return 0, &fs.PathError{Op: "read", Path: f.name, Err: syscall.EIO}
}
