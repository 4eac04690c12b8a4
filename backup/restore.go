package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/quorate/quorate/internal/entry"
	"github.com/quorate/quorate/internal/level"
	"github.com/quorate/quorate/internal/statemachine"
	"github.com/quorate/quorate/node"
)

// Point is a moment in a location: just before the log entry with an index, or before the first entry at or after a
// time. With neither, it is the newest state.
type Point struct {
	Index uint64
	Time  time.Time
	// History is the id of a cluster, or its beginning. It decides if the moment alone is ambiguous.
	History string
}

// String returns the index or the time.
func (p Point) String() string {
	switch {
	case p.Index > 0:
		return strconv.FormatUint(p.Index, 10)
	case !p.Time.IsZero():
		return p.Time.Format(time.RFC3339Nano)
	}
	return ""
}

// entryTime is the form of the time of a log entry in messages. It is rounded down, so it is before the entry.
const entryTime = "2006-01-02T15:04:05.000000Z"

// reachedBy reports whether an entry that was written at a time is the moment or later. No entry reaches
// the zero moment.
func (p Point) reachedBy(index uint64, written time.Time) bool {
	return p.Index > 0 && index >= p.Index || !p.Time.IsZero() && !written.Before(p.Time)
}

// history is a backup and the archived log after it.
type history struct {
	store  Store
	backup io.ReadCloser
	name   backupName
	node.BackupInfo
	// segments has all entries after the backup, up to the end of the log or a gap. The gap is the error for
	// what comes after it.
	segments []segment
	gap      error
}

// openHistory returns the newest backup before a moment and the log after it.
func openHistory(ctx context.Context, store Store, service string, until Point) (*history, error) {
	names, err := list(ctx, store)
	if err != nil {
		return nil, err
	}
	h := &history{store: store}
	var next node.BackupInfo // the oldest one that is not before the moment
	backups := scheduled(service, names)
	// A cluster that was recovered has fewer entries than the one before it.
	slices.SortStableFunc(backups, func(a, b backupName) int { return a.made.Compare(b.made) })
	for _, name := range slices.Backward(backups) {
		h.BackupInfo, err = describe(ctx, store, name)
		if errors.Is(err, level.ErrNewer) {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w; if it is damaged, move it away: the backup before it and the log give the same state", name, err)
		}
		if !until.reachedBy(h.Index, h.LastWrite) {
			if err := h.follow(segments(service, names), next, until); err != nil {
				return nil, err
			}
			h.name = name
			h.backup, err = store.Get(ctx, name.String())
			return h, err
		}
		next = h.BackupInfo
	}
	if next.Index == 0 {
		return nil, fmt.Errorf("there are no regular backups of the service %q", service)
	}
	return nil, fmt.Errorf("there is no backup from before %s: the oldest one is of entry %d, written at %s", until, next.Index, next.LastWrite.Format(entryTime))
}

// follow finds the segments after the backup. It returns an error if they surely do not reach the moment.
func (h *history) follow(all []segment, next node.BackupInfo, until Point) error {
	last := h.Index
	for _, s := range all {
		if s.cluster != h.Cluster || s.last <= last {
			continue
		}
		if s.first > last+1 {
			h.gap = missingEntries(last+1, s.first-1)
			break
		}
		h.segments, last = append(h.segments, s), s.last
	}
	switch {
	case until.Index > 0 && until.Index <= last+1:
		h.gap = nil
	case h.gap != nil:
	case until.Index > 0:
		h.gap = missingEntries(last+1, until.Index-1)
	case next.Cluster == h.Cluster && next.Index > last:
		h.gap = missingEntries(last+1, next.Index)
	}
	if until.Time.IsZero() {
		return h.gap
	}
	return nil
}

// write writes the backup, and the entries after it up to a moment.
func (h *history) write(ctx context.Context, to io.Writer, until Point) error {
	if _, err := io.Copy(to, h.backup); err != nil {
		return err
	}
	last, revision, reached := h.Index, h.Revision, false
	for _, segment := range h.segments {
		err := readSegment(ctx, h.store, segment, func(e entry.Archived) (more bool, err error) {
			if e.Index <= last {
				return true, nil
			}
			written, after, err := effect(e, revision)
			if reached = until.reachedBy(e.Index, written); reached || err != nil {
				return false, err
			}
			last, revision = e.Index, after
			_, err = to.Write(e.Append(nil))
			return true, err
		})
		if err != nil || reached {
			return err
		}
	}
	if h.gap == nil && !until.Time.IsZero() {
		return fmt.Errorf("the log ends with entry %d, and nothing from %s on is there: wait for the writes of the last minute, or leave out --until for the newest state", last, until)
	}
	return h.gap
}

// missingEntries is the error for a gap in the archived log.
func missingEntries(first, last uint64) error {
	return fmt.Errorf("the log entries %d to %d are missing: the newest state before them is that of --until %d", first, last, first)
}

// readSegment calls f with each entry of a segment while it returns true.
func readSegment(ctx context.Context, store Store, name segment, f func(entry.Archived) (more bool, err error)) error {
	file, err := store.Get(ctx, name.String())
	if err != nil {
		return err
	}
	defer file.Close()
	unpacked, err := zstd.NewReader(file, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return err
	}
	defer unpacked.Close()
	r := bufio.NewReader(unpacked)
	for index := name.first; index <= name.last; index++ {
		e, err := entry.ReadArchived(r)
		if err == nil && e.Index != index {
			err = fmt.Errorf("there is entry %d in the place of %d", e.Index, index)
		}
		if err != nil {
			return fmt.Errorf("read log entry %d in %s: %w; the newest state before it is that of --until %d", index, name, err, index)
		}
		if more, err := f(e); err != nil || !more {
			return err
		}
	}
	return nil
}

// effect returns when an entry was written, and the revision after it. The time is zero if the entry has no
// effect on a state of the given revision or a later one.
func effect(e entry.Archived, revision uint64) (written time.Time, after uint64, err error) {
	if len(e.Data) == 0 {
		return written, revision, nil
	}
	h, _, err := entry.Read(e.Data)
	if err != nil {
		return written, revision, err
	}
	revision = max(revision, h.Base)
	if _, after, err = statemachine.Forwarded(statemachine.Entry(e), revision); after != revision && !h.NoOp {
		written = h.Time.Date(h.Offset)
	}
	return written, after, err
}

// Reader is a backup and the archived log after it, as node.Restore reads them. It must be closed.
type Reader struct {
	io.ReadCloser
	name string
}

// Name returns the location and the name of the backup.
func (r *Reader) Name() string { return r.name }

// OpenAt opens the state of a service at a point, for node.Restore, node.Config.Restore or node.ExportRows.
func OpenAt(ctx context.Context, store Store, service string, at Point) (*Reader, error) {
	h, err := openHistory(ctx, store, service, at)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", store, err)
	}
	r, w := io.Pipe()
	go func() { // it ends when r is closed
		buffer := bufio.NewWriterSize(w, 64<<10)
		err := h.write(ctx, buffer, at)
		// Also after an error in the log: the backup before it is complete, and must not be blamed.
		if err = errors.Join(err, buffer.Flush(), h.backup.Close()); err != nil {
			err = fmt.Errorf("%s: %w", store, err)
		}
		w.CloseWithError(err)
	}()
	return &Reader{r, strings.TrimSuffix(store.String(), "/") + "/" + h.name.String()}, nil
}
