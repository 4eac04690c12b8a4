package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"

	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/storage/reread"
)

// tableFile is the file of a live table.
type tableFile struct {
	number uint64
	// size is the size that the manifest records; 0 if the table is only a part of the file.
	size int64
}

// VerifyTables reads the tables from the disk again and checks all their checksums. It covers the tables that are
// live now and have a file number above after, in ascending order, and calls verified after each. It skips a table
// that a compaction removes meanwhile.
//
// The error for a damaged table wraps ErrDamaged and names the file. No error of VerifyTables fails the store. Close
// does not wait for pace.
func (s *Store) VerifyTables(after uint64, pace reread.Pace, verified func(table uint64)) error {
	tables, err := s.liveTables()
	if err != nil {
		return err
	}
	for _, table := range tables {
		if table.number <= after {
			continue
		}
		damage, err := s.verifyTable(table, pace)
		if err != nil {
			return err
		}
		if damage == nil {
			verified(table.number)
			continue
		}
		// Pebble removes a file only after its table has ceased to be live.
		live, err := s.liveTables()
		if err != nil {
			return err
		}
		if slices.ContainsFunc(live, func(t tableFile) bool { return t.number == table.number }) {
			return fmt.Errorf("%w: %s: %v", ErrDamaged, s.tablePath(table), damage)
		}
	}
	return nil
}

// liveTables returns the files of the current tables in ascending order.
func (s *Store) liveTables() ([]tableFile, error) {
	if err := s.acquire(); err != nil {
		return nil, err
	}
	var levels [][]pebble.SSTableInfo
	err := s.fail.runGuarded(func() (err error) {
		defer s.users.Done()
		levels, err = s.db.SSTables()
		return err
	})
	if err != nil {
		return nil, err
	}
	var tables []tableFile
	for _, info := range slices.Concat(levels...) {
		table := tableFile{number: uint64(info.BackingSSTNum)}
		if !info.Virtual {
			table.size = int64(info.Size)
		}
		tables = append(tables, table)
	}
	sorting.Stable(tables, func(a, b tableFile) int { return cmp.Compare(a.number, b.number) })
	return slices.Compact(tables), nil
}

func (s *Store) tablePath(table tableFile) string {
	return s.fs.PathJoin(s.dir, fmt.Sprintf("%06d%s", table.number, tableSuffix))
}

// verifyTable returns what is wrong with a table, or the error that has kept it from finding out.
func (s *Store) verifyTable(table tableFile, pace reread.Pace) (damage, err error) {
	file := &reread.Reader{FS: s.fs, Path: s.tablePath(table), Bytes: table.size, Pace: pace, Hold: s.holdFiles}
	if table.size == 0 {
		// The reader below meets any error of Stat again, and classifies it.
		file.Bytes = 1
		if info, err := s.fs.Stat(file.Path); err == nil {
			file.Bytes = info.Size()
		} else if _, readErr := file.ReadAt(make([]byte, 1), 0); readErr == nil {
			return nil, err
		}
	}
	damage = checkBlocks(file)
	switch err := file.Err(); {
	case errors.Is(err, reread.ErrUnreadable):
		return err, nil
	case err != nil:
		return nil, err
	case damage == nil && file.FileSize() != file.Bytes:
		return fmt.Errorf("the file has %d bytes, want %d", file.FileSize(), file.Bytes), nil
	}
	return damage, nil
}

// holdFiles keeps the store open, and keeps Pebble from removing files, until release is called.
func (s *Store) holdFiles() (release func(), err error) {
	if err := s.acquire(); err != nil {
		return nil, err
	}
	s.tracked.removing.Lock()
	return func() {
		s.tracked.removing.Unlock()
		s.users.Done()
	}, nil
}

// checkBlocks checks the footer and all blocks of a table, without the block cache.
func checkBlocks(file *reread.Reader) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the reader of the table panicked: %v", p)
		}
	}()
	var options pebble.Options
	options.Levels[0].FilterPolicy = bloom.FilterPolicy(bloomBits)
	options.EnsureDefaults()
	table, err := sstable.NewReader(context.Background(), tableReadable{file}, options.MakeReaderOptions())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, table.Close()) }()
	layout, err := table.Layout()
	if err != nil {
		return err
	}
	blocks := []block.Handle{
		layout.TopIndex, layout.RangeDel, layout.RangeKey, layout.ValueIndex, layout.Properties, layout.MetaIndex, layout.BlobReferenceIndex,
	}
	blocks = slices.Concat(blocks, layout.Index, layout.ValueBlock)
	for _, data := range layout.Data {
		blocks = append(blocks, data.Handle)
	}
	for _, filter := range layout.Filter {
		blocks = append(blocks, filter.Handle)
	}
	sorting.Stable(blocks, func(a, b block.Handle) int { return cmp.Compare(a.Offset, b.Offset) })
	return checkRawBlocks(file, blocks)
}

// checkRawBlocks checks the checksums of blocks without decoding them. Pebble's own check omits the value blocks.
func checkRawBlocks(file *reread.Reader, blocks []block.Handle) error {
	var buffer []byte
	for _, handle := range blocks {
		if handle.Length == 0 {
			continue
		}
		size := int(handle.Length) + block.TrailerLen
		buffer = slices.Grow(buffer[:0], size)[:size]
		if _, err := file.ReadAt(buffer, int64(handle.Offset)); err != nil {
			return err
		}
		if err := checkBlock(buffer, int64(handle.Offset)); err != nil {
			return err
		}
	}
	return nil
}

// tableReadable implements objstorage.Readable on a reread.Reader.
type tableReadable struct{ file *reread.Reader }

// ReadAt implements objstorage.Readable.
func (t tableReadable) ReadAt(_ context.Context, into []byte, offset int64) error {
	_, err := t.file.ReadAt(into, offset)
	return err
}

// Size implements objstorage.Readable.
func (t tableReadable) Size() int64 { return t.file.Bytes }

// NewReadHandle implements objstorage.Readable.
func (t tableReadable) NewReadHandle(objstorage.ReadBeforeSize) objstorage.ReadHandle {
	return new(objstorage.MakeNoopReadHandle(t))
}

// Close implements objstorage.Readable.
func (t tableReadable) Close() error { return nil }
