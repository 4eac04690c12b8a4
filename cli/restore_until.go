package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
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

// untilHelp describes the flag --until.
const untilHelp = "restore the state before this log entry or time"

// moment is a flag that names a log entry or a time. The zero value is none.
type moment struct {
	index uint64
	time  time.Time
}

// String implements pflag.Value.
func (m *moment) String() string {
	switch {
	case m.index > 0:
		return strconv.FormatUint(m.index, 10)
	case !m.time.IsZero():
		return m.time.Format(time.RFC3339Nano)
	}
	return ""
}

// Set implements pflag.Value.
func (m *moment) Set(text string) (err error) {
	*m = moment{}
	if m.index, err = strconv.ParseUint(text, 10, 64); err == nil && m.index > 0 {
		return nil
	}
	if m.time, err = time.Parse(time.RFC3339, text); err != nil {
		return errors.New("must be the number of a log entry, or a time such as 2026-12-21T14:03:52Z")
	}
	return nil
}

// Type implements pflag.Value.
func (m *moment) Type() string { return "entry|time" }

// reachedBy reports whether an entry that was written at a time is the moment or later. No entry reaches
// the zero moment.
func (m *moment) reachedBy(index uint64, written time.Time) bool {
	return m.index > 0 && index >= m.index || !m.time.IsZero() && !written.Before(m.time)
}

// history is a backup and the archived log after it.
type history struct {
	store  backupStore
	backup io.ReadCloser
	name   backupName
	node.BackupInfo
	// segments has all entries after the backup, up to the end of the log or a gap. The gap is the error for
	// what comes after it.
	segments []segment
	gap      error
}

// openHistory returns the newest backup before a moment and the log after it.
func openHistory(ctx context.Context, store backupStore, service string, until moment) (*history, error) {
	names, err := store.list(ctx)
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
			h.backup, err = store.get(ctx, name.String())
			return h, err
		}
		next = h.BackupInfo
	}
	if next.Index == 0 {
		return nil, fmt.Errorf("there are no regular backups of the service %q", service)
	}
	return nil, fmt.Errorf("there is no backup from before %s: the oldest one is of entry %d, written at %s", &until, next.Index, next.LastWrite.Format(entryTime))
}

// follow finds the segments after the backup. It returns an error if they surely do not reach the moment.
func (h *history) follow(all []segment, next node.BackupInfo, until moment) error {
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
	case until.index > 0 && until.index <= last+1:
		h.gap = nil
	case h.gap != nil:
	case until.index > 0:
		h.gap = missingEntries(last+1, until.index-1)
	case next.Cluster == h.Cluster && next.Index > last:
		h.gap = missingEntries(last+1, next.Index)
	}
	if until.time.IsZero() {
		return h.gap
	}
	return nil
}

// write writes the backup, and the entries after it up to a moment.
func (h *history) write(ctx context.Context, to io.Writer, until moment) error {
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
	if h.gap == nil && !until.time.IsZero() {
		return fmt.Errorf("the log ends with entry %d, and nothing from %s on is there: wait for the writes of the last minute, or leave out --until for the newest state", last, &until)
	}
	return h.gap
}

// missingEntries is the error for a gap in the archived log.
func missingEntries(first, last uint64) error {
	return fmt.Errorf("the log entries %d to %d are missing: the newest state before them is that of --until %d", first, last, first)
}

// readSegment calls f with each entry of a segment while it returns true.
func readSegment(ctx context.Context, store backupStore, name segment, f func(entry.Archived) (more bool, err error)) error {
	file, err := store.get(ctx, name.String())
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

// openRestore opens what a cluster is restored from: a backup, or the newest one in a place with regular
// backups and the log after it, in both cases as of before a moment.
func (p *program) openRestore(ctx context.Context, from string, until moment) (io.ReadCloser, error) {
	if !holdsBackups(from) {
		if until != (moment{}) {
			return nil, fmt.Errorf("%s is not a directory or s3://BUCKET/PREFIX with regular backups, which a restore to a moment needs", from)
		}
		return p.openFile(ctx, from)
	}
	store, err := openStore(from)
	if err != nil {
		return nil, err
	}
	h, err := openHistory(ctx, store, p.service.Name(), until)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", from, err)
	}
	r, w := io.Pipe()
	go func() { // it ends when r is closed
		buffer := bufio.NewWriterSize(w, 64<<10)
		err := h.write(ctx, buffer, until)
		// Also after an error in the log: the backup before it is complete, and must not be blamed.
		if err = errors.Join(err, buffer.Flush(), h.backup.Close()); err != nil {
			err = fmt.Errorf("%s: %w", from, err)
		}
		w.CloseWithError(err)
	}()
	return namedReader{r, strings.TrimSuffix(from, "/") + "/" + h.name.String()}, nil
}

// holdsBackups reports whether a place is one with regular backups, and not a backup.
func holdsBackups(place string) bool {
	if strings.HasPrefix(place, s3Scheme) {
		return !strings.HasSuffix(place, backupSuffix)
	}
	info, err := os.Stat(place)
	return err == nil && info.IsDir()
}
