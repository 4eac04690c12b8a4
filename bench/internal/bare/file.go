package bare

import (
	"errors"
	"fmt"
	"os"

	"github.com/quorate/quorate/bench/internal/host"
)

// fileBytes is the size of a File. Appends wrap around after 32,768 small writes.
const fileBytes = 4 << 20

// File is a Log on disk. It is filled with zeros first, as Quorate's log is, so that a sync writes no metadata.
type File struct {
	file   *os.File
	offset int64
}

// Create creates a File, which must be closed.
func Create(path string) (*File, error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	_, err = file.Write(make([]byte, fileBytes))
	if err == nil {
		err = file.Sync()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("fill %s: %w", path, err), file.Close())
	}
	return &File{file: file}, nil
}

// Append implements Log.
func (f *File) Append(record []byte) error {
	if f.offset+int64(len(record)) > fileBytes {
		f.offset = 0
	}
	if _, err := f.file.WriteAt(record, f.offset); err != nil {
		return err
	}
	f.offset += int64(len(record))
	return host.SyncData(f.file)
}

// Close closes the file.
func (f *File) Close() error { return f.file.Close() }
