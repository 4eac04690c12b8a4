package migrate

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/storage/wal"
)

// oldGroup is the id of the only raft group.
const oldGroup = 1

// position is that of a log entry.
type position struct{ index, term uint64 }

// oldState describes the old state. It is stored under the key "m", numbers little-endian:
//
//	version u8=2 | index u64 | term u64 | unix nanoseconds i64 | hash u64 | replies u64 | expiring u64 | due i64 | sessions u64
type oldState struct {
	position
	time                        logtime.Time
	replies, expiring, sessions uint64
}

// source is the data of release v0.1.0, open for reading.
type source struct {
	db    *pebble.DB
	log   *wal.Log
	state oldState
	// The entries after base up to end are to be replayed. The state reflects all up to base.
	base, end position
	// progress is Config.Progress.
	progress func(step string, done, total int64)
}

// openSource opens the old data. It works on a copy of the log, because a log is written to when it is opened.
func openSource(ctx context.Context, dir, logCopy directory, progress func(string, int64, int64)) (_ *source, err error) {
	s := &source{progress: progress}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.close())
		}
	}()
	snapshot, flushed, generation, err := readSnapshot(dir)
	if err != nil {
		return nil, fmt.Errorf("read the file %s: %w", snapshotFile, err)
	}
	if err := s.openState(dir.sub(statePrefix + strconv.FormatUint(generation, 10))); err != nil {
		return nil, fmt.Errorf("open the old state: %w", err)
	}
	if s.state.index < flushed {
		return nil, fmt.Errorf("the old state reflects the log up to entry %d, but its snapshot was taken at %d: files are missing", s.state.index, flushed)
	}
	s.base = s.state.position
	if snapshot.index > s.base.index {
		s.base = snapshot // the entries in between are those of raft
	}
	if err := s.openLog(ctx, dir.sub(logDir), logCopy); err != nil {
		return nil, fmt.Errorf("open the old log: %w", err)
	}
	if s.end, err = s.findEnd(); err != nil {
		return nil, fmt.Errorf("read the old log: %w", err)
	}
	return s, nil
}

// readSnapshot reads the file snapshot, if there is one. Its numbers are little-endian:
//
//	"QRTNOTE" version u8=1 | group u64 | index u64 | term u64 | flushed u64 | generation u64 | configuration | crc32c
func readSnapshot(dir directory) (at position, flushed, generation uint64, err error) {
	const magic = "QRTNOTE\x01"
	data, err := dir.read(snapshotFile)
	if errors.Is(err, os.ErrNotExist) {
		return position{}, 0, 1, nil
	}
	if err != nil {
		return position{}, 0, 0, err
	}
	end := len(data) - 4
	if end < len(magic)+5*8 || string(data[:len(magic)]) != magic ||
		binary.LittleEndian.Uint32(data[end:]) != crc32.Checksum(data[:end], crc32.MakeTable(crc32.Castagnoli)) {
		return position{}, 0, 0, errors.New("it is damaged")
	}
	n := func(i int) uint64 { return binary.LittleEndian.Uint64(data[len(magic)+8*i:]) }
	return position{n(1), n(2)}, n(3), n(4), nil
}

func (s *source) openState(dir directory) (err error) {
	s.db, err = pebble.Open(dir.path, &pebble.Options{
		FS: dir.fs, ReadOnly: true, DisableTableStats: true, Logger: quietLogger{},
		// The default ends the process. The reader gets an error too.
		EventListener: &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}},
	})
	if err != nil {
		return err
	}
	data, closer, err := s.db.Get([]byte("m"))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil // nothing was flushed yet
	}
	if err != nil {
		return err
	}
	defer closer.Close()
	if len(data) != 1+8*8 || data[0] != 2 {
		return errors.New("it is not a state of release v0.1.0")
	}
	n := func(i int) uint64 { return binary.LittleEndian.Uint64(data[1+8*i:]) }
	s.state = oldState{position{n(0), n(1)}, logtime.Time(n(2)), n(4), n(5), n(7)}
	return nil
}

// quietLogger is the pebble.Logger of a database that is only read.
type quietLogger struct{}

func (quietLogger) Infof(string, ...any)              {}
func (quietLogger) Errorf(string, ...any)             {}
func (quietLogger) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func (s *source) openLog(ctx context.Context, dir, copied directory) error {
	if !dir.has("vote") { // wal.Open would create an empty log
		return fmt.Errorf("%s is missing", dir.join("vote"))
	}
	names, err := dir.fs.List(dir.path)
	if err != nil {
		return err
	}
	if err := copied.create(); err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name != "vote" && !strings.HasSuffix(name, ".wal") })
	var total int64
	offsets := make([]int64, len(names))
	for i, name := range names {
		info, err := dir.fs.Stat(dir.join(name))
		if err != nil {
			return err
		}
		offsets[i] = total
		total += info.Size()
	}
	for i, name := range names {
		s.progress("copying the log", offsets[i], total)
		if err := errors.Join(vfs.Copy(dir.fs, dir.join(name), copied.join(name)), ctx.Err()); err != nil {
			return err
		}
	}
	s.log, err = wal.Open(wal.Options{FS: dir.fs, Dir: copied.path, Group: oldGroup, SegmentBytes: 4 << 10})
	return err
}

// bytesUpTo estimates the size of the old state's files up to a key, or returns 0. It is only for reports of progress.
func (s *source) bytesUpTo(key []byte) int64 {
	size, _ := s.db.EstimateDiskUsage([]byte{0}, key) // reading the state reports the errors of its files
	return int64(size)
}

// findEnd returns the newest entry that the node has. A log that does not lead to the base is from before a state
// that another node has sent, and does not count.
func (s *source) findEnd() (position, error) {
	first, last := s.log.FirstIndex(), s.log.LastIndex()
	if last <= s.base.index {
		return s.base, nil
	}
	if first > s.base.index+1 {
		return position{}, fmt.Errorf("it begins at entry %d, but the state ends at %d: files are missing", first, s.base.index)
	}
	if first <= s.base.index {
		e, err := s.log.Entry(s.base.index)
		if err != nil || e.Term != s.base.term {
			return s.base, err
		}
	}
	e, err := s.log.Entry(last)
	return position{e.Index, e.Term}, err
}

func (s *source) close() (err error) {
	if s.log != nil {
		err = s.log.Close()
	}
	if s.db != nil {
		err = errors.Join(err, s.db.Close())
	}
	return err
}
