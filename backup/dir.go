package backup

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/quorate/quorate/internal/atomicfile"
)

// Dir returns the Store in a directory, which is created when the first file is stored.
func Dir(path string) Store { return directory(path) }

type directory string

// Put implements Store.
func (d directory) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	// A node that was killed has left a part of such a file.
	names, err := list(ctx, d)
	for _, other := range names {
		if strings.Contains(other, filepath.Ext(name)+atomicfile.PartSuffix) {
			err = errors.Join(err, d.Delete(ctx, other))
		}
	}
	return errors.Join(err, atomicfile.Write(filepath.Join(string(d), name), write))
}

// Get implements Store.
func (d directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(filepath.Join(string(d), name))
}

// List implements Store.
func (d directory) List(_ context.Context, prefix string) (objects []Object, err error) {
	entries, err := os.ReadDir(string(d))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && strings.HasPrefix(entry.Name(), prefix) {
			objects = append(objects, Object{entry.Name(), info.Size()})
		}
	}
	return objects, err
}

// Delete implements Store.
func (d directory) Delete(_ context.Context, name string) error {
	err := atomicfile.Remove(filepath.Join(string(d), name))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// String implements Store.
func (d directory) String() string { return string(d) }
