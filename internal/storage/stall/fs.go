package stall

import (
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Watch returns a file system whose reads the Watchdog knows of. A command that hangs in the read of a row, or a leader in
// the read of an entry, reaches neither an append nor a merge.
//
// Writes are left out: the group watches those that calls wait for, and a flush or a compaction may take long.
func (s *Watchdog) Watch(fs vfs.FS) vfs.FS { return watchedFS{fs, &s.IO} }

type watchedFS struct {
	vfs.FS
	waits *Operations
}

// Unwrap implements vfs.FS.
func (f watchedFS) Unwrap() vfs.FS { return f.FS }

// Open implements vfs.FS.
func (f watchedFS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	defer f.waits.Begin().End()
	return f.watch(f.FS.Open(name, options...))
}

// OpenReadWrite implements vfs.FS.
func (f watchedFS) OpenReadWrite(name string, category vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	return f.watch(f.FS.OpenReadWrite(name, category, options...))
}

// Create implements vfs.FS.
func (f watchedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return f.watch(f.FS.Create(name, category))
}

// Stat implements vfs.FS.
func (f watchedFS) Stat(name string) (vfs.FileInfo, error) {
	defer f.waits.Begin().End()
	return f.FS.Stat(name)
}

func (f watchedFS) watch(file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return watchedFile{file, f.waits}, nil
}

type watchedFile struct {
	vfs.File
	waits *Operations
}

// Read implements vfs.File.
func (f watchedFile) Read(into []byte) (int, error) {
	defer f.waits.Begin().End()
	return f.File.Read(into)
}

// ReadAt implements vfs.File.
func (f watchedFile) ReadAt(into []byte, offset int64) (int, error) {
	defer f.waits.Begin().End()
	return f.File.ReadAt(into, offset)
}

// Prefetch implements vfs.File.
func (f watchedFile) Prefetch(offset, length int64) error {
	defer f.waits.Begin().End()
	return f.File.Prefetch(offset, length)
}

// Stat implements vfs.File.
func (f watchedFile) Stat() (vfs.FileInfo, error) {
	defer f.waits.Begin().End()
	return f.File.Stat()
}
