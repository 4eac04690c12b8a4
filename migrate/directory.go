package migrate

import (
	"errors"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The files of a data directory, which have the same names in both releases.
const (
	lockFile      = "LOCK"
	identityFile  = "node.json"
	snapshotFile  = "snapshot"
	logDir        = "wal"
	statePrefix   = "state-"
	firstStateDir = statePrefix + "1"
)

// smallFileBytesMax bounds node.json and the file snapshot.
const smallFileBytesMax = 64 << 10

// directory is a directory on a disk.
type directory struct {
	fs   vfs.FS
	path string
}

func (d directory) join(name string) string { return d.fs.PathJoin(d.path, name) }

func (d directory) sub(name string) directory { return directory{d.fs, d.join(name)} }

func (d directory) create() error { return d.fs.MkdirAll(d.path, 0o700) }

// has returns false only if a file is known not to exist, so that a failing disk makes no step look complete.
func (d directory) has(name string) bool {
	_, err := d.fs.Stat(d.join(name))
	return !errors.Is(err, os.ErrNotExist)
}

func (d directory) removeAll(name string) error { return d.fs.RemoveAll(d.join(name)) }

// read returns the content of a small file.
func (d directory) read(name string) ([]byte, error) {
	file, err := d.fs.Open(d.join(name))
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(file, smallFileBytesMax))
	return data, errors.Join(err, file.Close())
}

// write creates a file and syncs its content.
func (d directory) write(name string, data []byte) error {
	file, err := d.fs.Create(d.join(name), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	return errors.Join(err, file.Sync(), file.Close())
}

func (d directory) sync() error {
	dir, err := d.fs.OpenDir(d.path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
