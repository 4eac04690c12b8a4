package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// directoryStore is a directory with backups.
type directoryStore string

func (d directoryStore) put(ctx context.Context, name string, write func(io.Writer) error) error {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	// A node that was killed has left a part of such a file.
	names, err := d.list(ctx)
	for _, other := range names {
		if strings.Contains(other, filepath.Ext(name)+partSuffix) {
			err = errors.Join(err, d.remove(ctx, other))
		}
	}
	return errors.Join(err, replaceFile(filepath.Join(string(d), name), write))
}

func (d directoryStore) get(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(filepath.Join(string(d), name))
}

func (d directoryStore) list(context.Context) (names []string, err error) {
	entries, err := os.ReadDir(string(d))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names, err
}

func (d directoryStore) remove(_ context.Context, name string) error {
	return removeFile(filepath.Join(string(d), name))
}
