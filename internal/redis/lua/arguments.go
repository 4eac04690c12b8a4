package lua

import (
	"fmt"

	"github.com/yuin/gopher-lua"
)

// raise raises an error of a library function. As in Redis, the text begins with the place of the call, unless
// pcall has called the function.
func raise(l *lua.LState, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if caller, ok := l.GetStack(1); ok {
		if _, err := l.GetInfo("S", caller, lua.LNil); err == nil && caller.What != "G" {
			text = l.Where(1) + " " + text
		}
	}
	raiseValue(l, lua.LString(text))
}

// argError raises the error of an invalid argument.
func argError(l *lua.LState, i int, text string) { raise(l, "bad argument #%d to '?' (%s)", i, text) }

// textArgument returns argument i, which must be a string or a number.
func textArgument(l *lua.LState, i int) string {
	if v := l.Get(i); isText(v) {
		return toString(v)
	}
	typeError(l, i, "string")
	return ""
}

// numberArgument returns argument i, which must be a number or a text of one.
func numberArgument(l *lua.LState, i int) lua.LNumber {
	n, ok := toNumber(l.Get(i))
	if !ok {
		typeError(l, i, "number")
	}
	return n
}

func typeError(l *lua.LState, i int, wanted string) {
	got := "no value"
	if i <= l.GetTop() {
		got = l.Get(i).Type().String()
	}
	argError(l, i, wanted+" expected, got "+got)
}
