package backup

import (
	"bytes"
	"context"
	"iter"
	"time"

	"github.com/quorate/quorate/internal/entry"
	"github.com/quorate/quorate/internal/index"
	"github.com/quorate/quorate/internal/storage"
)

// Entry is an entry of the archived log that changed rows, or finished an upgrade. Its Index and its Time are
// both the Point just before it.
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

// Action is what a Change did to its row.
type Action string

// The actions of a Change.
const (
	Set    Action = "set"
	Delete Action = "delete"
	Expire Action = "expire" // the row was given a TTL
)

// Entries returns the archived entries of a service from a point on; all of them for the zero Point. An error
// ends the sequence.
func Entries(ctx context.Context, store Store, service string, since Point) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		if err := readEntries(ctx, store, service, since, yield); err != nil {
			yield(Entry{}, err)
		}
	}
}

func readEntries(ctx context.Context, store Store, service string, since Point, yield func(Entry, error) bool) error {
	names, err := list(ctx, store)
	if err != nil {
		return err
	}
	from, made := since.Index, time.Time{}
	for _, backup := range scheduled(service, names) {
		if backup.made.Add(time.Minute).Before(since.Time) && backup.made.After(made) { // clocks differ by a little
			from, made = backup.index, backup.made
		}
	}
	var last, revision uint64 // of the cluster
	cluster := ""
	stopped := false
	for _, segment := range segments(service, names) {
		if segment.cluster != cluster {
			cluster, last, revision = segment.cluster, 0, 0
		}
		if segment.last < from || segment.last <= last {
			continue
		}
		err := readSegment(ctx, store, segment, func(e entry.Archived) (more bool, err error) {
			if e.Index <= last {
				return true, nil
			}
			var written time.Time
			if written, revision, err = effect(e, revision); err != nil {
				return false, err
			}
			last = e.Index
			if written.IsZero() || since != (Point{}) && !since.reachedBy(e.Index, written) {
				return true, nil
			}
			described, err := describeEntry(e, written)
			if err != nil || len(described.Changes) == 0 && described.Level == 0 {
				return true, err
			}
			described.History = cluster
			more = yield(described, nil)
			stopped = !more
			return more, nil
		})
		if err != nil || stopped {
			return err
		}
	}
	return nil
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
		case bytes.HasPrefix(one.Key[1:], []byte(index.Prefix)):
			continue // they would crowd out the rows
		case space == storage.Data && one.Deleted:
			action = Delete
		case space == storage.Data:
			action = Set
		case space == storage.Expiry && !one.Deleted:
			action = Expire
		default:
			continue
		}
		table, key, _ := bytes.Cut(one.Key[1:], []byte{0})
		described.Changes = append(described.Changes, Change{action, string(table), bytes.Clone(key)})
	}
	return described, decoder.Err()
}
