package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/quorate/quorate/node"
)

// While a node leads, it copies the committed log beside the regular backups, so that a cluster can be
// restored as it was before any entry. Every node with a schedule keeps the entries of the last minutes in
// its log, so that the next leader continues where the last one has stopped. If it no longer has all
// entries, there is a gap, and a new backup is made at once.

const (
	// archiveEvery is the time between two segments, which is how much a cluster loses with all its disks.
	archiveEvery = time.Minute
	// archiveBytes is the size of the log at which a segment is written earlier, and archivePoll how often
	// the size is checked.
	archiveBytes = 8 << 20
	archivePoll  = time.Second
	// leaderPoll is how often a node looks whether it leads.
	leaderPoll = 5 * time.Second
	// LogRetention is how long entries stay in the logs of the nodes: a leader may write no segment for an
	// interval, fail, and need another one to be replaced.
	LogRetention = 3 * archiveEvery
)

// segment is the name of a file with archived log entries, SERVICE-FIRST-LAST-CLUSTER.qlog, which is
// compressed with zstd. The cluster is part of the name because the next one, after a recovery, can have
// other entries with the same indexes.
type segment struct {
	service     string
	first, last uint64
	cluster     string
}

const segmentSuffix = ".qlog"

// String returns the name.
func (s segment) String() string {
	return fmt.Sprintf("%s-%020d-%020d-%s%s", s.service, s.first, s.last, s.cluster, segmentSuffix)
}

// segments returns the segments of a service among some names, in the order of their entries.
func segments(service string, names []string) (all []segment) {
	for _, name := range names {
		rest, _ := strings.CutPrefix(name, service+"-")
		parts := strings.Split(strings.TrimSuffix(rest, segmentSuffix), "-")
		if len(parts) != 3 {
			continue
		}
		s := segment{service: service, cluster: parts[2]}
		s.first, _ = strconv.ParseUint(parts[0], 10, 64)
		s.last, _ = strconv.ParseUint(parts[1], 10, 64)
		if s.String() == name {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b segment) int { return strings.Compare(a.String(), b.String()) })
	return all
}

// runArchive copies the log until ctx ends.
func (s *Scheduler) runArchive(ctx context.Context, n *node.Node) {
	ticker := time.NewTicker(archivePoll)
	defer ticker.Stop()
	due, last := time.Now(), uint64(0)
	for ctx.Err() == nil {
		if now := time.Now(); !now.Before(due) || n.LogBytes(last) >= archiveBytes {
			status := n.Status(ctx)
			due, last = now.Add(leaderPoll), status.AppliedIndex
			if status.Role == node.Leader {
				due = now.Add(min(s.every, archiveEvery))
				if err := s.archive(ctx, n, status); ctx.Err() == nil {
					s.report("the copy of the log", err)
				}
			}
		}
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}

// archive writes the log entries that are not in the store yet as a segment.
func (s *Scheduler) archive(ctx context.Context, n *node.Node, status node.Status) error {
	names, err := list(ctx, s.store)
	if err != nil {
		return err
	}
	_, last, complete := s.archived(ctx, status, names)
	if !complete {
		select {
		case s.needed <- struct{}{}:
		default:
		}
	}
	if status.AppliedIndex <= last {
		return nil
	}
	name := segment{status.Service, last + 1, status.AppliedIndex, status.Cluster}
	return s.store.Put(ctx, name.String(), func(w io.Writer) error {
		packed, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
		if err != nil {
			return err
		}
		return errors.Join(n.ArchiveLog(ctx, packed, name.first, name.last), packed.Close())
	})
}

// archived returns the newest backup of this cluster, and the log entry after which this node continues the
// archived log. That is complete if it has no gap after the backup.
func (s *Scheduler) archived(ctx context.Context, status node.Status, names []string) (newest backupName, last uint64, complete bool) {
	first := uint64(0) // after the last gap
	for _, segment := range segments(status.Service, names) {
		if segment.cluster != status.Cluster {
			continue
		}
		if segment.first > last+1 {
			first = segment.first
		}
		last = max(last, segment.last)
	}
	if status.FirstIndex > last+1 {
		first, last = status.FirstIndex, status.FirstIndex-1
	}
	for _, name := range slices.Backward(scheduled(status.Service, names)) {
		if info, err := describe(ctx, s.store, name); err == nil && info.Cluster == status.Cluster {
			return name, last, first <= info.Index+1
		}
	}
	return newest, last, false
}

// describe reads the beginning of a backup.
func describe(ctx context.Context, store Store, name backupName) (node.BackupInfo, error) {
	file, err := store.Get(ctx, name.String())
	if err != nil {
		return node.BackupInfo{}, err
	}
	info, err := node.ReadBackupInfo(file)
	return info, errors.Join(err, file.Close())
}
