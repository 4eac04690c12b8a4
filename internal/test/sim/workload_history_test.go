package sim_test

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
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// outcome is the outcome of an operation.
type outcome string

const (
	answered   outcome = "answered"    // by the state machine
	notApplied outcome = "not_applied" // certainly without effect
	unknown    outcome = "unknown"
)

// content is a value as the model stores it: "" for none, otherwise a letter for the kind and the
// value as text.
type content string

func contentOf(v quorate.Value) content {
	switch v.Kind() {
	case values.KindInt:
		return content(fmt.Sprintf("i%d", v.Int()))
	case values.KindBytes:
		return content("s" + v.Text())
	case values.KindBool:
		return content(fmt.Sprintf("b%v", v.Bool()))
	case values.KindNone:
		return ""
	}
	return content("?" + v.String())
}

// answer is the result of a command or query, with its revision.
type answer struct {
	Value content      `json:",omitempty"`
	Code  quorate.Code `json:",omitempty"`
	// There is the current value that a conflict reports.
	There content `json:",omitempty"`
	Index uint64
}

// operation is one operation of the history. All attempts with one id are one operation, from the
// first call to the first reply.
type operation struct {
	Number int
	Client int
	Name   string
	Key    string
	Put    content `json:",omitempty"` // of put and cas
	Expect content `json:",omitempty"` // of cas; empty means no value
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
	Outcome          outcome
	Answer           answer
	// Effect is the revision at which it was executed, as far as the final state shows it; 0 if it
	// was not.
	Effect uint64 `json:",omitempty"`
	Tries  []try

	mu sync.Mutex
	// floor is the highest revision of any reply before the first call.
	floor uint64
	call  quorate.Call
}

// try is one attempt of an operation.
type try struct {
	At    string // virtual time of the return
	Node  int
	Said  string
	Index uint64 `json:",omitempty"`
}

// writes reports whether the operation may change the state.
func (o *operation) writes() bool { return o.Name != "get" }

// history holds every operation of a run.
type history struct {
	tick atomic.Int64
	mu   sync.Mutex
	all  []*operation
}

// begin records that a client is about to call.
func (h *history) begin(o *operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	o.Number, o.Called, o.Outcome, o.Returned = len(h.all), h.tick.Add(1), unknown, math.MaxInt64
	h.all = append(h.all, o)
}

// operations is a copy of the list.
func (h *history) operations() []*operation {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]*operation(nil), h.all...)
}

// write writes the history as lines of JSON.
func (h *history) write(to io.Writer) error {
	encoder := json.NewEncoder(to)
	for _, o := range h.operations() {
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
func callOf(o *operation) quorate.Call {
	call := mustCall(commandOf(o), quorate.Once(o.ID), quorate.Stale(o.Stale))
	bridge.Raw(&call).Once = o.Once
	return call
}

func commandOf(o *operation) any {
	key := kv.Key(o.Key)
	switch o.Name {
	case "put":
		return put{key, valueOf(o.Put), o.Token, o.Takes}
	case "cas":
		command := cas{Key: key, Value: valueOf(o.Put), Token: o.Token, Takes: o.Takes}
		if o.Expect != "" {
			command.Expect = new(valueOf(o.Expect))
		}
		return command
	case "inc":
		command := notedInc{Key: key, By: o.By, Token: o.Token, Takes: o.Takes}
		if o.Noted {
			command.Note = new("a note")
		}
		return command
	case "delete":
		return del{key, o.Token, o.Takes}
	}
	return kv.Get{Key: key}
}

// valueOf is the value that a content stands for.
func valueOf(c content) quorate.Value {
	if c[0] == 's' {
		return values.Bytes(string(c[1:]))
	}
	var n int64
	if _, err := fmt.Sscan(string(c[1:]), &n); err != nil {
		panic(err) // a mistake of the simulator
	}
	return values.Int(n)
}

// countOperations counts the operations of a history. It is called after the run.
func countOperations(t *stats, all []*operation) {
	t.calls += len(all)
	for _, o := range all {
		if slices.ContainsFunc(o.Tries, func(one try) bool { return one.Said == string(quorate.CodeTooSlow) }) {
			t.abandoned++
		}
		switch o.Outcome {
		case answered:
			t.answered++
		case unknown:
			t.unknown++
		default:
			t.notApplied++
		}
	}
}
