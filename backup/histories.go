package backup

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// History describes the files of one cluster in a location. Each restore and recovery starts a new history.
type History struct {
	Cluster string `json:"cluster"` // its id
	// Parent is the cluster from which it was restored or recovered, and ForkIndex the last log entry that it
	// inherited. Both are empty for a cluster that began empty.
	Parent    string `json:"parent,omitempty"`
	ForkIndex uint64 `json:"fork_index,omitempty"`
	State     State  `json:"state"`
	// Start is the time from which it used the location, and End the last time at which it is known to have run.
	Start time.Time `json:"start,omitzero"`
	End   time.Time `json:"end,omitzero"`
	// Windows lists the ranges that can be restored, oldest first. Between two windows, the archived log has a gap.
	Windows []Window `json:"windows"`
	// Backups is the number of its backups, and Bytes their size together with the log.
	Backups int   `json:"backups"`
	Bytes   int64 `json:"bytes"`
	// Suspect has the file names of the backups that were made while a member may have had wrong contents.
	Suspect []string `json:"suspect,omitempty"`
}

// State is the status of a history in its location.
type State string

// The states of a history.
const (
	// Current is the history with the newest state. Two current histories are a conflict: see Schedule.Replaces.
	Current State = "current"
	// Replaced is a history from which another has taken over.
	Replaced State = "replaced"
	// Waiting is a cluster that has no backup yet. It waits until the cluster of the current
	// history has stopped, or has missed its heartbeats.
	Waiting State = "waiting"
	// Refused is a cluster that ran alongside the current history, such as a restore rehearsal. It has no backups.
	Refused State = "refused"
)

// Window is a range of points that a history can be restored to: each time after From and up to To, and each index
// from FromIndex to ToIndex. As in a Point, an index means the state before that entry.
type Window struct {
	From      time.Time `json:"from"`
	To        time.Time `json:"to"`
	FromIndex uint64    `json:"from_index"`
	ToIndex   uint64    `json:"to_index"`
}

// Histories returns the histories of a service in a location, the oldest first. It reads the headers of backups, and
// does not verify their contents. If some files cannot be read, it returns the histories found in the other
// files, and an error.
func Histories(ctx context.Context, store Store, service string) ([]History, error) {
	c, err := readCatalog(ctx, store, service)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", store, err)
	}
	errs := c.damaged
	for _, u := range c.unreadable {
		errs = append(errs, u.err)
	}
	var all []History
	for _, h := range c.histories {
		if !h.established && h.record == nil {
			continue // only a rest of its log is left
		}
		windows, err := c.windows(ctx, h)
		if err != nil {
			errs = append(errs, err)
		}
		all = append(all, History{
			Cluster: h.cluster, Parent: h.parent().Cluster, ForkIndex: h.parent().Index, State: c.stateOf(h),
			Start: h.start().UTC(), End: h.alive().UTC(), Windows: windows, Backups: len(h.backups), Bytes: h.bytes, Suspect: h.suspectNames(),
		})
	}
	if len(errs) > 0 {
		return all, fmt.Errorf("%s: unreadable files: %d, including %w", store, len(errs), errs[0])
	}
	return all, nil
}

func (c *catalog) stateOf(h *history) State {
	switch {
	case c.isReplaced(h):
		return Replaced
	case h.established:
		return Current
	case h.record.State == Refused:
		return Refused
	}
	return Waiting
}

// windows returns the windows of a history. Each begins with a backup that the log before it does not reach.
func (c *catalog) windows(ctx context.Context, h *history) (windows []Window, err error) {
	windows = []Window{}
	clocks := h.readClocks(ctx, c.store)
	for rest := h.backups; len(rest) > 0; {
		first, log := rest[0], h.spanAfter(rest[0])
		w := Window{From: h.windowStart(first, clocks), FromIndex: first.Index + 1, ToIndex: log.last + 1}
		for ; len(rest) > 0 && rest[0].Index <= log.last; rest = rest[1:] {
			w.To = h.completeUntil(rest[0], log)
		}
		for _, s := range slices.Backward(log.segments) {
			written, err := lastWrite(ctx, c.store, s, h.segments...)
			if err != nil {
				return windows, err
			}
			if written.Time != 0 {
				w.To = latest(w.To, clocks.date(written))
				break
			}
		}
		w.To = latest(w.From, w.To).UTC()
		windows = append(windows, w)
	}
	return windows, nil
}

// windowStart returns the start of the window that begins with a backup.
func (h *history) windowStart(first storedBackup, clocks wallClocks) time.Time {
	from := latest(first.written(clocks), h.parent().Forked)
	if first.clock.Time == 0 && len(h.lineage) == 0 && h.beganAhead() { // an empty backup has only the wrong clock's date
		if next := slices.IndexFunc(h.backups, func(b storedBackup) bool { return b.clock.Time != 0 }); next >= 0 && h.backups[next].written(clocks).Before(from) {
			from = h.backups[next].written(clocks)
		}
	}
	if len(h.lineage) > 0 && h.parent().Forked.IsZero() {
		from = latest(from, h.start())
	}
	return from.UTC()
}

// oldest returns the start of the last window of a history, or the zero time. If that is its only window, the last windows of
// the histories that it has replaced count too.
func (c *catalog) oldest(own *history) time.Time {
	oldest, gapless := own.lastWindowStart()
	for _, h := range c.histories {
		if !gapless || len(h.backups) == 0 || !own.replaces(h) {
			continue
		}
		if from, _ := h.lastWindowStart(); oldest.IsZero() || from.Before(oldest) {
			oldest = from
		}
	}
	return oldest
}

// lastWindowStart returns the start of the last window, and whether there is no other window.
func (h *history) lastWindowStart() (from time.Time, only bool) {
	only = true
	var reached uint64
	for i, b := range h.backups {
		if i == 0 || b.Index > reached {
			from, only, reached = h.windowStart(b, h.measuredClocks()), i == 0, h.spanAfter(b).last
		}
	}
	return from, only
}
