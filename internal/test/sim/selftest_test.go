package sim_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/node"
)

// Tests of the simulator's parts. Planted bugs test the whole.

func TestPlan_DependsOnTheSeedOnly(t *testing.T) {
	plans := make(map[string]uint64)
	for seed := uint64(1); seed <= 50; seed++ {
		first, err := json.Marshal(newPlan(seed))
		if err != nil {
			t.Fatal(err)
		}
		second, _ := json.Marshal(newPlan(seed))
		if !bytes.Equal(first, second) {
			t.Errorf("seed %d makes two plans:\n%s\n%s", seed, first, second)
		}
		if other, known := plans[string(first)]; known {
			t.Errorf("seeds %d and %d make the same plan", seed, other)
		}
		plans[string(first)] = seed
	}
}

func TestSource_IsSeparateForEachComponent(t *testing.T) {
	if a, b := source(7, "faults").Uint64(), source(7, "links").Uint64(); a == b {
		t.Errorf("two components draw the same number %d", a)
	}
	if a, b := source(7, "faults").Uint64(), source(7, "faults").Uint64(); a != b {
		t.Errorf("one component draws %d and then %d", a, b)
	}
}

func TestPlan_SetsClocksOfAMinorityAtMost(t *testing.T) {
	for seed := range uint64(2000) {
		p := newPlan(seed)
		set := 0
		for _, c := range p.Clocks {
			if c.Set {
				set++
			}
		}
		if set > (p.Nodes-1)/2 {
			t.Errorf("seed %d sets %d of %d clocks", seed, set, p.Nodes)
		}
	}
}

// The journal must equal the log after every operation, although it sees only writes and syncs.
func TestJournal_MatchesTheWAL(t *testing.T) {
	j := newJournal()
	d := newDisk(vfs.NewCrashableMem(), source(1, "disk"))
	d.onSync = func(m walRecord) { j.apply(m, func() uint64 { return 0 }) }
	d.onBadWrite = func(err error) { t.Error(err) }
	log, err := wal.Open(wal.Options{FS: d, Dir: logDir, Group: 1, SegmentBytes: 4 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	random := source(1, "operations")
	for range 400 {
		first, last := log.FirstIndex(), log.LastIndex()
		switch n := random.IntN(10); {
		case n < 7:
			var entries []wal.Entry
			for i := range 1 + random.Uint64N(4) {
				entries = append(entries, wal.Entry{
					Index: last + 1 + i, Term: 1 + last/10, Kind: uint8(random.IntN(3)),
					Data: fmt.Appendf(nil, "%d%s", random.Uint64(), make([]byte, random.IntN(300))), Extensions: []byte("x"),
				})
			}
			err = log.Append(entries)
		case n == 7 && last > 0:
			err = log.TruncateBack(last - random.Uint64N(last-first+1))
		case n == 8 && last > 0:
			err = log.TruncateFront(first + random.Uint64N(last-first+2))
		}
		if err != nil {
			t.Fatal(err)
		}
		mustHold(t, j, log)
	}
	d.fail(failure{syncs: true}) // not once: the log also syncs its next segment, in the background
	if err := log.Append([]wal.Entry{{Index: log.LastIndex() + 1, Term: 1000}}); !errors.Is(err, errDisk) {
		t.Fatalf("Append on a broken disk = %v", err)
	}
	if _, last := j.bounds(); last > log.LastIndex() {
		t.Errorf("the journal holds entry %d, whose sync failed", last)
	}
}

// mustHold checks that a journal and a log hold the same entries.
func mustHold(t *testing.T, j *journal, log *wal.Log) {
	t.Helper()
	if len(j.live) == 0 && log.LastIndex() == 0 {
		return
	}
	if first, last := j.bounds(); first != log.FirstIndex() || last != log.LastIndex() || uint64(len(j.live)) != last-first+1 {
		t.Fatalf("the journal holds %d entries, %d to %d; the log %d to %d", len(j.live), first, last, log.FirstIndex(), log.LastIndex())
	}
	for i := log.FirstIndex(); i <= log.LastIndex(); i++ {
		e, err := log.Entry(i)
		if err != nil {
			t.Fatal(err)
		}
		if r, _, _ := j.at(i); !r.same(newRecord(e.Index, e.Term, e.Kind, e.Data, e.Extensions)) {
			t.Fatalf("the journal holds %v at %d", r, i)
		}
	}
}

func TestJournal_Restart_FindsLostEntries(t *testing.T) {
	j := newJournal()
	var all []logEntry
	for i := uint64(1); i <= 5; i++ {
		r := newRecord(i, 1, 0, []byte{byte(i)}, nil)
		all = append(all, r)
		j.apply(walRecord{recordEntry, r}, nil)
	}
	if lost, ok := j.restart(all[:4], 0); ok || lost.index != 5 {
		t.Errorf("a disk without entry 5: lost %v, %v", lost, ok)
	}
	for _, r := range all[4:] {
		j.apply(walRecord{recordEntry, r}, nil)
	}
	if lost, ok := j.restart(all[2:], 2); !ok {
		t.Errorf("a disk with a snapshot at 2: lost %v", lost)
	}
	if lost, ok := j.restart(nil, 4); ok || lost.index != 5 {
		t.Errorf("a disk with nothing but a snapshot at 4: lost %v, %v", lost, ok)
	}
}

// historyOf returns the history of one key. An operation that returned at tick 0 has an unknown
// outcome.
func historyOf(key string, ops ...*operation) []*operation {
	for i, o := range ops {
		o.Number, o.Key = i, key
		if o.Returned == 0 {
			o.Outcome, o.Returned = unknown, math.MaxInt64
		} else if o.Outcome == "" {
			o.Outcome = answered
		}
	}
	return ops
}

func TestLinearizable(t *testing.T) {
	inc := func(called, returned int64, value content) *operation {
		return &operation{Name: "inc", By: 1, Called: called, Returned: returned, Answer: answer{Value: value, Index: 7}}
	}
	get := func(called, returned int64, value content) *operation {
		return &operation{Name: "get", Called: called, Returned: returned, Answer: answer{Value: value, Index: 7}}
	}
	denied := inc(1, 2, "")
	denied.Outcome = notApplied
	missing, gone := get(3, 4, ""), get(4, 5, "")
	missing.Answer.Code, gone.Answer.Code = quorate.CodeNotFound, quorate.CodeNotFound
	for _, c := range []struct {
		name string
		all  []*operation
		fine bool
	}{
		{"one after the other", historyOf("a", inc(1, 2, "i1"), inc(3, 4, "i2"), get(5, 6, "i2")), true},
		{"a stale read", historyOf("b", inc(1, 2, "i1"), inc(3, 4, "i2"), get(5, 6, "i1")), false},
		{"a write counted twice", historyOf("c", inc(1, 2, "i1"), inc(3, 4, "i3")), false},
		{"an unknown write that took effect", historyOf("d", inc(1, 0, ""), get(3, 4, "i1")), true},
		{"an unknown write that did not", historyOf("e", inc(1, 0, ""), missing), true},
		{"an unknown write that came and went", historyOf("f", inc(1, 0, ""), get(2, 3, "i1"), gone), false},
		{"a write that was not applied and took effect", historyOf("g", denied, get(3, 4, "i1")), false},
	} {
		if _, wrong, _ := linearizable(c.all); (wrong == "") != c.fine {
			t.Errorf("%s: %q", c.name, wrong)
		}
	}
}

func TestOutdatedDisk_ReportsOnlyWhatIsNew(t *testing.T) {
	p, image := plan{SegmentBytes: 4 << 10}, vfs.NewCrashableMem()
	for n := uint64(1); n <= 2; n++ {
		var got []string
		d := newOutdatedDisk(image, p, func(action string) { got = append(got, action) })
		log, err := wal.Open(wal.Options{FS: d, Dir: logDir, Group: 1, SegmentBytes: p.SegmentBytes})
		if err != nil {
			t.Fatal(err)
		}
		err = errors.Join(log.Append([]wal.Entry{{Index: n, Term: n}}), log.SaveVote(wal.Vote{Term: n, VotedTerm: n, Candidate: []byte("a")}))
		image = copyOf(image)     // before Close, so the last batch has the entry
		got = slices.Compact(got) // the file has two copies of the vote
		want := []string{fmt.Sprint("stores ", newRecord(n, n, 0, nil, nil)), fmt.Sprintf("votes in term %d for a", n)}
		if err = errors.Join(err, log.Close()); err != nil || !slices.Equal(got, want) {
			t.Errorf("start %d: got %q, %v, want %q", n, got, err, want)
		}
	}
}

func TestSimulation_NewestBefore(t *testing.T) {
	w := &simulation{}
	w.newestReplies = []newestReply{{10, 3}, {20, 5}, {30, 9}}
	for at, want := range map[time.Duration]uint64{5: 0, 10: 0, 11: 3, 20: 3, 21: 5, 100: 9} {
		if got := w.newestBefore(at); got != want {
			t.Errorf("before %v the newest answer is from %d, not %d", at, got, want)
		}
	}
}

func TestSimulation_CheckEffect(t *testing.T) {
	success, conflict := answer{Value: "i1", Index: 4}, answer{Code: quorate.CodeConflict, Index: 4}
	for _, c := range []struct {
		name      string
		outcome   outcome
		answer    answer
		revisions []uint64
		want      string
	}{
		{"answered and there", answered, success, []uint64{4}, ""},
		{"answered and not there", answered, success, nil, "durability"},
		{"there at another revision", answered, success, []uint64{5}, "durability"},
		{"there twice", answered, success, []uint64{4, 9}, "once"},
		{"unknown and there twice", unknown, answer{}, []uint64{4, 9}, "once"},
		{"unknown and there", unknown, answer{}, []uint64{4}, ""},
		{"refused and there", notApplied, answer{}, []uint64{4}, "outcome"},
		{"refused", notApplied, answer{}, nil, ""},
		{"an error and there", answered, conflict, []uint64{4}, "outcome"},
		{"an error", answered, conflict, nil, ""},
	} {
		w := newSimulation(plan{})
		w.checkEffect(&operation{Name: "put", Outcome: c.outcome, Answer: c.answer}, c.revisions)
		got := ""
		for _, v := range w.findings() {
			got += v.check
		}
		if got != c.want {
			t.Errorf("%s: the check that fails is %q, want %q", c.name, got, c.want)
		}
	}
}

func TestCheckOrder(t *testing.T) {
	at := func(revision uint64, o *operation) *operation {
		o.Effect, o.Answer.Index, o.Outcome = revision, revision, answered
		return o
	}
	inc := func(revision uint64, value content) *operation {
		return at(revision, &operation{Name: "inc", By: 1, Answer: answer{Value: value}})
	}
	get := func(revision uint64, value content) *operation {
		return at(revision, &operation{Name: "get", Answer: answer{Value: value}})
	}
	lost := &operation{Name: "inc", By: 1, Outcome: unknown, Effect: 6}
	for _, c := range []struct {
		name string
		all  []*operation
		fine bool
	}{
		{"each sees the ones before it", []*operation{get(7, "i2"), inc(7, "i2"), inc(3, "i1"), get(5, "i1")}, true},
		{"a lost update", []*operation{inc(3, "i1"), inc(7, "i1")}, false},
		{"a read of an older state", []*operation{inc(3, "i1"), inc(7, "i2"), get(8, "i1")}, false},
		{"one of unknown outcome counts", []*operation{inc(3, "i1"), lost, get(8, "i2")}, true},
	} {
		if wrong := checkOrder(c.all); (wrong == "") != c.fine {
			t.Errorf("%s: %q", c.name, wrong)
		}
	}
}

func TestFindTimeGoingBack(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	for _, c := range []struct {
		name string
		all  []moment
		fine bool
	}{
		{"one after the other", []moment{{2, false, at(6)}, {1, true, at(7)}, {1, false, at(5)}}, true},
		{"a command before the one before it", []moment{{1, false, at(5)}, {2, false, at(4)}}, false},
		{"a query before what it saw", []moment{{1, true, at(4)}, {1, false, at(5)}}, false},
	} {
		if two := findTimeGoingBack(c.all); (two == nil) != c.fine {
			t.Errorf("%s: %+v", c.name, two)
		}
	}
}

// An outage excuses a late key only if a node has restarted in it and the leader has changed.
func TestSimulation_Lateness_AfterAnOutage(t *testing.T) {
	for _, c := range []struct{ restart, change, excused bool }{{true, true, true}, {false, true, false}, {true, false, false}} {
		w := newSimulation(plan{})
		w.began, w.led = time.Now().Add(-time.Hour), time.Minute
		if c.restart {
			w.lastStart.Store(int64(2 * time.Minute))
		}
		if c.change {
			w.noteLeaderChange()
		}
		w.noteLeading(node.Status{})
		if late := w.lateness() + w.uncountedOutage(); (late > time.Minute) != c.excused {
			t.Errorf("%+v: a key may be late by %v", c, late)
		}
	}
}

func TestSimulation_CheckLife(t *testing.T) {
	for _, c := range []struct {
		name string
		seen lifetime
		want string
	}{
		{"as much left as can be", lifetime{Found: true, Left: 6 * time.Second}, ""},
		{"less than must be left", lifetime{Found: true, Left: 5 * time.Second}, "early"},
		{"gone", lifetime{}, "early"},
		{"more left than there was", lifetime{Found: true, Left: 30 * time.Second}, "late"},
	} {
		w := newSimulation(plan{})
		w.began = time.Now().Add(-4 * time.Second) // it was asked for then
		w.checkLife(&timedKey{name: "lease", ttl: 10 * time.Second}, 4*time.Second, c.seen)
		got := ""
		for _, v := range w.findings() {
			got += v.check
		}
		if got != c.want {
			t.Errorf("%s: the check that fails is %q, want %q", c.name, got, c.want)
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
			w := newSimulation(plan{})
			h := entry.Header{Term: 1, Base: 1, Count: 1, Time: 1, Offset: logtime.Offset(w.began.Add(4*time.Second).UnixNano() - 1)}
			w.transactions[2] = []logEntry{{index: 2, term: 1, data: h.Append(nil)}}
			time.Sleep(2 * time.Second)
			w.replySeen(3)
			time.Sleep(3 * time.Second)
			w.machines = []*machine{{sim: w, process: &process{began: w.now() - c.running}}}
			w.checkAge(0, 0, c.revision, c.age)
			if fine := len(w.findings()) == 0; fine != c.fine {
				t.Errorf("%s: found %v", c.name, w.findings())
			}
		})
	}
}

func TestSimulation_CheckMerges(t *testing.T) {
	w := newSimulation(plan{})
	for _, e := range []struct {
		index, term uint64
		entry.Header
	}{
		{1, 1, entry.Header{NoOp: true, Term: 1}},            // revision 1
		{2, 1, entry.Header{Term: 1, Base: 1, Count: 2}},     // 3
		{3, 2, entry.Header{NoOp: true, Term: 2}},            // 4
		{4, 2, entry.Header{Term: 1, Base: 3, Count: 1}},     // made in an earlier term
		{5, 2, entry.Header{Term: 2, Base: 4, Count: 1}},     // 5
		{6, 2, entry.Header{Term: 2, Base: 4, Count: 1}},     // made on a state that has passed
		{57, 2, entry.Header{Term: 2, Base: 100, Count: 10}}, // after a gap
	} {
		w.committed[e.index] = newRecord(e.index, e.term, 0, e.Append(nil), nil)
	}
	w.revisions = map[uint64]uint64{2: 3, 4: 4, 6: 5, 57: 110}
	if skipped := w.checkMerges(); skipped != 2 || len(w.findings()) > 0 {
		t.Errorf("%d entries were skipped, want 2: %v", skipped, w.findings())
	}
	w.revisions[6] = 6
	if w.checkMerges(); len(w.findings()) != 1 || w.findings()[0].check != "merge" {
		t.Errorf("a node that merged what it should skip: %v", w.findings())
	}
}
