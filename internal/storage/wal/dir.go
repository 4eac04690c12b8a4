package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	segmentSuffix = ".wal"
	// spareSuffix is the suffix of files that can become a segment. Their content is meaningless. See also markerName.
	spareSuffix = ".spare"
)

// parseName returns the sequence number in a file name with the suffix.
func parseName(name, suffix string) (uint64, bool) {
	digits, ok := strings.CutSuffix(name, suffix)
	if !ok || len(digits) != 16 {
		return 0, false
	}
	sequence, err := strconv.ParseUint(digits, 16, 64)
	return sequence, err == nil && fmt.Sprintf("%016x", sequence) == digits
}

// directory is the directory of a log.
type directory struct {
	fs  vfs.FS
	dir string
}

// path returns the path of the file with a sequence number and suffix.
func (d directory) path(sequence uint64, suffix string) string {
	return d.fs.PathJoin(d.dir, fmt.Sprintf("%016x%s", sequence, suffix))
}

// create creates the directory and its missing parents, and syncs each before it creates the next
// one. So only the lowest existing one may have a name that is not durable, after a process was
// killed.
func (d directory) create() error {
	lowest, missing, err := d.missing()
	if err != nil {
		return err
	}
	// The user did not create a parent that he may not open.
	if err := d.parent(lowest).sync(); err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	for _, dir := range slices.Backward(missing) {
		if err := d.fs.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("create log directory: %w", err)
		}
		if err := d.parent(dir).sync(); err != nil {
			return err
		}
	}
	return nil
}

// parent returns the directory that contains dir.
func (d directory) parent(dir string) directory { return directory{d.fs, d.fs.PathDir(dir)} }

// missing returns the lowest existing parent of d, and the missing directories below it, from d
// upwards.
func (d directory) missing() (lowest string, missing []string, err error) {
	for lowest = d.dir; ; lowest = d.fs.PathDir(lowest) {
		_, err := d.fs.Stat(lowest)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", nil, fmt.Errorf("find log directory: %w", err)
		}
		if err == nil || d.fs.PathDir(lowest) == lowest {
			return lowest, missing, nil
		}
		missing = append(missing, lowest)
	}
}

// sync makes the names in the directory durable. On Windows it does nothing: a rename is durable
// when it returns (package platform), and NTFS keeps the order of such changes in its journal.
func (d directory) sync() error {
	f, err := d.fs.OpenDir(d.dir)
	if err != nil {
		return fmt.Errorf("sync directory %s: %w", d.dir, err)
	}
	err = f.Sync()
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return fmt.Errorf("sync directory %s: %w", d.dir, err)
	}
	return nil
}

// rename renames a closed file and makes that durable.
func (d directory) rename(source, target string) error {
	if err := d.fs.Rename(source, target); err != nil {
		return fmt.Errorf("rename %s: %w", source, err)
	}
	return d.sync()
}

// remove removes a closed file and makes that durable: the older of two segments must not come back
// alone.
func (d directory) remove(path string) error {
	if err := d.fs.Remove(path); err != nil {
		return fmt.Errorf("remove %s: %w", path, err)
	}
	return d.sync()
}

// zerosBytesStep is the size of one write of zeros. It does not delay the syncs of the log for
// long.
const zerosBytesStep = 256 << 10

// bulkBytes is the size of batches from which writing the zeros costs more than it saves.
const bulkBytes = 64 << 10

// preallocate creates a file of zeros and makes it durable with its size. If the zeros are written, later writes change
// no metadata, and their syncs are faster. But the disk then gets each byte of the log twice. So for batches of
// bulkBytes, the space is only reserved where that is possible.
func (d directory) preallocate(path string, size int64, bulk bool) error {
	f, err := d.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("create %s: %w", path, err)
	}
	if bulk && reserve(f, size) {
		_, err = f.WriteAt([]byte{0}, size-1)
	} else {
		err = writeZeros(f, size)
	}
	if err == nil {
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return fmt.Errorf("fill %s: %w", path, err)
	}
	return nil
}

// reserve reports whether the file system has reserved space for a file. Outside Linux, Preallocate does nothing.
func reserve(f vfs.File, size int64) bool {
	return runtime.GOOS == "linux" && f.Preallocate(0, size) == nil
}

func writeZeros(f io.Writer, size int64) error {
	zeros := make([]byte, min(size, zerosBytesStep))
	for size > 0 {
		// The file system may have modified the buffer.
		clear(zeros)
		n, err := f.Write(zeros[:min(size, zerosBytesStep)])
		if err != nil {
			return err
		}
		size -= int64(n)
	}
	return nil
}

// writeHeader turns the spare at path into the segment h and opens it. The header and the whole
// file are durable before it gets its name: the size in the header must be right after any crash.
func (d directory) writeHeader(path string, h segmentHeader) (*segment, error) {
	f, err := d.fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	header, seed := h.encode()
	size, err := fileSize(f)
	if err == nil && size != int64(h.size) {
		err = fmt.Errorf("the spare has %d bytes, want %d", size, h.size)
	}
	if err == nil {
		_, err = f.WriteAt(append(header, make([]byte, markBytes)...), 0)
	}
	if err == nil {
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return nil, fmt.Errorf("write segment header of %s: %w", path, err)
	}
	s := &segment{
		sequence: h.sequence, path: d.path(h.sequence, segmentSuffix),
		seed: seed, limit: int64(h.size) - markBytes, hasMarks: true,
	}
	s.durable.Store(headerBytes)
	if err := d.rename(path, s.path); err != nil {
		return nil, err
	}
	s.file, err = d.fs.OpenReadWrite(s.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("open segment %s: %w", s.path, err)
	}
	return s, nil
}
