package feed

import (
	"context"
	"slices"

	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/state/statemachine"
)

// recentBytesMax bounds the entries of a recentLog. The largest entry fits.
const recentBytesMax = entry.BytesMax

// recentLog is a Log that keeps the large entries that it has read last. A search visits the entry that it finds up to
// three times before the block is read, and the log reads and verifies a whole entry each time.
type recentLog struct {
	Log
	// kept holds entries of at least blockBytesMax, the oldest first, and bytes is their size.
	kept  []statemachine.Entry
	bytes int
}

// Entry implements Log.
func (l *recentLog) Entry(ctx context.Context, index uint64) (statemachine.Entry, error) {
	if at := slices.IndexFunc(l.kept, func(e statemachine.Entry) bool { return e.Index == index }); at >= 0 {
		return l.kept[at], nil
	}
	e, err := l.Log.Entry(ctx, index)
	if err != nil || len(e.Data) < blockBytesMax {
		return e, err
	}
	l.kept, l.bytes = append(l.kept, e), l.bytes+len(e.Data)
	for l.bytes > recentBytesMax {
		l.bytes -= len(l.kept[0].Data)
		l.kept = slices.Delete(l.kept, 0, 1)
	}
	return e, nil
}

// forget releases the kept entries.
func (l *recentLog) forget() { l.kept, l.bytes = nil, 0 }
