package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/storage"
)

// While a session of package lease exists, its clock ticks and its holder renews it. That upkeep is archived like any
// entry, so every moment stays restorable. But it is not data: it causes no backup, and Entries omits it.

const (
	// upkeepBytesMax and upkeepSegmentsMax bound the log after a backup, which a restore replays and retention cannot
	// delete. One session reaches the second bound first, after a day.
	upkeepBytesMax    = 64 << 20
	upkeepSegmentsMax = 1440

	leasePrefix   = "lease."
	sessionsTable = leasePrefix + "sessions"
)

// isClockTable reports whether a table only keeps the time and the deadlines of sessions.
func isClockTable(table string) bool {
	return table == leasePrefix+"clock" || table == leasePrefix+"tick" || table == leasePrefix+"deadlines"
}

// isUpkeep reports whether a write may be part of a tick or a renewal. Whatever else rewrites a session also writes
// another table of package lease.
func isUpkeep(table string, deleted bool) bool {
	return isClockTable(table) || table == sessionsTable && !deleted
}

// withoutUpkeep removes the ticks and renewals from the changes of an entry. It keeps the sessions of an entry that
// opens one or changes its locks.
func withoutUpkeep(changes []Change) []Change {
	upkeep := func(c Change) bool { return isUpkeep(c.Table, c.Action == ActionDelete) }
	if slices.ContainsFunc(changes, func(c Change) bool { return strings.HasPrefix(c.Table, leasePrefix) && !upkeep(c) }) {
		return slices.DeleteFunc(changes, func(c Change) bool { return isClockTable(c.Table) })
	}
	return slices.DeleteFunc(changes, upkeep)
}

// hasData reports whether a log entry writes more than upkeep and cached replies.
func hasData(e entry.Archived) bool {
	if len(e.Data) == 0 {
		return false
	}
	h, writes, err := entry.Read(e.Data)
	if err != nil || h.Level > 0 {
		return true
	}
	decoder := entry.SkimWrites(writes)
	for w, ok := decoder.Next(); ok; w, ok = decoder.Next() {
		table, _, _ := bytes.Cut(w.Key[1:], []byte{0})
		if space := storage.Space(w.Key[0]); (space == storage.Data || space == storage.Expiry) && !isUpkeep(string(table), w.Deleted) {
			return true
		}
	}
	return decoder.Err() != nil
}

// logScan is what the member on duty knows about the log after a backup. It is the io.Writer of the node's ArchiveLog.
type logScan struct {
	// The entries after base, up to last, have no data. bytes is their size.
	base, last uint64
	bytes      int
	// ended is set if the next entry has data, or cannot be read.
	ended bool
}

var errHasData = errors.New("the log entry has data")

// Write examines whole records of the archived log, and fails at the first with data.
func (s *logScan) Write(p []byte) (int, error) {
	for records := bytes.NewReader(p); records.Len() > 0; {
		e, err := entry.ReadArchived(records)
		if err != nil || hasData(e) {
			return 0, cmp.Or(err, errHasData)
		}
		s.last = e.Index
	}
	s.bytes += len(p)
	return len(p), nil
}

// scanLog examines the entries that this node has applied since the last round. It stops at the first with data, so a busy
// cluster reads next to nothing. Entries that have left the log of this node count as data.
func (d *duty) scanLog(ctx context.Context, r round) {
	s := &d.scan
	if newest := d.own.newest().Index; newest > s.base && (s.ended || newest > s.last) {
		*s = logScan{base: newest, last: newest}
	}
	if s.ended || s.last >= r.status.AppliedIndex {
		return
	}
	if s.last+1 >= r.status.FirstIndex {
		_ = inner.Of(d.node).ArchiveLog(ctx, s, s.last+1, r.status.AppliedIndex) // after an error, last falls short
	}
	s.ended = s.last < r.status.AppliedIndex || s.bytes >= upkeepBytesMax
}

// isOutdated reports whether the log after a backup has data, or too much upkeep.
func (d *duty) isOutdated(b storedBackup, r round) bool {
	return b.Index < r.status.AppliedIndex && (b.Index < d.scan.base || d.scan.ended || len(d.own.spanAfter(b).segments) >= upkeepSegmentsMax)
}
