package usercode

import (
	"reflect"
	"runtime"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
)

// Inline describes a function that must run on the goroutine of its caller, such as the function of View.
type Inline struct {
	Run
	Call  core.CallInfo
	Limit time.Duration
	// Function is the function whose stack is logged.
	Function any
	// Release, if not nil, frees what the function holds once it is abandoned. It is called on another goroutine.
	Release func()
}

// function stands for each Inline in its Run.
var function quorate.Call

// RunInline calls work, and returns an error if that has exceeded its time limit or has panicked with
// core.ErrAbandoned. Any other panic is logged and continues in the caller.
func (g *Guard) RunInline(in *Inline, work func()) (err error) {
	in.Enter(&function)
	timer := time.AfterFunc(in.Limit, func() {
		marker := runtime.FuncForPC(reflect.ValueOf(in.Function).Pointer()).Name() + "+"
		if g.abandon(&in.Run, 1, in.Call, in.Limit, marker) && in.Release != nil {
			in.Release()
		}
	})
	defer func() {
		timer.Stop()
		in.exit()
		p := recover()
		if p != nil && p != core.ErrAbandoned {
			g.Failed(in.Call, Panicked(in.Call.Operation, p))
			panic(p)
		}
		if p != nil || in.Abandoned() {
			err = tooSlow(in.Call.Operation, in.Limit)
		}
	}()
	work()
	return nil
}

// Watch is RunInline with the time limit of a call, for work that holds nothing.
func (g *Guard) Watch(call core.CallInfo, work func()) error {
	return g.RunInline(&Inline{Call: call, Limit: g.limit, Function: work}, work)
}
