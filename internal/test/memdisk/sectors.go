package memdisk

import (
	"io"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// BadSector is a disk on which one range of bytes may be unreadable. It stays so until a write covers it, or until its file
// is replaced or renamed.
type BadSector struct {
	vfs.FS
	bad atomic.Pointer[byteRange]
}

type byteRange struct {
	path       string
	start, end int64
}

// Spoil makes the sector with a byte unreadable, in place of any other.
func (d *BadSector) Spoil(path string, offset int64) {
	start := offset - offset%sectorBytes
	d.bad.Store(&byteRange{path, start, start + sectorBytes})
}

// Heal makes all bytes readable.
func (d *BadSector) Heal() { d.bad.Store(nil) }

// Open implements vfs.FS.
func (d *BadSector) Open(path string, options ...vfs.OpenOption) (vfs.File, error) {
	file, err := d.FS.Open(path, options...)
	if err != nil {
		return nil, err
	}
	return &badSectorFile{File: file, disk: d, path: path}, nil
}

// OpenReadWrite implements vfs.FS.
func (d *BadSector) OpenReadWrite(path string, category vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	file, err := d.FS.OpenReadWrite(path, category, options...)
	if err != nil {
		return nil, err
	}
	return &badSectorFile{File: file, disk: d, path: path}, nil
}

// Rename implements vfs.FS.
func (d *BadSector) Rename(source, target string) error {
	if bad := d.bad.Load(); bad != nil && (bad.path == target || bad.path == source || d.PathDir(bad.path) == source) {
		d.Heal()
	}
	return d.FS.Rename(source, target)
}

type badSectorFile struct {
	vfs.File
	disk *BadSector
	path string
	// position is the offset of the next Read.
	position int64
}

// Read implements vfs.File.
func (f *badSectorFile) Read(into []byte) (int, error) {
	n, err := f.ReadAt(into, f.position)
	f.position += int64(n)
	if n > 0 && err == io.EOF {
		err = nil
	}
	return n, err
}

// ReadAt implements vfs.File.
func (f *badSectorFile) ReadAt(into []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(into, offset)
	if bad := f.disk.bad.Load(); bad != nil && bad.path == f.path && n > 0 && offset < bad.end && offset+int64(n) > bad.start {
		n = int(max(bad.start-offset, 0))
		clear(into[n:])
		return n, syscall.EIO
	}
	return n, err
}

// WriteAt implements vfs.File.
func (f *badSectorFile) WriteAt(p []byte, offset int64) (int, error) {
	if bad := f.disk.bad.Load(); bad != nil && bad.path == f.path && offset <= bad.start && offset+int64(len(p)) >= bad.end {
		f.disk.Heal()
	}
	return f.File.WriteAt(p, offset)
}
