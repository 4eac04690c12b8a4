package quoratetest

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/node"
)

// image is a copy of a disk as it would be after a loss of power.
type image struct {
	node string
	disk *vfs.MemFS
	// status is that of the node just before the copy.
	status node.Status
}

// image copies the disk of a node without what is not synced.
func (l *process) image(node string) image {
	status := l.status()
	return image{node, l.disk.CrashClone(vfs.CrashCloneCfg{}), status}
}

// findLost returns an error that names an acknowledged command which is not on a majority of disks.
// Without images there is nothing to check.
//
// A disk has a command if its log has an entry for the revision, or was truncated after it. The
// write sets are not compared: sameState has compared the states.
func findLost(commands map[uint64]command, images []image) error {
	if len(images) == 0 {
		return nil
	}
	disks := make([]durable, len(images))
	for i, disk := range images {
		var err error
		if disks[i], err = disk.held(); err != nil {
			return fmt.Errorf("read the log of %s after a loss of power: %w", disk.node, err)
		}
	}
	for revision, command := range commands {
		holders := 0
		for _, disk := range disks {
			if disk.holds(revision) {
				holders++
			}
		}
		if holders <= len(disks)/2 {
			return fmt.Errorf("%s was acknowledged at revision %d, and lost: after a loss of power it would be on %d of %d disks",
				command.text, revision, holders, len(disks))
		}
	}
	return nil
}

// durable is the set of revisions on a disk.
type durable struct {
	// truncated is the last revision before the log. A node truncates only what the state on its
	// disk includes.
	truncated uint64
	// logged holds the revisions in the log.
	logged map[uint64]bool
}

func (h durable) holds(revision uint64) bool { return revision <= h.truncated || h.logged[revision] }

// kindCommand is the raft type of an entry with a write set. The others are raft's own.
const kindCommand = 0

// held reads the log on the disk, which it may change.
func (m image) held() (h durable, err error) {
	log, err := wal.Open(wal.Options{FS: m.disk, Dir: logDir, Group: 1, SegmentBytes: segmentBytes})
	if err != nil {
		return durable{}, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	h.logged = make(map[uint64]bool)
	for i := max(log.FirstIndex(), 1); i <= log.LastIndex(); i++ {
		e, err := log.Entry(i)
		if err != nil {
			return h, err
		}
		if e.Kind != kindCommand {
			continue
		}
		header, _, err := entry.Read(e.Data)
		if err != nil {
			return h, err
		}
		if header.NoOp || header.Term != e.Term {
			continue // a no-op, or one that every node skips
		}
		if len(h.logged) == 0 {
			h.truncated = header.Base
		}
		for n := range header.Count {
			h.logged[header.Base+1+n] = true
		}
	}
	if s := m.status; len(h.logged) == 0 && max(log.LastIndex(), s.SnapshotIndex) >= s.AppliedIndex {
		h.truncated = s.Revision
	}
	return h, nil
}
