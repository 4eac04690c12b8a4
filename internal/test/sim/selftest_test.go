package sim_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/sim/checker"
	"github.com/quorate/quorate/internal/test/sim/disk"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/fault"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/workload"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// Tests of the simulator's parts. Planted bugs test the whole.

func TestPlan_DependsOnTheSeedOnly(t *testing.T) {
	plans := make(map[string]uint64)
	for seed := uint64(1); seed <= 50; seed++ {
		first, err := json.Marshal(plan.NewCore(seed))
		if err != nil {
			t.Fatal(err)
		}
		second, _ := json.Marshal(plan.NewCore(seed))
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
	if a, b := draw.Source(7, "faults").Uint64(), draw.Source(7, "links").Uint64(); a == b {
		t.Errorf("two components draw the same number %d", a)
	}
	if a, b := draw.Source(7, "faults").Uint64(), draw.Source(7, "faults").Uint64(); a != b {
		t.Errorf("one component draws %d and then %d", a, b)
	}
}

func TestPlan_SetsClocksOfAMinorityAtMost(t *testing.T) {
	for seed := range uint64(2000) {
		p := plan.NewCore(seed)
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

// historyOf returns the history of one key. An operation that returned at tick 0 has an unknown
// outcome.
func historyOf(key string, ops ...*workload.Operation) []*workload.Operation {
	for i, o := range ops {
		o.Number, o.Key = i, key
		if o.Returned == 0 {
			o.Outcome, o.Returned = workload.Unknown, math.MaxInt64
		} else if o.Outcome == "" {
			o.Outcome = workload.Answered
		}
	}
	return ops
}

func TestLinearizable(t *testing.T) {
	inc := func(called, returned int64, value workload.Content) *workload.Operation {
		return &workload.Operation{Name: "inc", By: 1, Called: called, Returned: returned, Answer: workload.Answer{Value: value, Index: 7}}
	}
	get := func(called, returned int64, value workload.Content) *workload.Operation {
		return &workload.Operation{Name: "get", Called: called, Returned: returned, Answer: workload.Answer{Value: value, Index: 7}}
	}
	denied := inc(1, 2, "")
	denied.Outcome = workload.NotApplied
	missing, gone := get(3, 4, ""), get(4, 5, "")
	missing.Answer.Code, gone.Answer.Code = quorate.CodeNotFound, quorate.CodeNotFound
	for _, c := range []struct {
		name string
		all  []*workload.Operation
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
		if _, wrong, _ := checker.Linearizable(c.all); (wrong == "") != c.fine {
			t.Errorf("%s: %q", c.name, wrong)
		}
	}
}

func TestOutdatedDisk_ReportsOnlyWhatIsNew(t *testing.T) {
	p, image := plan.Plan{SegmentBytes: 4 << 10}, vfs.NewCrashableMem()
	for n := uint64(1); n <= 2; n++ {
		var got []string
		d := fault.NewOutdatedDisk(image, p, func(action string) { got = append(got, action) })
		log, err := wal.Open(wal.Options{FS: d, Dir: disk.LogDir, Group: 1, SegmentBytes: p.SegmentBytes})
		if err != nil {
			t.Fatal(err)
		}
		err = errors.Join(log.Append([]wal.Entry{{Index: n, Term: n}}), log.SaveVote(wal.Vote{Term: n, VotedTerm: n, Candidate: []byte("a")}))
		image = disk.CopyOf(image) // before Close, so the last batch has the entry
		got = slices.Compact(got)  // the file has two copies of the vote
		want := []string{fmt.Sprint("stores ", disk.NewRecord(n, n, 0, nil, nil)), fmt.Sprintf("votes in term %d for a", n)}
		if err = errors.Join(err, log.Close()); err != nil || !slices.Equal(got, want) {
			t.Errorf("start %d: got %q, %v, want %q", n, got, err, want)
		}
	}
}

func TestSimulation_CheckEffect(t *testing.T) {
	success, conflict := workload.Answer{Value: "i1", Index: 4}, workload.Answer{Code: quorate.CodeConflict, Index: 4}
	for _, c := range []struct {
		name      string
		outcome   workload.Outcome
		answer    workload.Answer
		revisions []uint64
		want      string
	}{
		{"answered and there", workload.Answered, success, []uint64{4}, ""},
		{"answered and not there", workload.Answered, success, nil, "durability"},
		{"there at another revision", workload.Answered, success, []uint64{5}, "durability"},
		{"there twice", workload.Answered, success, []uint64{4, 9}, "once"},
		{"unknown and there twice", workload.Unknown, workload.Answer{}, []uint64{4, 9}, "once"},
		{"unknown and there", workload.Unknown, workload.Answer{}, []uint64{4}, ""},
		{"refused and there", workload.NotApplied, workload.Answer{}, []uint64{4}, "outcome"},
		{"refused", workload.NotApplied, workload.Answer{}, nil, ""},
		{"an error and there", workload.Answered, conflict, []uint64{4}, "outcome"},
		{"an error", workload.Answered, conflict, nil, ""},
	} {
		w := world.New(plan.Plan{})
		checker.CheckEffect(w, &workload.Operation{Name: "put", Outcome: c.outcome, Answer: c.answer}, c.revisions)
		got := ""
		for _, v := range w.Findings() {
			got += v.Check
		}
		if got != c.want {
			t.Errorf("%s: the check that fails is %q, want %q", c.name, got, c.want)
		}
	}
}

func TestCheckOrder(t *testing.T) {
	at := func(revision uint64, o *workload.Operation) *workload.Operation {
		o.Effect, o.Answer.Index, o.Outcome = revision, revision, workload.Answered
		return o
	}
	inc := func(revision uint64, value workload.Content) *workload.Operation {
		return at(revision, &workload.Operation{Name: "inc", By: 1, Answer: workload.Answer{Value: value}})
	}
	get := func(revision uint64, value workload.Content) *workload.Operation {
		return at(revision, &workload.Operation{Name: "get", Answer: workload.Answer{Value: value}})
	}
	lost := &workload.Operation{Name: "inc", By: 1, Outcome: workload.Unknown, Effect: 6}
	for _, c := range []struct {
		name string
		all  []*workload.Operation
		fine bool
	}{
		{"each sees the ones before it", []*workload.Operation{get(7, "i2"), inc(7, "i2"), inc(3, "i1"), get(5, "i1")}, true},
		{"a lost update", []*workload.Operation{inc(3, "i1"), inc(7, "i1")}, false},
		{"a read of an older state", []*workload.Operation{inc(3, "i1"), inc(7, "i2"), get(8, "i1")}, false},
		{"one of unknown outcome counts", []*workload.Operation{inc(3, "i1"), lost, get(8, "i2")}, true},
	} {
		if wrong := checker.CheckOrder(c.all); (wrong == "") != c.fine {
			t.Errorf("%s: %q", c.name, wrong)
		}
	}
}

func TestFindTimeGoingBack(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	for _, c := range []struct {
		name string
		all  []workload.Moment
		fine bool
	}{
		{"one after the other", []workload.Moment{{Revision: 2, Query: false, Now: at(6)}, {Revision: 1, Query: true, Now: at(7)}, {Revision: 1, Query: false, Now: at(5)}}, true},
		{"a command before the one before it", []workload.Moment{{Revision: 1, Query: false, Now: at(5)}, {Revision: 2, Query: false, Now: at(4)}}, false},
		{"a query before what it saw", []workload.Moment{{Revision: 1, Query: true, Now: at(4)}, {Revision: 1, Query: false, Now: at(5)}}, false},
	} {
		if two := workload.FindTimeGoingBack(c.all); (two == nil) != c.fine {
			t.Errorf("%s: %+v", c.name, two)
		}
	}
}

func TestSimulation_CheckLife(t *testing.T) {
	for _, c := range []struct {
		name string
		seen service.Lifetime
		want string
	}{
		{"as much left as can be", service.Lifetime{Found: true, Left: 6 * time.Second}, ""},
		{"less than must be left", service.Lifetime{Found: true, Left: 5 * time.Second}, "early"},
		{"gone", service.Lifetime{}, "early"},
		{"more left than there was", service.Lifetime{Found: true, Left: 30 * time.Second}, "late"},
	} {
		w := world.New(plan.Plan{})
		w.Began = time.Now().Add(-4 * time.Second) // it was asked for then
		workload.CheckLife(w, &workload.TimedKey{Name: "lease", TTL: 10 * time.Second}, 4*time.Second, c.seen)
		got := ""
		for _, v := range w.Findings() {
			got += v.Check
		}
		if got != c.want {
			t.Errorf("%s: the check that fails is %q, want %q", c.name, got, c.want)
		}
	}
}

func TestSimulation_CheckMerges(t *testing.T) {
	w := world.New(plan.Plan{})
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
		w.Committed[e.index] = disk.NewRecord(e.index, e.term, 0, e.Append(nil), nil)
	}
	w.Revisions = map[uint64]uint64{2: 3, 4: 4, 6: 5, 57: 110}
	if skipped := checker.CheckMerges(w); skipped != 2 || len(w.Findings()) > 0 {
		t.Errorf("%d entries were skipped, want 2: %v", skipped, w.Findings())
	}
	w.Revisions[6] = 6
	if checker.CheckMerges(w); len(w.Findings()) != 1 || w.Findings()[0].Check != "merge" {
		t.Errorf("a node that merged what it should skip: %v", w.Findings())
	}
}

func TestSimulation_CheckMembership(t *testing.T) {
	for _, tt := range []struct {
		name   string
		voters []string // of one configuration after the other; the others are learners
		wants  string   // who is removed on request; in upper case if the answer was not_applied
		fine   bool
	}{
		{"a standby takes the place of a voter", []string{"abc", "ab", "abd"}, "", true},
		{"a member is removed", []string{"abcd", "abc", "ab"}, "cd", true},
		{"a refused removal takes effect", []string{"abc", "ab"}, "C", false},
		{"a refused removal has no effect", []string{"abc", "abc"}, "C", true},
		{"two voters for one standby", []string{"abcde", "abcd", "abc"}, "", false},
		{"a removed member returns", []string{"abc", "ab", "abc"}, "c", false},
	} {
		w := world.New(plan.Plan{})
		for i, id := range "abcdef" {
			w.Disks[string(id)] = world.NewDiskState(i)
			w.Machines = append(w.Machines, &world.Machine{Index: i})
			if strings.ContainsRune(strings.ToLower(tt.wants), id) {
				w.Requested[string(id)] = strings.ContainsRune(tt.wants, id)
			}
		}
		for i, voters := range tt.voters {
			var servers strings.Builder
			for _, id := range voters + "f" {
				suffrage := "\x00"
				if id == 'f' {
					suffrage = "\x01"
				}
				servers.WriteString("\x82\xa8Suffrage" + suffrage + "\xa2ID\xa1" + string(id))
			}
			data := append([]byte("\x81\xa7Servers"), 0x90|byte(len(voters)+1))
			w.Committed[uint64(i)] = disk.NewRecord(uint64(i), 1, disk.ConfigurationKind, append(data, servers.String()...), nil)
		}
		if checker.CheckMembership(w); (len(w.Findings()) == 0) != tt.fine {
			t.Errorf("%s: %v", tt.name, w.Findings())
		}
	}
}

func TestDisplacedEntries_ExplainNoOtherGap(t *testing.T) {
	var d checker.DisplacedEntries
	d.Note(0, 10, 10<<20, 0)
	d.Note(0, 20, 10<<20, 100<<20)
	d.Note(0, 30, 1<<20, 100<<20)
	for gap, want := range map[string]bool{"10 to 19 are missing": true, "9 to 19 are missing": false, "10 to 20 are missing": false, "10 to 19 are damaged": false} {
		if got := d.Explain(errors.New("memory: the log entries " + gap)); got != want {
			t.Errorf("%s: explained is %t", gap, got)
		}
	}
}
