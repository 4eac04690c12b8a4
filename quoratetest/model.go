package quoratetest

import (
	"bytes"
	"fmt"
	"reflect"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/values"
)

// Model is a simple implementation of a service, with a state of type S. CheckLinearizable compares
// the answers of a cluster with it.
type Model[S any] struct {
	// Init is the state before the first call.
	Init S
	// Step applies a call, as the generator returned it, to a state. It returns the next state, and
	// whether the answer is correct. It must not modify the state that it is given.
	//
	//	Step: func(state int64, call any, got quoratetest.Answer) (int64, bool) {
	//		switch call.(type) {
	//		case Take:
	//			return state + 1, got.Is(state + 1)
	//		}
	//		return state, got.Is(state)
	//	},
	Step func(state S, call any, got Answer) (next S, ok bool)
	// Part names the part of the state that a call uses, such as its key. Each part begins as Init
	// and is checked alone, which is much faster. Default: there is only one part.
	Part func(call any) string
	// Equal reports whether two states are the same. Default: reflect.DeepEqual.
	Equal func(a, b S) bool
}

// Answer is the answer to a call. If the answer was lost, the outcome is unknown: the call may
// have taken effect, may do so later, or never. Is and Fails then return true, so that Step
// does not need to handle this case.
type Answer struct {
	known bool
	time  time.Time
	value quorate.Value
	err   error
}

// Known reports whether the caller received the answer.
func (a Answer) Known() bool { return a.known }

// Time returns the log time at which a command ran; for a query, it returns the log time of the newest
// log entry before the query. Rows that expire by then are gone, so a model can include leases. Compare
// it only with the Time of other answers. View.Now, in contrast, is the time of day, and corrections to
// it do not affect when a row expires. Time is zero if the answer was lost.
func (a Answer) Time() time.Time { return a.time }

// Is reports whether the result of the call is, or may have been, the given result.
func (a Answer) Is(result any) bool {
	if !a.known {
		return true
	}
	want, err := values.Of(result)
	if err != nil {
		panic(fmt.Sprintf("quoratetest: a model compares an answer with a %T: %v", result, err))
	}
	return a.err == nil && sameJSON(a.value.As(nil), want)
}

// sameJSON reports whether two values are the same in JSON, where numbers have no Go type.
func sameJSON(a, b quorate.Value) bool {
	left, errLeft := a.AppendJSON(nil)
	right, errRight := b.AppendJSON(nil)
	if errLeft != nil || errRight != nil {
		return a.Equal(b)
	}
	return bytes.Equal(left, right)
}

// Fails reports whether the call failed, or may have failed, with this code.
func (a Answer) Fails(code quorate.Code) bool {
	return !a.known || quorate.CodeOf(a.err) == code
}

// Into stores the result in the variable that target points to. It returns false if the call
// failed, if its answer was lost, or if the result does not fit.
func (a Answer) Into(target any) bool {
	return a.known && a.err == nil && a.value.Into(target) == nil
}

// Err returns the error of the call, or nil.
func (a Answer) Err() error { return a.err }

// String returns the answer as messages show it.
func (a Answer) String() string {
	switch {
	case !a.known:
		return "unknown"
	case a.err != nil:
		return fmt.Sprintf("%s: %v", quorate.CodeOf(a.err), a.err)
	case a.value.Kind() == values.KindNone:
		return "done"
	case a.value.Kind() == values.KindBytes:
		return fmt.Sprintf("%q", a.value.Text())
	}
	return a.value.String()
}

// untypedModel is a Model without its type parameter.
type untypedModel struct {
	init  any
	step  func(state, call any, got Answer) (next any, ok bool)
	part  func(call any) string
	equal func(a, b any) bool
}

func (m Model[S]) untyped() untypedModel {
	e := untypedModel{
		init: m.Init,
		step: func(state, call any, got Answer) (any, bool) { return m.Step(state.(S), call, got) },
		part: m.Part, equal: reflect.DeepEqual,
	}
	if e.part == nil {
		e.part = func(any) string { return "" }
	}
	if m.Equal != nil {
		e.equal = func(a, b any) bool { return m.Equal(a.(S), b.(S)) }
	}
	return e
}
