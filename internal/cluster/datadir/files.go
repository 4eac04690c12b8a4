package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/chanmutex"
	"github.com/quorate/quorate/internal/base/logtime"
)

// Write replaces a file, durably and atomically.
func (d *Dir) Write(name string, data []byte) error {
	file := d.knownFile(name, nil)
	file.lock.Lock()
	defer file.lock.Unlock()
	file.data = nil
	err := d.replace(name, data)
	if err == nil {
		file.data = data
	}
	return err
}

// replace is Write for a caller that holds the lock of the file.
func (d *Dir) replace(name string, data []byte) error {
	file, err := d.fs.Create(d.join(name+".new"), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = file.Write(bytes.Clone(data)) // a vfs.File may modify its argument
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	if err := d.fs.Rename(d.join(name+".new"), d.join(name)); err != nil {
		return err
	}
	return d.sync(d.path)
}

// syncParents makes the path of a new directory durable: if a power failure removed the whole directory,
// the node would forget its votes and entries. Any parent may be as new as the directory, made here or
// by the program that started the node. A parent that this user may not open existed before.
func (d *Dir) syncParents() error {
	for path := d.path; ; {
		up := d.fs.PathDir(path)
		if up == path {
			return nil
		}
		if err := d.sync(up); errors.Is(err, os.ErrPermission) {
			return nil
		} else if err != nil {
			return fmt.Errorf("make data directory: sync %s: %w", up, err)
		}
		path = up
	}
}

func (d *Dir) sync(path string) error {
	dir, err := d.fs.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// LoadTimeNote reads the note of log time; zero if there is none that can be read. Without it, keys
// with a TTL live longer after a restart of all nodes.
func (d *Dir) LoadTimeNote() logtime.Note {
	data, err := d.Read(timeFile, identityBytesMax)
	note, damaged := logtime.ReadNote(data)
	if err != nil || damaged != nil {
		return logtime.Note{}
	}
	return note
}

// saveTimeNote replaces the note of log time.
func (d *Dir) saveTimeNote(note logtime.Note) error { return d.Write(timeFile, note.Append(nil)) }

// Read returns a file up to a size. Until the file is written, VerifyFiles compares it with the first result.
func (d *Dir) Read(name string, bytesMax int64) ([]byte, error) {
	file, err := d.fs.Open(d.join(name))
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(file, bytesMax))
	if err == nil && int64(len(data)) < bytesMax {
		d.knownFile(name, data)
	}
	return data, errors.Join(err, file.Close())
}

// knownFile is a file of the directory, as this process has last written it, or else has first read it.
type knownFile struct {
	// lock is held while the file is written or reread, and guards data, which is nil while its content is not known.
	lock chanmutex.Mutex
	data []byte
}

// knownFile returns the record of a file. A new record has the given data.
func (d *Dir) knownFile(name string, data []byte) *knownFile {
	file, _ := d.known.LoadOrStore(name, &knownFile{lock: chanmutex.New(), data: data})
	return file.(*knownFile)
}
