package sim_test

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

// readLog reads all entries of the log on a disk. It may change the disk.
func readLog(fs vfs.FS, segmentBytes int64) (found []logEntry, err error) {
	if names, err := fs.List(logDir); errors.Is(err, os.ErrNotExist) || len(names) == 0 {
		return nil, nil
	}
	log, err := wal.Open(wal.Options{FS: fs, Dir: logDir, Group: 1, SegmentBytes: segmentBytes})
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
		found = append(found, newRecord(e.Index, e.Term, e.Kind, e.Data, e.Extensions))
	}
	return found, nil
}

// snapshotIndex returns the index of the snapshot on a disk, or 0. The file is drawn in
// internal/replication/raftgroup.
func snapshotIndex(fs vfs.FS) (uint64, error) {
	file, err := fs.Open(dataDir + "/snapshot")
	if errors.Is(err, os.ErrNotExist) {
		file, err = fs.Open(removedDir + "/snapshot") // the directory was taken away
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

// recordPosition is the position of a record in the log.
type recordPosition struct {
	path          string
	offset, bytes int64
	batch         uint64
	// entry is that of the record; zero for another kind of record.
	entry position
}

// recordPositions returns the records of a log in order.
func recordPositions(fs vfs.FS) (spots []recordPosition, err error) {
	names, err := fs.List(logDir)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".wal") })
	slices.Sort(names)
	for _, name := range names {
		path := logDir + "/" + name
		data, err := readAll(fs, path)
		if err != nil {
			return nil, err
		}
		for offset := segmentHeaderBytes; offset+recordBytes <= len(data); {
			b := data[offset:]
			size := recordBytes + (int(binary.LittleEndian.Uint32(b[8:]))+7)&^7
			batch := binary.LittleEndian.Uint64(b[24:])
			if b[16] < recordEntry || b[16] > recordKindMax || size > len(b) {
				break
			}
			if n := len(spots); n > 0 && batch != spots[n-1].batch && batch != spots[n-1].batch+1 {
				break // from an earlier use of the file
			}
			spot := recordPosition{path: path, offset: int64(offset), bytes: int64(size), batch: batch}
			if b[16] == recordEntry {
				spot.entry = position{binary.LittleEndian.Uint64(b[32:]), binary.LittleEndian.Uint64(b[40:])}
			}
			spots = append(spots, spot)
			offset += size
		}
	}
	return spots, nil
}
