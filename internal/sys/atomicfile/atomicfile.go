// Package atomicfile writes files outside the data directory so that they are complete or absent.
package atomicfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/quorate/quorate/internal/sys/platform"
)

// PartSuffix is added to the name of a file that is not complete yet, and then a random number.
const PartSuffix = ".part-"

// Write writes a file beside the one that it replaces once it is complete and on disk. Only the
// user can read it.
func Write(name string, write func(io.Writer) error) error {
	file, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+PartSuffix+"*")
	if err != nil {
		return err
	}
	platform.MakePrivate(file)
	err = write(file)
	if err == nil {
		err = file.Sync()
	}
	err = errors.Join(err, file.Close())
	if err == nil {
		err = platform.Rename(file.Name(), name)
	}
	if err != nil {
		return errors.Join(err, Remove(file.Name()))
	}
	if dir, err := os.Open(filepath.Dir(name)); err == nil {
		defer dir.Close()
		_ = dir.Sync() // some systems cannot sync a directory
	}
	return nil
}

// Remove removes a file. It waits while another program has the file open.
func Remove(name string) error {
	return platform.Patiently(func() error { return os.Remove(name) })
}
