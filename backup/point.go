package backup

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Point is a moment in a location: just before the log entry with an index, or before the first entry at or after a
// time. With neither, it is the newest state.
type Point struct {
	Index uint64
	Time  time.Time
	// History is the id of a cluster, or a prefix of the id. The default is the history that was live at that point.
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

func formatTime(t time.Time) string { return t.UTC().Format(entryTime) }

// reachedBy reports whether an entry that was written at a time is the point or later. No entry reaches the newest
// state.
func (p Point) reachedBy(index uint64, written time.Time) bool {
	return p.Index > 0 && index >= p.Index || !p.Time.IsZero() && !written.Before(p.Time)
}

var (
	// ErrNoBackups is wrapped by the error of OpenAt for a location without any backup of the service.
	ErrNoBackups = errors.New("there are no regular backups")
	// ErrAmbiguous is wrapped by the error of OpenAt for a point that several histories contain. The error lists
	// them, and Point.History chooses one.
	ErrAmbiguous = errors.New("more than one cluster matches")
)

// choose returns the history of a point.
func (c *catalog) choose(at Point) (*history, error) {
	established := filter(c.histories, func(h *history) bool { return h.established || len(h.backups) > 0 })
	var found []*history
	switch {
	case len(established) == 0:
		return nil, fmt.Errorf("%w of the service %q", ErrNoBackups, c.service)
	case at.History != "":
		found = filter(established, func(h *history) bool { return strings.HasPrefix(h.cluster, at.History) })
		if len(found) == 0 {
			return nil, fmt.Errorf("there is no backup of a cluster %.64q; clusters with backups:%s", at.History, describeAll(established))
		}
	case at.Index > 0:
		found = withEntry(established, at.Index)
	case !at.Time.IsZero():
		found = c.liveAt(at.Time)
	default:
		found = append(c.current(), filter(c.histories, c.mayBeSuccessor)...)
	}
	misdated := len(found) == 0 && !at.Time.IsZero() && slices.ContainsFunc(established, (*history).beganAhead)
	switch {
	case misdated && len(established) == 1 && len(established[0].lineage) == 0: // no other history can have been live
		return established[0], nil
	case misdated:
		return nil, fmt.Errorf("no cluster is known to have run at %s, but the clocks of one were ahead when it began; choose one with --history:%s", at, describeAll(established))
	}
	switch len(found) {
	case 0:
		return nil, fmt.Errorf("there is no backup from before %s; clusters with backups:%s", at, describeAll(established))
	case 1:
		return found[0], nil
	}
	return nil, fmt.Errorf("%w; choose one with --history (serve --restore-history, Point.History):%s", ErrAmbiguous, describeAll(found))
}

// mayBeSuccessor reports whether a cluster that is not established may have a newer state than the current history: it
// came after that history had ended, and did not begin with the same state, or has or had a backup.
func (c *catalog) mayBeSuccessor(h *history) bool {
	if h.established || h.record == nil || h.record.State == Refused {
		return false
	}
	return slices.ContainsFunc(c.current(), func(current *history) bool {
		end, ok := h.record.Found[current.cluster]
		if !ok {
			end, ok = h.record.Replaces[current.cluster]
		}
		sameState := h.parent().Cluster == current.cluster && h.parent().Index >= current.lastIndex()
		return ok && !current.ranSince(end) && (!sameState || h.record.Verified != "")
	})
}

// withEntry returns the histories that have the state before a log entry. If none has, it returns the history that
// ends closest before the entry, so that the error names the missing entries.
func withEntry(histories []*history, index uint64) []*history {
	earlier := filter(histories, func(h *history) bool { return len(h.backups) > 0 && h.backups[0].Index < index })
	var reach uint64
	for _, h := range earlier {
		reach = max(reach, h.lastIndex()+1)
	}
	return filter(earlier, func(h *history) bool { return h.lastIndex()+1 >= min(reach, index) })
}

// liveAt returns the histories that were live at a time. A history stays live after its last heartbeat, until one
// that replaces it exists.
func (c *catalog) liveAt(t time.Time) []*history {
	return filter(c.histories, func(h *history) bool {
		switch {
		case !h.established && (h.record == nil || h.record.State != Current):
			return false
		case t.Before(h.start()):
			// The cluster may have run before it was admitted. Its first backup may have the state of that time.
			return h.established && !t.Before(h.bornAfter(time.Time{}))
		case !t.After(h.alive()):
			return true
		}
		return h.established && !slices.ContainsFunc(c.histories, func(next *history) bool {
			return next.replaces(h) && !t.Before(next.bornAfter(h.alive()))
		})
	})
}

// bornAfter returns the time from which the cluster may have run. If it was restored while its predecessor was still
// alive, that is the time at which it first read the location.
func (h *history) bornAfter(alive time.Time) time.Time {
	switch forked := h.parent().Forked; {
	case forked.After(alive) && forked.Before(h.start()):
		return forked
	case h.record != nil && !h.record.Arrived.IsZero():
		return h.record.Arrived
	}
	return h.start()
}

// describeAll returns a line for each history, each after a line break.
func describeAll(histories []*history) string {
	var text strings.Builder
	for _, h := range histories {
		fmt.Fprintf(&text, "\n  %s  last seen %s", h.cluster, h.alive().UTC().Format(time.RFC3339))
		if len(h.backups) == 0 {
			text.WriteString(", no backup")
		} else {
			fmt.Fprintf(&text, ", since %s, up to log entry %d", h.start().UTC().Format(time.RFC3339), h.lastIndex())
		}
		if parent := h.parent(); parent.Cluster != "" {
			fmt.Fprintf(&text, ", forked from %s at entry %d", parent.Cluster, parent.Index)
		}
	}
	return text.String()
}
