package sim_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage/wal"
)

// inspect checks the disk on which a node is about to start: everything durable must be there. It
// works on a copy of the image, which the last run has written through d.
func (p *machine) inspect(d *disk, image *vfs.MemFS) {
	copied := p.asWritten(copyOf(image))
	found, err := readLog(copied, p.sim.plan.SegmentBytes)
	if err != nil {
		p.sim.fail("restart", "the log on the disk of n%d cannot be opened: %v", p.index, err)
		return
	}
	var previous logEntry
	for i, r := range found {
		found[i] = p.sim.meet(p, d, previous, r)
		previous = found[i]
	}
	covered, err := snapshotIndex(copied)
	if err != nil {
		p.sim.fail("restart", "the snapshot on the disk of n%d cannot be read: %v", p.index, err)
		return
	}
	if lost, ok := p.currentJournal().restart(found, covered); !ok {
		p.sim.fail("durability", "n%d had synced %v, and it is not on its disk", p.index, lost)
	}
}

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
