package backup

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
)

// Entry is an entry of the archived log that changed rows, or finished an upgrade. A Point with its Index or
// its Time refers to the state just before the entry.
type Entry struct {
	History string // id of the cluster that committed it
	Index   uint64
	Time    time.Time
	// Level is the level to which the entry raised the cluster; 0 if it did not.
	Level   int
	Changes []Change
}

// Change is a write to one row.
type Change struct {
	Action Action
	Table  string
	// Key is the key as it is stored. A string is stored as its bytes.
	Key []byte
}

// Action describes what a Change did to its row.
type Action string

// The actions of a Change.
const (
	ActionSet    Action = "set"
	ActionDelete Action = "delete"
	ActionExpire Action = "expire" // the row was given a TTL
)

// Entries returns the archived entries of a service starting at a point, history by history; all of them for
// the zero Point. It omits the clock and the renewals of package lease. An error ends the sequence.
func Entries(ctx context.Context, store Store, service string, since Point) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		c, err := readCatalog(ctx, store, service)
		if err != nil {
			yield(Entry{}, err)
			return
		}
		histories := filter(c.histories, func(h *history) bool { return strings.HasPrefix(h.cluster, since.History) })
		if len(histories) == 0 && since.History != "" {
			yield(Entry{}, fmt.Errorf("there is no log of a cluster %.64q; clusters with a log:%s", since.History, describeAll(c.histories)))
		}
		for _, h := range histories {
			if !h.yieldEntries(ctx, store, since, yield) {
				return
			}
		}
	}
}

// yieldEntries yields the entries of a history from a point on, and reports whether the sequence continues.
func (h *history) yieldEntries(ctx context.Context, store Store, since Point, yield func(Entry, error) bool) bool {
	all := since.Index == 0 && since.Time.IsZero()
	from, clocks := since.Index, h.readClocks(ctx, store)
	if base, ok := h.backupBefore(since, clocks); ok && !all {
		from = max(from, base.Index+1)
	}
	log := replay{store: store, segments: h.segments}
	for _, segment := range h.segments {
		if segment.last < from || segment.last <= log.last {
			continue
		}
		more, err := log.read(ctx, segment, func(e entry.Archived, stamp logtime.State) bool {
			written := clocks.date(stamp)
			if written.IsZero() || !all && !since.reachedBy(e.Index, written) {
				return true
			}
			described, err := describeEntry(e, written)
			if err == nil && len(described.Changes) == 0 && described.Level == 0 {
				return true
			}
			described.History = h.cluster
			return yield(described, err) && err == nil
		})
		if err != nil {
			yield(Entry{}, err)
		}
		if err != nil || !more {
			return false
		}
	}
	return true
}

// describeEntry returns which rows an entry has written.
func describeEntry(e entry.Archived, written time.Time) (Entry, error) {
	h, writes, err := entry.Read(e.Data)
	if err != nil {
		return Entry{}, err
	}
	described := Entry{Index: e.Index, Time: written, Level: int(h.Level)}
	decoder := entry.NewWriteDecoder(writes, nil)
	for one, ok := decoder.Next(); ok; one, ok = decoder.Next() {
		var action Action
		switch space := storage.Space(one.Key[0]); {
		case bytes.HasPrefix(one.Key[1:], []byte(index.Prefix)), bytes.HasPrefix(one.Key[1:], []byte(schema.Prefix)),
			bytes.HasPrefix(one.Key[1:], []byte(schema.LinkPrefix)), storage.IsMembershipKey(one.Key[1:]):
			continue // indexes and recorded shapes would crowd out the rows
		case space == storage.Data && one.Deleted:
			action = ActionDelete
		case space == storage.Data:
			action = ActionSet
		case space == storage.Expiry && !one.Deleted:
			action = ActionExpire
		default:
			continue
		}
		table, key, _ := bytes.Cut(one.Key[1:], []byte{0})
		described.Changes = append(described.Changes, Change{action, string(table), bytes.Clone(key)})
	}
	described.Changes = withoutUpkeep(described.Changes)
	return described, decoder.Err()
}
