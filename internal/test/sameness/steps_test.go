package sameness_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/values"
)

// step is one thing that an operation does. A runner takes it on the product's tables, and a model on maps.
type step struct {
	action action
	table  *table
	index  int // in table.indexes
	key    int // a rank
	row    int // in table.samples
	// expiry is in hours after the epoch. With 0 the row never expires.
	expiry int

	bounds   []bound
	backward bool
	limit    int  // of the rows that a scan visits; 0 for none
	deleting bool // the loop deletes each row that it visits
	brief    bool // the journal omits the rows

	mistake *mistake // for fail
	steps   []step   // for savepoint
}

type action string

const (
	get                 action = "Get"
	find                action = "Index.Get"
	scan                action = "Range"
	scanKeys            action = "Keys"
	scanIndex           action = "Index.Range"
	put                 action = "Put"
	putWithExpiry       action = "PutWithExpiry"
	overwrite           action = "Overwrite"
	overwriteWithExpiry action = "OverwriteWithExpiry"
	replace             action = "Replace"
	remove              action = "Delete"
	add                 action = "Add"
	savepoint           action = "Savepoint"
	innerWrite          action = "Do" // on the DB that runs the operation, which is a mistake
	fail                action = "fail"
)

type bound struct {
	kind boundKind
	key  int // a rank
}

type boundKind int

const (
	from boundKind = iota
	after
	before
	upTo
	equalTo
	prefix
)

var boundNames = []string{"From", "After", "Before", "UpTo", "Equal", "Prefix"}

// epoch is when the clocks of Local and of a bubble start. A seed ends long before the first hour has passed.
var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func expiryTime(hours int) time.Time {
	if hours == 0 {
		return time.Time{}
	}
	return epoch.Add(time.Duration(hours) * time.Hour)
}

// mistake is an error that an operation returns, and what its caller should see.
type mistake struct {
	err  error // nil if the operation does not return
	want failure
}

var (
	errEmpty = quorate.Errorf("empty", "the queue is empty")
	errPlain = errors.New("out of paper")
)

type lockedError struct{}

func (*lockedError) Error() string { return "locked by ann" }

var (
	// misusesTable is not returned: the runner passes a table a bound that does not fit its key.
	misusesTable = &mistake{nil, failure{code: "panicked", message: "a table cannot be used"}}
	panics       = &mistake{nil, failure{code: "panicked", message: "the operation panicked"}}
	rewraps      = &mistake{quorate.Errorf("busy", "%w, so wait", errEmpty), failure{code: "busy", message: "the queue is empty, so wait", is: "errEmpty"}}
	mistakes     = []*mistake{
		misusesTable,
		panics,
		rewraps,
		{errEmpty, failure{code: "empty", message: "the queue is empty", is: "errEmpty"}},
		{
			fmt.Errorf("visa: %w", errEmpty.With(struct{ OpensAt int }{9})),
			failure{code: "empty", message: "visa: the queue is empty", value: `{"opens_at":9}`, is: "errEmpty"},
		},
		{errPlain, failure{code: "failed", message: "out of paper", is: "errPlain"}},
		{fmt.Errorf("door: %w", &lockedError{}), failure{code: "failed", message: "door: locked by ann", as: true}},
		{quorate.Errorf(quorate.CodeNotFound, "no such seat"), failure{code: "not_found", message: "no such seat"}},
		{&quorate.Error{Code: quorate.CodeConflict, Message: "it is 7", Value: values.Int(7)}, failure{code: "conflict", message: "it is 7", value: "7"}},
	}
)

var (
	readActions  = []action{get, find, scan, scan, scanKeys, scanIndex, scanIndex}
	writeActions = []action{put, put, putWithExpiry, putWithExpiry, overwrite, overwriteWithExpiry, replace, replace, remove, add, add, savepoint, savepoint}
)

// drawSteps returns the body of an operation or a savepoint. With a greater depth it is shorter, and nests fewer savepoints.
func drawSteps(random *rand.Rand, tables []*table, writes bool, depth int) []step {
	actions := readActions
	if writes {
		actions = slices.Concat(readActions, writeActions)
	}
	var steps []step
	for count := 1 + random.IntN(8>>depth); len(steps) < count; {
		s := drawStep(random, pick(random, tables), pick(random, actions))
		s.deleting = s.deleting && writes
		switch {
		case s.action == add && s.table.counters == nil, s.usesIndex() && len(s.table.indexes) == 0, s.action == savepoint && depth == 2:
			continue
		case s.action == savepoint:
			s.steps = drawSteps(random, tables, writes, depth+1)
			if random.IntN(2) == 0 {
				s.steps = append(s.steps, step{action: fail, mistake: pick(random, mistakes)})
			}
		}
		steps = append(steps, s)
	}
	if writes && depth == 0 && random.IntN(10) == 0 {
		steps = slices.Insert(steps, random.IntN(len(steps)), step{action: innerWrite})
	}
	return steps
}

func drawStep(random *rand.Rand, t *table, a action) step {
	s := step{
		action: a, table: t, index: random.IntN(max(len(t.indexes), 1)), key: random.IntN(keyCount), row: random.IntN(len(t.samples)),
		expiry: random.IntN(5) - 1, backward: a != scanKeys && random.IntN(2) == 0, limit: pick(random, []int{0, 0, 0, 1, 2}), deleting: random.IntN(8) == 0,
	}
	for range random.IntN(3) {
		s.bounds = append(s.bounds, bound{boundKind(random.IntN(len(boundNames))), random.IntN(keyCount)})
	}
	return s
}

func pick[T any](random *rand.Rand, list []T) T { return list[random.IntN(len(list))] }

func (s step) usesIndex() bool { return s.action == find || s.action == scanIndex }

// shifted returns steps with other keys and rows, so that the calls of one operation differ.
func shifted(steps []step, shift int) []step {
	steps = slices.Clone(steps)
	for i := range steps {
		s := &steps[i]
		if s.table == nil {
			continue
		}
		s.key = (s.key + shift) % keyCount
		s.row = (s.row + shift) % len(s.table.samples)
		s.steps = shifted(s.steps, shift)
		s.bounds = slices.Clone(s.bounds)
		for b := range s.bounds {
			s.bounds[b].key = (s.bounds[b].key + shift) % keyCount
		}
	}
	return steps
}

// subject returns the name of the table or index that a step uses.
func (s step) subject() string {
	if s.usesIndex() {
		return s.table.indexes[s.index].name
	}
	return s.table.name
}

func (s step) String() string {
	switch s.action {
	case innerWrite:
		return string(s.action)
	case fail:
		return fmt.Sprintf("fail(%s)", s.mistake.want.message)
	case savepoint:
		return fmt.Sprint(s.action, s.steps)
	case get, find, remove:
		return fmt.Sprintf("%s(%s #%d)", s.action, s.subject(), s.key)
	case scan, scanKeys, scanIndex:
		var bounds string
		for _, b := range s.bounds {
			bounds += fmt.Sprintf(" %s #%d", boundNames[b.kind], b.key)
		}
		return fmt.Sprintf("%s(%s%s backward=%t limit=%d deleting=%t)", s.action, s.subject(), bounds, s.backward, s.limit, s.deleting)
	}
	return fmt.Sprintf("%s(%s #%d sample=%d expiry=%dh)", s.action, s.subject(), s.key, s.row, s.expiry)
}

// journal is what an operation has read, with one line for each row.
type journal struct{ strings.Builder }

func (j *journal) note(s step, text any) { fmt.Fprintf(j, "%s: %v\n", s.action, text) }

// noteRow accepts a nil row, for the action scanKeys.
func (j *journal) noteRow(s step, key int, row any, expiry time.Time) {
	j.WriteString(string(s.action) + " " + s.subject() + " #" + strconv.Itoa(key))
	if row != nil && !s.brief {
		j.WriteString(" " + describe(s.table.rowName, row))
	}
	if !expiry.IsZero() {
		j.WriteString(" until " + expiry.Sub(epoch).Round(time.Second).String())
	}
	j.WriteByte('\n')
}

// runner takes steps on the tables of the product.
type runner struct {
	reader quorate.Reader
	tx     *quorate.Tx // nil in a query
	db     quorate.DB  // for innerWrite
	reads  journal
}

func (r *runner) run(steps []step) error {
	for _, s := range steps {
		switch s.action {
		case get:
			row, ok := s.table.typed.get(r.reader, s.key)
			r.noteLookup(s, s.key, row, ok)
		case find:
			key, row, ok := s.table.typed.find(r.reader, s.index, s.key)
			r.noteLookup(s, key, row, ok)
		case scan, scanKeys, scanIndex:
			r.scan(s)
		case add:
			r.reads.note(s, s.table.counters.Add(r.tx, intKeys.keys[s.key], s.table.samples[s.row].(int64)))
		case savepoint:
			r.reads.note(s, failureOf(r.tx.Savepoint(func() error { return r.run(s.steps) })).message)
		case innerWrite:
			_, err := quorate.Do(context.Background(), r.db, mark{Counter: innerMarks})
			r.reads.note(s, quorate.CodeOf(err))
		case fail:
			return r.fail(s.mistake)
		default:
			s.table.typed.write(r.tx, s.action, s.key, s.table.samples[s.row], expiryTime(s.expiry))
		}
	}
	return nil
}

func (r *runner) fail(m *mistake) error {
	switch m {
	case panics:
		panic(errPlain)
	case misusesTable:
		for range marks.Keys(r.reader, quorate.PrefixFields(int64(0), 1)) {
		}
	}
	return m.err
}

func (r *runner) noteLookup(s step, key int, row any, found bool) {
	if found {
		r.reads.noteRow(s, key, row, s.table.typed.expiry(r.reader, key))
	} else {
		r.reads.note(s, "nothing")
	}
}

func (r *runner) scan(s step) {
	visited := 0
	for key, row := range s.table.typed.scan(r.reader, s) {
		r.reads.noteRow(s, key, row, s.table.typed.expiry(r.reader, key))
		if s.deleting {
			s.table.typed.write(r.tx, remove, key, nil, time.Time{})
		}
		if visited++; visited == s.limit {
			break
		}
	}
}
