package quoratetest

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/values"
)

// add and read are the operations of a counter, and counter is its model.
type (
	add  struct{ N int64 }
	read struct{}
)

var counter = Model[int64]{
	Step: func(n int64, call any, got Answer) (int64, bool) {
		switch c := call.(type) {
		case add:
			return n + c.N, got.Is(n + c.N)
		}
		return n, got.Is(n)
	},
}.untyped()

// answered returns an operation with its result.
func answered(call any, called, returned, value int64) *operation {
	_, writes := call.(add)
	return &operation{call: call, writes: writes, called: called, returned: returned, answer: Answer{known: true, value: values.Int(value)}}
}

// doubtful returns a command with unknown outcome.
func doubtful(n, called int64) *operation {
	return &operation{call: add{n}, writes: true, called: called, returned: math.MaxInt64}
}

func TestHistory_Check_FindsImpossibleAnswers(t *testing.T) {
	stale := answered(read{}, 5, 6, 0)
	stale.stale = true
	for _, c := range []struct {
		name string
		all  []*operation
		fine bool
	}{
		{"one after the other", []*operation{answered(add{1}, 1, 2, 1), answered(read{}, 3, 4, 1)}, true},
		{"a read of what is over", []*operation{answered(add{1}, 1, 2, 1), answered(read{}, 3, 4, 0)}, false},
		{"a read beside a write", []*operation{answered(add{1}, 1, 4, 1), answered(read{}, 2, 3, 0)}, true},
		{"a stale read of what is over", []*operation{answered(add{1}, 1, 2, 1), stale}, true},
		{"a write counted twice", []*operation{answered(add{1}, 1, 2, 1), answered(read{}, 3, 4, 2)}, false},
		{"a write in doubt that took effect", []*operation{doubtful(1, 1), answered(read{}, 3, 4, 1)}, true},
		{"a write in doubt that did not", []*operation{doubtful(1, 1), answered(read{}, 3, 4, 0)}, true},
		{"a write in doubt that came and went", []*operation{doubtful(1, 1), answered(read{}, 3, 4, 1), answered(read{}, 5, 6, 0)}, false},
		{"a write in doubt that came before it was called", []*operation{answered(read{}, 1, 2, 1), doubtful(1, 3)}, false},
	} {
		if err := checkOrder(counter.porcupine(), "", c.all); (err == nil) != c.fine {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestHistory_Check_UnansweredCommands(t *testing.T) {
	for _, doubt := range []bool{false, true} {
		h, o := newHistory(), doubtful(5, 0)
		h.begin(o)
		if doubt {
			h.finish(o, quorate.Reply{}, false)
		} else {
			h.drop(o, nil)
		}
		h.all = append(h.all, answered(read{}, 3, 4, 5))
		if err := h.check(counter); (err == nil) != doubt {
			t.Errorf("in doubt %t: %v", doubt, err)
		}
	}
}

// at sets the revision of an answer.
func at(revision uint64, o *operation) *operation {
	o.revision, o.text = revision, fmt.Sprintf("%T", o.call)
	return o
}

// outdated returns a stale query.
func outdated(value int64) *operation {
	o := answered(read{}, 90, 91, value)
	o.stale = true
	return o
}

func TestHistory_Check_StaleReadsByRevision(t *testing.T) {
	for revision, value := range []int64{0, 1, 2} {
		for _, says := range []int64{0, 1, 2} {
			all := []*operation{at(2, answered(add{1}, 3, 4, 2)), at(1, answered(add{1}, 1, 2, 1)), at(uint64(revision), outdated(says))}
			if err := checkRevisions(counter.porcupine(), all); (err == nil) != (says == value) {
				t.Errorf("the value at revision %d was %d, and a stale read returned %d: %v", revision, value, says, err)
			}
		}
	}
}

func TestHistory_Check_NamesTheFirstWrongAnswer(t *testing.T) {
	const third = "quoratetest.add was answered at revision 3 with 4, which the model does not allow after the earlier calls"
	for _, c := range []struct {
		name string
		all  []*operation
		want string
	}{
		{"1 and 1 and 1 are 4", []*operation{at(1, answered(add{1}, 1, 2, 1)), at(2, answered(add{1}, 3, 4, 2)), at(3, answered(add{1}, 5, 6, 4)), at(4, answered(add{1}, 7, 8, 5))}, third},
		{"another one may be in doubt", []*operation{at(1, answered(add{1}, 1, 2, 1)), at(2, answered(add{1}, 3, 4, 2)), at(3, answered(add{1}, 5, 6, 4)), doubtful(1, 7)}, ""},
		{"but took effect once", []*operation{at(1, answered(add{1}, 1, 2, 2)), at(2, answered(add{1}, 3, 4, 3)), at(3, answered(add{1}, 5, 6, 5)), doubtful(1, 7)},
			strings.Replace(third, "4", "5", 1)},
	} {
		err := checkRevisions(counter.porcupine(), c.all)
		if (err == nil) != (c.want == "") || err != nil && !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestAnswer_Is_ComparesAsJSON(t *testing.T) {
	number := Answer{known: true, value: values.Uint(7)}
	failure := Answer{known: true, err: quorate.Errorf("closed", "it is closed")}
	var into int64
	for _, c := range []struct {
		name string
		got  bool
		want bool
	}{
		{"a number is itself", number.Is(7), true},
		{"a number is no other", number.Is(8), false},
		{"a number is no text", number.Is("7"), false},
		{"a number is no failure", number.Fails("closed"), false},
		{"a failure is no result", failure.Is(nil), false},
		{"a failure has its code", failure.Fails("closed"), true},
		{"a failure has no other code", failure.Fails("open"), false},
		{"what is unknown may be anything", Answer{}.Is(7) && Answer{}.Fails("closed"), true},
		{"what is unknown has no result", Answer{}.Into(&into), false},
		{"a failure has no result", failure.Into(&into), false},
		{"nothing is nothing", Answer{known: true}.Is(nil), true},
	} {
		if c.got != c.want {
			t.Errorf("%s: %v", c.name, c.got)
		}
	}
	if result := uint64(0); !number.Into(&result) || result != 7 {
		t.Errorf("the result is %d", result)
	}
}

func TestHistory_Check_PartsAreIndependent(t *testing.T) {
	m := counter
	m.part = func(call any) string {
		if c, ok := call.(add); ok && c.N > 10 {
			return "large"
		}
		return "small"
	}
	h := newHistory()
	h.all = []*operation{answered(add{1}, 1, 2, 1), answered(add{11}, 3, 4, 11), answered(add{1}, 5, 6, 2)}
	for _, o := range h.all {
		o.part = m.part(o.call)
	}
	if err := h.check(m); err != nil {
		t.Error(err)
	}
	for _, o := range h.all {
		o.part = ""
	}
	if h.check(counter) == nil {
		t.Error("as one part it can be explained too")
	}
}

func TestAnswerChecker_FindsContradictions(t *testing.T) {
	write, once := quorate.Call{Name: "PUT"}, quorate.Call{Name: "PUT", ID: "a"}
	query, stale := quorate.Call{Name: "GET"}, quorate.Call{Name: "GET", StaleMax: 10}
	answer := func(revision uint64) quorate.Reply { return quorate.Reply{Revision: revision} }
	aged := func(revision uint64, age time.Duration) quorate.Reply {
		return quorate.Reply{Revision: revision, Age: age}
	}
	began, late := callStart{at: time.Now()}, callStart{at: time.Now(), floor: 5}
	old, soon := callStart{at: time.Now().Add(-time.Hour)}, callStart{at: time.Now().Add(time.Hour), floor: 5}
	for _, c := range []struct {
		name  string
		call  quorate.Call
		reply quorate.Reply
		when  callStart
		want  string
	}{
		{"a query that is older than what was heard", query, answer(4), late, "GET [] was answered at revision 4, although revision 5"},
		{"a query that began before that", query, answer(4), began, ""},
		{"a query that is as new", query, answer(5), late, ""},
		{"a command that is as new", write, answer(6), callStart{floor: 6}, "PUT [] was answered at revision 6, although revision 6"},
		{"a command that is newer", write, answer(6), late, ""},
		{"a command at the revision of another", write, answer(5), began, "revision 5 is the answer to both PUT [] and PUT []"},
		{"a command under another id", quorate.Call{Name: "PUT", ID: "b"}, answer(5), began, "revision 5 is the answer to both"},
		{"a repeated answer", once, answer(5), late, ""},
		{"a refusal", write, quorate.Reply{Err: quorate.Errorf(quorate.CodeUnavailable, "")}, late, ""},
		{"a stale query that is old enough", stale, aged(4, 10), old, ""},
		{"a stale query that is older than it says", stale, aged(4, 10), soon, "although revision 5 was answered before that"},
		{"a stale query that is older than is tolerated", stale, aged(9, 11), old, "allows an age of 10ns"},
	} {
		l := newAnswerChecker()
		if err := l.check(once, true, answer(5), callStart{}, false); err != nil {
			t.Fatal(err)
		}
		err := l.check(c.call, c.call.Name == "PUT", c.reply, c.when, c.call.StaleMax > 0)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.name, err)
		}
		if got := l.newest(); got < 5 {
			t.Errorf("%s: the newest revision is %d", c.name, got)
		}
	}
}
