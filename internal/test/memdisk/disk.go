// Package memdisk is a disk in memory for tests. It records every operation, and can show the disk
// as a power failure after any of them would leave it.
//
// A Disk is a vfs.FS, and a test uses it as one. After then returns the disk after a power failure:
// synced bytes are there, and a Loss decides which others are, by files or by sectors. A name is
// there if its directory was synced.
//
// A sync of a file can be made to fail as on Linux: what it should have written stays readable, but no later sync
// writes it unless it is written again.
//
// Whatever After leaves out, a real disk could have lost. It does not mix two writes to one sector
// that were synced together, and a rename happens as a whole or not at all. Changes of a directory
// are lost in any order, as POSIX allows; most file systems lose only the last ones.
package memdisk

import (
	"errors"
	"io"
	"os"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// kind is the kind of an operation.
type kind uint8

const (
	opWrite      kind = iota // data to file at offset
	opSync                   // the bytes of file
	opFailedSync             // the bytes of file count as synced, and are not
	opLink                   // file gets the name path
	opRename                 // path becomes target
	opRemove                 // path
	opMkdir                  // the directory path
	opSyncDir                // the names in the directory path
)

// operation is a change of the disk or a sync.
type operation struct {
	kind         kind
	file         int
	path, target string
	offset       int64
	data         []byte
}

// Disk is a disk that records its operations. Its methods may be called from any goroutine.
type Disk struct {
	// FS is the disk without a power failure.
	vfs.FS

	// mu guards the fields below. It is held during each operation, so that they are recorded in
	// order.
	mu         sync.Mutex
	operations []operation
	// files maps paths to the numbers of files.
	files map[string]int
	// count is the number of files that were ever created.
	count int
	// untilFailure is the number of syncs of files up to the one that fails; 0 if none will.
	untilFailure int
}

// ErrSync is the error of the sync that FailSync has chosen.
var ErrSync = errors.New("the sync has failed")

// FailSync makes the n-th sync of a file from now on fail, or none if n is 0.
func (d *Disk) FailSync(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.untilFailure = n
}

var _ vfs.FS = (*Disk)(nil)

// New returns an empty disk.
func New() *Disk { return &Disk{FS: vfs.NewMem(), files: make(map[string]int)} }

// Len returns the number of operations so far.
func (d *Disk) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.operations)
}

// do runs an operation, and records it if it succeeds.
func (d *Disk) do(run func() error, o operation) error {
	if err := run(); err != nil {
		return err
	}
	d.operations = append(d.operations, o)
	return nil
}

// addFile gives the file at path a number. The caller holds mu.
func (d *Disk) addFile(path string) int {
	d.count++
	d.files[path] = d.count
	d.operations = append(d.operations, operation{kind: opLink, file: d.count, path: path})
	return d.count
}

// Create implements vfs.FS.
func (d *Disk) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f, err := d.FS.Create(path, category)
	if err != nil {
		return nil, err
	}
	return &file{File: f, disk: d, number: d.addFile(path)}, nil
}

// OpenReadWrite implements vfs.FS.
func (d *Disk) OpenReadWrite(path string, category vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f, err := d.FS.OpenReadWrite(path, category)
	if err != nil {
		return nil, err
	}
	number, ok := d.files[path]
	if !ok {
		number = d.addFile(path)
	}
	return &file{File: f, disk: d, number: number}, nil
}

// OpenDir implements vfs.FS.
func (d *Disk) OpenDir(path string) (vfs.File, error) {
	f, err := d.FS.OpenDir(path)
	if err != nil {
		return nil, err
	}
	return &directory{File: f, disk: d, path: path}, nil
}

// ReuseForWrite implements vfs.FS.
func (d *Disk) ReuseForWrite(source, target string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := d.Rename(source, target); err != nil {
		return nil, err
	}
	return d.OpenReadWrite(target, category)
}

// Rename implements vfs.FS.
func (d *Disk) Rename(source, target string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	number := d.files[source]
	o := operation{kind: opRename, file: number, path: source, target: target}
	if err := d.do(func() error { return d.FS.Rename(source, target) }, o); err != nil {
		return err
	}
	delete(d.files, source)
	d.files[target] = number
	return nil
}

// Link implements vfs.FS.
func (d *Disk) Link(source, target string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	number := d.files[source]
	if err := d.do(func() error { return d.FS.Link(source, target) }, operation{kind: opLink, file: number, path: target}); err != nil {
		return err
	}
	d.files[target] = number
	return nil
}

// Remove implements vfs.FS.
func (d *Disk) Remove(path string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.do(func() error { return d.FS.Remove(path) }, operation{kind: opRemove, path: path}); err != nil {
		return err
	}
	delete(d.files, path)
	return nil
}

// RemoveAll implements vfs.FS. It is not supported, because no test needs it.
func (d *Disk) RemoveAll(string) error { return errors.ErrUnsupported }

// MkdirAll implements vfs.FS.
func (d *Disk) MkdirAll(path string, mode os.FileMode) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var missing []string
	for at := path; ; at = d.PathDir(at) {
		if _, err := d.Stat(at); err == nil || d.PathDir(at) == at {
			break
		}
		missing = append(missing, at)
	}
	if err := d.FS.MkdirAll(path, mode); err != nil {
		return err
	}
	for _, at := range slices.Backward(missing) {
		d.operations = append(d.operations, operation{kind: opMkdir, path: at})
	}
	return nil
}

// Lock implements vfs.FS.
func (d *Disk) Lock(path string) (io.Closer, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	lock, err := d.FS.Lock(path)
	if err == nil {
		d.addFile(path)
	}
	return lock, err
}

// file is an open file of a Disk.
type file struct {
	vfs.File
	disk   *Disk
	number int
	// position is the offset of the next Write.
	position int64
}

// Write implements vfs.File.
func (f *file) Write(p []byte) (int, error) {
	d := f.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	o := operation{kind: opWrite, file: f.number, offset: f.position, data: slices.Clone(p)}
	err := d.do(func() error { _, err := f.File.Write(p); return err }, o)
	if err != nil {
		return 0, err
	}
	f.position += int64(len(p))
	return len(p), nil
}

// WriteAt implements vfs.File.
func (f *file) WriteAt(p []byte, offset int64) (int, error) {
	d := f.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	o := operation{kind: opWrite, file: f.number, offset: offset, data: slices.Clone(p)}
	if err := d.do(func() error { _, err := f.File.WriteAt(p, offset); return err }, o); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Sync implements vfs.File.
func (f *file) Sync() error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if f.disk.untilFailure > 0 {
		f.disk.untilFailure--
		if f.disk.untilFailure == 0 {
			f.disk.operations = append(f.disk.operations, operation{kind: opFailedSync, file: f.number})
			return ErrSync
		}
	}
	return f.disk.do(f.File.Sync, operation{kind: opSync, file: f.number})
}

// SyncData implements vfs.File.
func (f *file) SyncData() error { return f.Sync() }

// SyncTo implements vfs.File. It may do nothing, and does.
func (f *file) SyncTo(int64) (bool, error) { return false, nil }

// directory is an open directory of a Disk.
type directory struct {
	vfs.File
	disk *Disk
	path string
}

// Sync implements vfs.File.
func (f *directory) Sync() error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	return f.disk.do(f.File.Sync, operation{kind: opSyncDir, path: f.path})
}
