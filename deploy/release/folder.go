package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// folder is the contents of an archive.
type folder struct {
	name    string
	files   map[string][]byte // by their paths
	program string            // the one that is executable
	time    time.Time         // of all of them
}

func (f folder) paths() []string { return slices.Sorted(maps.Keys(f.files)) }

func (f folder) mode(path string) fs.FileMode {
	if path == f.program {
		return 0o755
	}
	return 0o644
}

func (f folder) writeTarGz(w io.Writer) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	for _, path := range f.paths() {
		header := &tar.Header{Name: f.name + "/" + path, Size: int64(len(f.files[path])), Mode: int64(f.mode(path)), ModTime: f.time}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(f.files[path]); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}

func (f folder) writeZip(w io.Writer) error {
	archive := zip.NewWriter(w)
	for _, path := range f.paths() {
		header := &zip.FileHeader{Name: f.name + "/" + path, Method: zip.Deflate, Modified: f.time}
		header.SetMode(f.mode(path))
		file, err := archive.CreateHeader(header)
		if err != nil {
			return err
		}
		if _, err := file.Write(f.files[path]); err != nil {
			return err
		}
	}
	return archive.Close()
}

// writeDir writes the files below a directory, with modes that do not depend on the umask.
func (f folder) writeDir(dir string) error {
	for path, content := range f.files {
		name := filepath.Join(dir, path)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, content, 0o600), os.Chmod(name, f.mode(path))); err != nil {
			return err
		}
	}
	return nil
}

// create writes a file.
func create(path string, write func(io.Writer) error) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}

// gzipped compresses as much as gzip can, which Debian asks of man pages.
func gzipped(content []byte) []byte {
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.BestCompression) // the level is valid
	_, _ = w.Write(content)                                 // a buffer does not fail
	_ = w.Close()
	return out.Bytes()
}
