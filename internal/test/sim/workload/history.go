package workload

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// Outcome is the outcome of an operation.
type Outcome string

// The outcomes.
const (
	Answered   Outcome = "answered"    // by the state machine
	NotApplied Outcome = "not_applied" // certainly without effect
	Unknown    Outcome = "unknown"
)

// Content is a value as the model stores it: "" for none, otherwise a letter for the kind and the
// value as text.
type Content string

func contentOf(v quorate.Value) Content {
	switch v.Kind() {
	case values.KindInt:
		return Content(fmt.Sprintf("i%d", v.Int()))
	case values.KindBytes:
		return Content("s" + v.Text())
	case values.KindBool:
		return Content(fmt.Sprintf("b%v", v.Bool()))
	case values.KindNone:
		return ""
	}
	return Content("?" + v.String())
}

// Answer is the result of a command or query, with its revision.
type Answer struct {
	Value Content      `json:",omitempty"`
	Code  quorate.Code `json:",omitempty"`
	// There is the current value that a conflict reports.
	There Content `json:",omitempty"`
	Index uint64
}

// Operation is one operation of the history. All attempts with one id are one operation, from the
// first call to the first reply.
type Operation struct {
	Number int
	Client int
	Name   string
	Key    string
	Put    Content `json:",omitempty"` // of put and cas
	Expect Content `json:",omitempty"` // of cas; empty means no value
	By     int64   `json:",omitempty"` // of inc
	Noted  bool    `json:",omitempty"` // inc with an argument that the older release does not know
	// Token identifies a write in the state. Takes is how long it runs.
	Token int64          `json:",omitempty"`
	Takes time.Duration  `json:",omitempty"`
	ID    quorate.CallID `json:",omitempty"`
	Once  bool           `json:",omitempty"` // without an id: the node chooses one, as for quorate.Do
	Stale time.Duration  `json:",omitempty"` // the age that a read tolerates
	// Called and Returned are ticks of the history: the order in which clients called and received
	// replies, without ties.
	Called, Returned int64
	Outcome          Outcome
	Answer           Answer
	// Effect is the revision at which it was executed, as far as the final state shows it; 0 if it
	// was not.
	Effect uint64 `json:",omitempty"`
	Tries  []try

	mu sync.Mutex
	// floor is the highest revision of any reply before the first call.
	floor uint64
	// leastStale is the smallest Stale in its slice, which applies to the whole slice.
	leastStale time.Duration
	call       quorate.Call
}

// try is one attempt of an operation.
type try struct {
	At    string // virtual time of the return
	Node  int
	Said  string
	Index uint64 `json:",omitempty"`
}

// Writes reports whether the operation may change the state.
func (o *Operation) Writes() bool { return o.Name != "get" }

// History holds every operation of a run.
type History struct {
	tick atomic.Int64
	mu   sync.Mutex
	all  []*Operation
}

// begin records that a client is about to call.
func (h *History) begin(o *Operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	o.Number, o.Called, o.Outcome, o.Returned = len(h.all), h.tick.Add(1), Unknown, math.MaxInt64
	h.all = append(h.all, o)
}

// Operations is a copy of the list.
func (h *History) Operations() []*Operation {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]*Operation(nil), h.all...)
}

// Write writes the history as lines of JSON.
func (h *History) Write(to io.Writer) error {
	encoder := json.NewEncoder(to)
	for _, o := range h.Operations() {
		o.mu.Lock()
		err := encoder.Encode(o)
		o.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

// callOf makes the call of an operation.
func callOf(o *Operation) quorate.Call {
	call := service.MustCall(commandOf(o), quorate.Once(o.ID), quorate.Stale(o.Stale))
	bridge.Raw(&call).Once = o.Once
	return call
}

func commandOf(o *Operation) any {
	key := kv.Key(o.Key)
	switch o.Name {
	case "put":
		return service.Put{Key: key, Value: valueOf(o.Put), Token: o.Token, Takes: o.Takes}
	case "cas":
		command := service.Cas{Key: key, Value: valueOf(o.Put), Token: o.Token, Takes: o.Takes}
		if o.Expect != "" {
			command.Expect = new(valueOf(o.Expect))
		}
		return command
	case "inc":
		command := service.NotedInc{Key: key, By: o.By, Token: o.Token, Takes: o.Takes}
		if o.Noted {
			command.Note = new("a note")
		}
		return command
	case "delete":
		return service.Del{Key: key, Token: o.Token, Takes: o.Takes}
	}
	return kv.Get{Key: key}
}

// valueOf is the value that a content stands for.
func valueOf(c Content) quorate.Value {
	if c[0] == 's' {
		return values.Bytes(string(c[1:]))
	}
	var n int64
	if _, err := fmt.Sscan(string(c[1:]), &n); err != nil {
		panic(err) // a mistake of the simulator
	}
	return values.Int(n)
}

// CountOperations counts the operations of a history. It is called after the run.
func CountOperations(t *world.Stats, all []*Operation) {
	t.Calls += len(all)
	for _, o := range all {
		if slices.ContainsFunc(o.Tries, func(one try) bool { return one.Said == string(quorate.CodeTooSlow) }) {
			t.Abandoned++
		}
		switch o.Outcome {
		case Answered:
			t.Answered++
		case Unknown:
			t.Unknown++
		default:
			t.NotApplied++
		}
	}
}
