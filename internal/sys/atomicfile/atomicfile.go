// Package atomicfile writes files outside the data directory so that they are complete or absent.
package atomicfile

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"

	"github.com/quorate/quorate/internal/sys/platform"
)

// PartSuffix is added to the name of a file that is not complete yet, and then a random number.
const PartSuffix = ".part-"

// Write writes a file beside the one that it replaces once it is complete and on disk. Only the
// user can read it. It replaces only a regular file, which a symbolic link may name: the data would never reach a pipe or a device.
func Write(name string, write func(io.Writer) error) error {
	name, err := resolve(name)
	if err != nil {
		return err
	}
	file, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+PartSuffix+"*")
	if err != nil {
		return err
	}
	platform.MakePrivate(file)
	return complete(file, name, write)
}

// resolve returns the regular file that a name stands for, or the name if nothing has it.
func resolve(name string) (string, error) {
	if info, err := os.Lstat(name); err != nil || info.Mode().IsRegular() {
		return name, nil
	}
	// Stat goes first, so that the system can refuse another user's link in a shared directory.
	if target, err := os.Stat(name); err == nil && target.Mode().IsRegular() && !isOutput(target) {
		return filepath.EvalSymlinks(name)
	}
	return "", fmt.Errorf("%q is not a regular file: name a file, or write - and redirect the output", name)
}

// isOutput reports whether a file is an output of this process, as behind the link /dev/stdout. It may be a log.
func isOutput(file os.FileInfo) bool {
	for _, output := range []*os.File{os.Stdout, os.Stderr} {
		if info, err := output.Stat(); err == nil && os.SameFile(info, file) {
			return true
		}
	}
	return false
}

// WriteShared is Write for a file that the accounts which share its directory can read too: see platform.CreateShared.
func WriteShared(name string, write func(io.Writer) error) error {
	file, err := platform.CreateShared(name + PartSuffix + strconv.FormatUint(rand.Uint64(), 10))
	if err != nil {
		return err
	}
	return complete(file, name, write)
}

// complete fills a new file, and gives it its final name.
func complete(file *os.File, name string, write func(io.Writer) error) error {
	err := write(file)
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
