package world

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/node"
)

// As in figure 8 of the Raft paper, an entry of term 2 is committed in term 4, and replaces one of term 3.
func TestSimulation_CompleteCommitted(t *testing.T) {
	w := New(plan.Plan{})
	for _, terms := range [][]uint64{{1, 2, 4, 4, 4}, {1, 3}, {1, 2, 2}} {
		p := &Machine{World: w, state: NewDiskState(0)}
		for i, term := range terms {
			p.synced(nil, disk.WALRecord{Kind: disk.RecordEntry, LogEntry: disk.NewRecord(uint64(i+1), term, 0, nil, nil)})
		}
	}
	w.Committed[4] = w.entries[disk.Position{Index: 4, Term: 4}]
	w.CompleteCommitted()
	terms := make(map[uint64]uint64)
	for index, r := range w.Committed {
		terms[index] = r.Term
	}
	if want := map[uint64]uint64{1: 1, 2: 2, 3: 4, 4: 4}; !maps.Equal(terms, want) {
		t.Errorf("the terms of the committed entries are %v, want %v", terms, want)
	}
}

func TestSimulation_NewestBefore(t *testing.T) {
	w := &World{}
	w.newestReplies = []newestReply{{10, 3}, {20, 5}, {30, 9}}
	for at, want := range map[time.Duration]uint64{5: 0, 10: 0, 11: 3, 20: 3, 21: 5, 100: 9} {
		if got := w.newestBefore(at); got != want {
			t.Errorf("before %v the newest answer is from %d, not %d", at, got, want)
		}
	}
}

// An outage excuses a late key only if a node has restarted in it and the leader has changed.
func TestSimulation_Lateness_AfterAnOutage(t *testing.T) {
	for _, c := range []struct{ restart, change, excused bool }{{true, true, true}, {false, true, false}, {true, false, false}} {
		w := New(plan.Plan{})
		w.Began, w.led = time.Now().Add(-time.Hour), time.Minute
		if c.restart {
			w.lastStart.Store(int64(2 * time.Minute))
		}
		if c.change {
			w.noteLeaderChange()
		}
		w.noteLeading(node.Status{})
		if late := w.Lateness() + w.UncountedOutage(); (late > time.Minute) != c.excused {
			t.Errorf("%+v: a key may be late by %v", c, late)
		}
	}
}

func TestSimulation_CheckAge(t *testing.T) {
	// Revision 2 was written at 1 s by wall clocks that are 3 s ahead. Revision 3 was acknowledged at 2 s.
	for _, c := range []struct {
		name     string
		revision uint64
		age      time.Duration // at 5 s
		running  time.Duration
		fine     bool
	}{
		{"older than the missing write", 2, 4 * time.Second, time.Hour, true},
		{"newer than the missing write", 2, 2 * time.Second, 0, false},
		{"by the wall clocks", 2, time.Second, 0, true},
		{"by the wall clocks, long after the start", 2, time.Second, time.Hour, false},
		{"a nanosecond off the wall clocks", 2, time.Second + 1, 0, false},
		{"by the date of an entry that the state lacks", 1, time.Second, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := New(plan.Plan{})
			h := entry.Header{Term: 1, Base: 1, Count: 1, Time: 1, Offset: logtime.Offset(w.Began.Add(4*time.Second).UnixNano() - 1)}
			w.transactions[2] = []disk.LogEntry{{Index: 2, Term: 1, Data: h.Append(nil)}}
			time.Sleep(2 * time.Second)
			w.ReplySeen(3)
			time.Sleep(3 * time.Second)
			w.Machines = []*Machine{{World: w, process: &Process{began: w.Now() - c.running}}}
			w.CheckAge(0, 0, c.revision, c.age)
			if fine := len(w.Findings()) == 0; fine != c.fine {
				t.Errorf("%s: found %v", c.name, w.Findings())
			}
		})
	}
}
