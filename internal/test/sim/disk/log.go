package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/wal"
)

// ReadLog reads all entries of the log on a disk. It may change the disk. If salvaged is set, the log may have a gap that
// the snapshot covers.
func ReadLog(fs vfs.FS, segmentBytes int64, salvaged bool) (found []LogEntry, err error) {
	if names, err := fs.List(LogDir); errors.Is(err, os.ErrNotExist) || len(names) == 0 {
		return nil, nil
	}
	options := wal.Options{FS: fs, Dir: LogDir, Group: 1, SegmentBytes: segmentBytes}
	if note, _ := ReadAll(fs, DataDir+"/snapshot"); salvaged && len(note) >= 32 {
		options.Covered, options.CoveredTerm = binary.LittleEndian.Uint64(note[16:]), binary.LittleEndian.Uint64(note[24:])
	}
	log, err := wal.Open(options)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	if log.LastIndex() == 0 {
		return nil, nil
	}
	for i := log.FirstIndex(); i <= log.LastIndex(); i++ {
		e, err := log.Entry(i)
		if err != nil {
			return nil, err
		}
		found = append(found, NewRecord(e.Index, e.Term, e.Kind, e.Data, e.Extensions))
	}
	return found, nil
}

// SnapshotIndex returns the index of the snapshot on a disk, or 0. The file is drawn in
// internal/replication/raftgroup.
func SnapshotIndex(fs vfs.FS) (uint64, error) {
	file, err := fs.Open(DataDir + "/snapshot")
	if errors.Is(err, os.ErrNotExist) {
		file, err = fs.Open(RemovedDir + "/snapshot") // the directory was taken away
	}
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	data, err := io.ReadAll(file)
	if err = errors.Join(err, file.Close()); err != nil {
		return 0, err
	}
	if len(data) < 24 || string(data[:7]) != "QRTNOTE" {
		return 0, fmt.Errorf("%d bytes are no note", len(data))
	}
	return binary.LittleEndian.Uint64(data[16:]), nil
}

// RecordPosition is the position of a record in the log.
type RecordPosition struct {
	Path          string
	Offset, Bytes int64
	Batch         uint64
	// Entry is that of the record; zero for another kind of record.
	Entry Position
}

// RecordPositions returns the records of a log in order.
func RecordPositions(fs vfs.FS) (spots []RecordPosition, err error) {
	names, err := fs.List(LogDir)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".wal") })
	slices.Sort(names)
	for _, name := range names {
		path := LogDir + "/" + name
		data, err := ReadAll(fs, path)
		if err != nil {
			return nil, err
		}
		for offset := segmentHeaderBytes; offset+recordBytes <= len(data); {
			b := data[offset:]
			size := recordBytes + (int(binary.LittleEndian.Uint32(b[8:]))+7)&^7
			batch := binary.LittleEndian.Uint64(b[24:])
			if b[16] < RecordEntry || b[16] > recordKindMax || size > len(b) {
				break
			}
			if n := len(spots); n > 0 && batch != spots[n-1].Batch && batch != spots[n-1].Batch+1 {
				break // from an earlier use of the file
			}
			spot := RecordPosition{Path: path, Offset: int64(offset), Bytes: int64(size), Batch: batch}
			if b[16] == RecordEntry {
				spot.Entry = Position{binary.LittleEndian.Uint64(b[32:]), binary.LittleEndian.Uint64(b[40:])}
			}
			spots = append(spots, spot)
			offset += size
		}
	}
	return spots, nil
}
