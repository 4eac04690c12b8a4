package quoratetest

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/quorate/quorate"
)

// operation is a call with its answer. Attempts under one id are one operation.
type operation struct {
	caller int
	call   any    // as the generator returned it
	text   string // for messages
	part   string
	writes bool
	stale  bool
	// called and returned are ticks of the history, which order all starts and answers.
	called, returned int64
	answer           Answer
	// revision is the one that the answer names.
	revision uint64
	// void is set if the operation had no effect: it was not applied, or is an unanswered query.
	void bool
}

// history records the calls of a round and their answers.
type history struct {
	tick atomic.Int64
	// mu guards the fields below.
	mu  sync.Mutex
	all []*operation
	// unknown counts the commands of unknown outcome in each part. Each may have taken effect at
	// any later time, and the time to check the history grows exponentially with them.
	unknown map[string]int
	// refusal says why the last dropped operation was not applied.
	refusal   string
	functions functions
}

func newHistory() *history { return &history{unknown: make(map[string]int)} }

// begin records the start of an operation.
func (h *history) begin(o *operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	o.called, o.returned = h.tick.Add(1), math.MaxInt64
	h.all = append(h.all, o)
}

// finish records the reply to an operation, or that its outcome is unknown.
func (h *history) finish(o *operation, reply quorate.Reply, known bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !known {
		o.void = !o.writes
		if o.writes {
			h.unknown[o.part]++
		}
		return
	}
	o.returned, o.revision = h.tick.Add(1), reply.Revision
	o.answer = Answer{known: true, value: reply.Value, err: reply.Err}
}

// drop records that an operation was not applied.
func (h *history) drop(o *operation, why error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	o.void = true
	h.refusal = fmt.Sprintf("%s: %v", o.text, why)
}

// lastRefusal says why the last dropped operation was not applied.
func (h *history) lastRefusal() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return cmp.Or(h.refusal, "none")
}

// unknownCount returns how many commands of a part have an unknown outcome.
func (h *history) unknownCount(part string) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.unknown[part]
}

// answers counts operations.
type answers struct {
	commands, queries, stale int // answered ones; queries excludes stale ones
	unknown                  int // commands of unknown outcome
}

func (a answers) all() int { return a.commands + a.queries + a.stale }

// answered counts the operations.
func (h *history) answered() (a answers) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, o := range h.all {
		switch {
		case !o.answer.known && !o.void:
			a.unknown++
		case !o.answer.known:
		case o.stale:
			a.stale++
		case o.writes:
			a.commands++
		default:
			a.queries++
		}
	}
	return a
}

// porcupineMax bounds the time for one part. Porcupine takes milliseconds, or practically forever.
const porcupineMax = 30 * time.Second

// setTimes sets the time of each answer.
func (h *history) setTimes(clock func(revision uint64) time.Time) {
	for _, o := range h.all {
		if o.answer.known {
			o.answer.time = clock(o.revision)
		}
	}
}

// check compares the history with the model, part by part.
func (h *history) check(m untypedModel) error {
	parts := make(map[string][]*operation)
	for _, o := range h.all {
		if !o.void {
			parts[o.part] = append(parts[o.part], o)
		}
	}
	model := m.porcupine()
	for _, part := range slices.Sorted(maps.Keys(parts)) {
		if err := checkRevisions(model, parts[part]); err != nil {
			return err
		}
		if err := checkOrder(model, part, parts[part]); err != nil {
			return err
		}
	}
	return nil
}

// checkRevisions checks that the model allows all answers, stale ones included, in the order of
// their revisions. Commands of unknown outcome may have taken effect anywhere in between. It is
// fast and names the first wrong answer, but does not check that calls took effect between their
// start and their answer.
func checkRevisions(model porcupine.Model, part []*operation) error {
	var known []*operation
	var unknown []porcupine.Operation
	for _, o := range part {
		if o.answer.known {
			known = append(known, o)
		} else {
			unknown = append(unknown, o.interval(0, math.MaxInt64))
		}
	}
	slices.SortFunc(known, func(a, b *operation) int { return cmp.Compare(a.order(), b.order()) })
	operations := make([]porcupine.Operation, len(known))
	for i, o := range known {
		operations[i] = o.interval(int64(2*i+1), int64(2*i+2))
	}
	first := func(count int) []porcupine.Operation { return slices.Concat(unknown, operations[:count]) }
	wrong := func(count int) bool {
		return porcupine.CheckOperationsTimeout(model, first(count), porcupineMax) == porcupine.Illegal
	}
	if wrong(0) || !wrong(len(known)) {
		return nil // no answer is wrong
	}
	count := sort.Search(len(known), wrong)
	o, how := known[count-1], ""
	if o.stale {
		how = " stale"
	}
	return fmt.Errorf("%s was answered%s at revision %d with %v, which the model does not allow after the earlier calls%s",
		o.text, how, o.revision, o.answer, visualize(model, first(count)))
}

// order sorts operations by revision. A query follows the command of its revision.
func (o *operation) order() uint64 {
	if o.writes {
		return 2 * o.revision
	}
	return 2*o.revision + 1
}

// interval returns the operation for porcupine, as one that took effect between two times.
func (o *operation) interval(from, to int64) porcupine.Operation {
	return porcupine.Operation{ClientId: o.caller, Input: o, Output: o.answer, Call: from, Return: to}
}

// checkOrder checks linearizability: the model allows all answers, but for stale ones, in an order
// in which each call took effect between its start and its answer.
func checkOrder(model porcupine.Model, name string, part []*operation) error {
	var operations []porcupine.Operation
	for _, o := range part {
		if !o.stale {
			operations = append(operations, o.interval(o.called, o.returned))
		}
	}
	switch porcupine.CheckOperationsTimeout(model, operations, porcupineMax) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return fmt.Errorf("checking the %[2]d calls on part %[3]q took more than %[1]v: give the model smaller parts, or use fewer callers",
			porcupineMax, len(operations), name)
	}
	return fmt.Errorf("the %d calls on part %q are not linearizable: one took effect before its start or after its answer, or its answer is wrong%s",
		len(operations), name, visualize(model, operations))
}

// visualize writes a drawing of the history to a file, and returns its name for a message.
func visualize(model porcupine.Model, operations []porcupine.Operation) string {
	_, info := porcupine.CheckOperationsVerbose(model, operations, porcupineMax)
	dir, err := os.MkdirTemp("", "quoratetest-")
	if err != nil {
		return ""
	}
	path := filepath.Join(dir, "history.html")
	if err := porcupine.VisualizePath(model, info, path); err != nil {
		return ""
	}
	return "; see " + path
}

// porcupine returns the model for porcupine.
func (m untypedModel) porcupine() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return m.init },
		Step: func(state, input, output any) (bool, any) {
			next, ok := m.step(state, input.(*operation).call, output.(Answer))
			return ok, next
		},
		Equal: m.equal,
		DescribeOperation: func(input, output any) string {
			return fmt.Sprintf("%s: %v", input.(*operation).text, output.(Answer))
		},
		DescribeState: func(state any) string { return strings.TrimSpace(fmt.Sprintf("%+v", state)) },
	}
}
