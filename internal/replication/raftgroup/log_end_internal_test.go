package raftgroup

import (
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage/wal"
)

// A leader that was cut off may have written all of its newest entries without a commit.
func TestNewestProven_NotAnEntryInFlight(t *testing.T) {
	for _, c := range []struct {
		commands int
		apart    time.Duration
		want     uint64 // 1 is the no-op entry
	}{
		{0, 0, 0},
		{1, 0, 1},
		{statemachine.WindowMax, time.Millisecond, 1},
		{statemachine.WindowMax + 5, time.Millisecond, 6},
		{8, statemachine.FlightTimeMax / 2, 7},
		{8, time.Second, 8},
	} {
		log, err := wal.Open(wal.Options{FS: vfs.NewMem(), Dir: "wal", Group: 1, SegmentBytes: 64 << 10})
		if err != nil {
			t.Fatal(err)
		}
		entries := []wal.Entry{{Index: 1, Term: 2, Data: statemachine.NoOpAfterGap(2, 0)}}
		for i := range c.commands {
			h := entry.Header{Term: 2, Base: uint64(1 + i), Count: 1, Time: logtime.Time(1).Add(time.Duration(i) * c.apart)}
			entries = append(entries, wal.Entry{Index: uint64(2 + i), Term: 2, Data: h.Append(nil)})
		}
		err = log.Append(entries)
		if got := newestProven(log, entries[c.commands]).Index; got != c.want {
			t.Errorf("of %d commands that are %v apart, entry %d is proven, want %d", c.commands, c.apart, got, c.want)
		}
		if err := errors.Join(err, log.Close()); err != nil {
			t.Fatal(err)
		}
	}
}
