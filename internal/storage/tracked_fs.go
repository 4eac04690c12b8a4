package storage

import (
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/chanmutex"
)

// Parts of the names of Pebble's files.
const (
	manifestPrefix = "MANIFEST-"
	optionsPrefix  = "OPTIONS-"
	tableSuffix    = ".sst"
	// draftSuffix ends the name under which Pebble writes its options. Pebble removes such files when it opens.
	draftSuffix = ".dbtmp"
)

// manifestBytes is the size from which Pebble begins a new manifest, unless the list of tables alone is that large.
// It bounds the copy in memory.
const manifestBytes = 1 << 20

// trackedFS is the file system under Pebble that makes verification possible. It keeps a copy of the newest
// manifest and of the options, and it delays the removal of a file while a verification reads.
type trackedFS struct {
	vfs.FS
	// removing is held while a file is removed, and while a verification has a file open: Windows cannot remove
	// an open file.
	removing chanmutex.Mutex

	// mu guards the fields below and the copies. It is not held during I/O.
	mu sync.Mutex
	// manifest is the manifest that Pebble has created last. Pebble creates one at its first change of the
	// tables; until then, manifest is what Pebble has read and checked when it opened.
	manifest *fileCopy
	// draft is the newest file with draftSuffix, and options that file once it has its name.
	draft, options *fileCopy
}

// fileCopy is what a file is known to begin with. Bytes are only appended to content.
type fileCopy struct {
	path    string
	content []byte
}

func newTrackedFS(fs vfs.FS) *trackedFS {
	return &trackedFS{FS: fs, removing: chanmutex.New(), manifest: new(fileCopy), draft: new(fileCopy), options: new(fileCopy)}
}

// manifestFile returns the current content of the newest manifest.
func (t *trackedFS) manifestFile() fileCopy {
	t.mu.Lock()
	defer t.mu.Unlock()
	return *t.manifest
}

// optionsFile returns the content of the options.
func (t *trackedFS) optionsFile() fileCopy {
	t.mu.Lock()
	defer t.mu.Unlock()
	return *t.options
}

// Create implements vfs.FS.
func (t *trackedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := t.FS.Create(name, category)
	switch {
	case err != nil:
		return nil, err
	case strings.HasPrefix(t.PathBase(name), manifestPrefix):
		return t.track(&t.manifest, name, file), nil
	case strings.HasSuffix(name, draftSuffix):
		return t.track(&t.draft, name, file), nil
	}
	return file, nil
}

// Open implements vfs.FS.
func (t *trackedFS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	file, err := t.FS.Open(name, options...)
	if err != nil || !strings.HasPrefix(t.PathBase(name), manifestPrefix) || t.manifestFile().path != "" {
		return file, err
	}
	return t.track(&t.manifest, name, file), nil
}

// track replaces a copy by an empty one, which follows the file from now on.
func (t *trackedFS) track(field **fileCopy, name string, file vfs.File) vfs.File {
	t.mu.Lock()
	defer t.mu.Unlock()
	*field = &fileCopy{path: name}
	return trackedFile{File: file, mu: &t.mu, copy: *field}
}

// Rename implements vfs.FS.
func (t *trackedFS) Rename(source, target string) error {
	if err := t.FS.Rename(source, target); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if source == t.draft.path && strings.HasPrefix(t.PathBase(target), optionsPrefix) {
		t.options = &fileCopy{path: target, content: t.draft.content}
	}
	return nil
}

// Remove implements vfs.FS.
func (t *trackedFS) Remove(name string) error {
	t.removing.Lock()
	defer t.removing.Unlock()
	return t.FS.Remove(name)
}

// trackedFile is a file that is either read or written, from its beginning and in order.
type trackedFile struct {
	vfs.File
	mu   *sync.Mutex // guards copy
	copy *fileCopy
}

// Read implements vfs.File.
func (f trackedFile) Read(into []byte) (int, error) {
	n, err := f.File.Read(into)
	f.record(into[:n])
	return n, err
}

// Write implements vfs.File.
func (f trackedFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(slices.Clone(p)) // the file system may modify its argument
	f.record(p[:n])
	return n, err
}

func (f trackedFile) record(p []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.copy.content = append(f.copy.content, p...)
}
