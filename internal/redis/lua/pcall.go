package lua

import (
	"errors"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// pcall is pcall(function, …). As in Redis, it returns the text of an error of redis.call.
func pcall(l *lua.LState) int {
	l.CheckAny(1)
	if raised := protectedCall(l); raised != nil {
		if t, ok := raised.(*lua.LTable); ok && isText(t.RawGetString("err")) {
			raised = t.RawGetString("err")
		}
		return push(l, lua.LFalse) + push(l, raised)
	}
	l.Insert(lua.LTrue, 1)
	return l.GetTop()
}

// xpcall is xpcall(function, handler).
func xpcall(l *lua.LState) int {
	handler := l.CheckAny(2)
	l.SetTop(1)
	raised := protectedCall(l)
	if raised == nil {
		l.Insert(lua.LTrue, 1)
		return l.GetTop()
	}
	l.Push(handler)
	l.Push(raised)
	if protectedCall(l) != nil {
		l.Push(lua.LString("error in error handling"))
	}
	l.Insert(lua.LFalse, 1)
	l.SetTop(2)
	return 2
}

// protectedCall calls the first value on the stack with the others, and replaces them by the results. After an
// error the stack is empty, and raised is not nil.
//
// An error detaches all closures of a thread from their variables, also those of the callers of pcall. So the
// call runs in a thread of its own.
func protectedCall(l *lua.LState) (raised lua.LValue) {
	r := runOf(l)
	if r.protected == callDepthMax {
		l.RaiseError("stack overflow")
	}
	if r.protected == len(r.threads) {
		thread, cancel := l.NewThread()
		cancel()
		thread.SetContext(r)
		r.threads = append(r.threads, thread)
	}
	function, _ := l.Get(1).(*lua.LFunction)
	thread, arguments := r.threads[r.protected], l.GetTop()-1
	thread.SetTop(0)
	l.XMoveTo(thread, l.GetTop())
	r.protected++
	err := thread.PCall(arguments, lua.MultRet, nil)
	r.protected--
	if failed, ok := errors.AsType[*lua.ApiError](err); ok {
		if failed.Type == lua.ApiErrorPanic { // closures may still refer to its stack
			r.threads = r.threads[:r.protected]
		}
		if text, ok := failed.Object.(lua.LString); ok && function != nil && function.IsG {
			return lua.LString(strings.TrimPrefix(string(text), " ")) // it follows an empty place
		}
		return failed.Object
	}
	thread.XMoveTo(l, thread.GetTop())
	return nil
}
