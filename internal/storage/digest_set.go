package storage

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Scratch is a directory for the temporary files of a rehearsal. It exists only while it has files.
type Scratch struct {
	FS  vfs.FS
	Dir string
}

// Clear deletes the directory.
func (s Scratch) Clear() error { return s.FS.RemoveAll(s.Dir) }

// prepare creates the directory. It fails if so many more bytes would take the space that the log and the memtables need.
func (s Scratch) prepare(bytes int) error {
	if err := s.FS.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}
	disk, err := s.FS.GetDiskUsage(s.Dir)
	if err != nil || int64(disk.AvailBytes)-int64(bytes) >= DiskReserve(disk) {
		return nil // without a known size, the disk is not watched
	}
	return errors.New("the disk is nearly full: delete keys, or give it more space")
}

// KeyDigest is the beginning of the SHA-256 of a key.
type KeyDigest [16]byte

const (
	// digestsInMemoryMax bounds the map of a DigestSet, which then takes about 5 MiB.
	digestsInMemoryMax = 1 << 17
	// digestFiles is the number of files into which a DigestSet divides its digests. Each digest is written once
	// for up to 8 million keys, and twice for up to 500 million.
	digestFiles = 64
)

// DigestSet finds a digest that was added twice, in bounded memory. Once its map is full, it divides the digests among
// files by one of their bytes, and later searches each file with a set of its own.
type DigestSet struct {
	scratch Scratch
	limit   int // of recent
	depth   int // the byte that selects a file

	recent  map[KeyDigest]struct{}
	files   []vfs.File
	writers []*bufio.Writer // one for each file
	twice   *KeyDigest
}

// NewDigestSet returns an empty set, which must be closed.
func NewDigestSet(scratch Scratch) *DigestSet {
	return &DigestSet{scratch: scratch, limit: digestsInMemoryMax}
}

// Add adds a digest.
func (s *DigestSet) Add(d KeyDigest) error {
	if s.recent == nil {
		s.recent = make(map[KeyDigest]struct{})
	}
	if _, found := s.recent[d]; found && s.twice == nil {
		s.twice = new(d)
	}
	if s.twice != nil {
		return nil
	}
	s.recent[d] = struct{}{}
	if len(s.recent) < s.limit {
		return nil
	}
	return s.spill()
}

func (s *DigestSet) path(i int) string {
	return s.scratch.FS.PathJoin(s.scratch.Dir, fmt.Sprintf("%d-%d", s.depth, i))
}

// spill moves the digests from the map to the files.
func (s *DigestSet) spill() error {
	if err := s.scratch.prepare(len(s.recent) * len(KeyDigest{})); err != nil {
		return err
	}
	for len(s.files) < digestFiles {
		file, err := s.scratch.FS.Create(s.path(len(s.files)), vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		s.files, s.writers = append(s.files, file), append(s.writers, bufio.NewWriter(file))
	}
	var d KeyDigest
	for d = range s.recent {
		if _, err := s.writers[d[s.depth]%digestFiles].Write(d[:]); err != nil {
			return err
		}
	}
	clear(s.recent)
	return nil
}

// Close closes the files, and leaves it to Scratch.Clear to delete them.
func (s *DigestSet) Close() (err error) {
	for i, file := range s.files {
		err = errors.Join(err, s.writers[i].Flush(), file.Close())
	}
	s.files, s.writers = nil, nil
	return err
}

// Duplicate returns a digest that was added twice, or nil. Nothing can be added afterwards.
func (s *DigestSet) Duplicate(ctx context.Context) (twice *KeyDigest, err error) {
	if s.twice != nil || s.files == nil {
		return s.twice, nil
	}
	err = errors.Join(s.spill(), s.Close())
	for i := 0; i < digestFiles && twice == nil && err == nil; i++ {
		twice, err = s.search(ctx, i)
	}
	return twice, err
}

// search is Duplicate for one file.
func (s *DigestSet) search(ctx context.Context, i int) (twice *KeyDigest, err error) {
	file, err := s.scratch.FS.Open(s.path(i))
	if err != nil {
		return nil, err
	}
	clear(s.recent)
	part := DigestSet{scratch: s.scratch, limit: s.limit, depth: s.depth + 1, recent: s.recent}
	defer func() { err = errors.Join(err, part.Close(), file.Close()) }()
	var d KeyDigest
	for in := bufio.NewReader(file); ctx.Err() == nil; {
		if _, err := io.ReadFull(in, d[:]); err == io.EOF {
			return part.Duplicate(ctx)
		} else if err != nil {
			return nil, err
		}
		if err := part.Add(d); err != nil {
			return nil, err
		}
	}
	return nil, ctx.Err()
}
