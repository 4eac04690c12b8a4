package lua

import (
	"errors"
	"math"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// infinity is math.huge. That of the interpreter is finite.
var infinity = lua.LNumber(math.Inf(1))

// toString returns a value as text. Unlike the interpreter, it formats numbers as Lua does.
func toString(v lua.LValue) string {
	if n, ok := v.(lua.LNumber); ok {
		return formatNumber(float64(n), 14)
	}
	return v.String()
}

// formatNumber is printf("%.<digits>g") of C.
func formatNumber(f float64, digits int) string {
	if n := int64(f); float64(n) == f && n > -1e14 && n < 1e14 && (n != 0 || 1/f > 0) {
		return strconv.FormatInt(n, 10)
	}
	text := strconv.FormatFloat(f, 'g', digits, 64)
	switch text {
	case "+Inf":
		return "inf"
	case "-Inf":
		return "-inf"
	case "NaN":
		return "nan"
	}
	return text
}

// tonumber is tonumber(value [, base]).
func tonumber(l *lua.LState) int {
	v, base := l.CheckAny(1), l.OptInt(2, 10)
	if base < 2 || base > 36 {
		l.ArgError(2, "base out of range")
	}
	if _, ok := v.(lua.LNumber); ok && base == 10 {
		return push(l, v)
	}
	if isText(v) {
		if n, ok := parseNumber(toString(v), base); ok {
			return push(l, lua.LNumber(n))
		}
	}
	return push(l, lua.LNil)
}

func parseNumber(text string, base int) (float64, bool) {
	if len(text) > numberBytesMax {
		return 0, false
	}
	text, _, _ = strings.Cut(text, "\x00") // as in C
	text = strings.ToLower(strings.Trim(text, " \t\n\v\f\r"))
	if digits, hex := strings.CutPrefix(text, "0x"); hex && (base == 10 || base == 16) {
		text, base = digits, 16
	}
	if base != 10 {
		n, err := strconv.ParseUint(text, base, 64)
		return float64(n), err == nil
	}
	if strings.Contains(text, "_") {
		return 0, false
	}
	n, err := strconv.ParseFloat(text, 64)
	return n, err == nil || errors.Is(err, strconv.ErrRange) // as in C, which returns infinity
}

// toNumber returns a value as a number, which may be a text of one. The interpreter's own conversion
// takes "010" for 8.
func toNumber(v lua.LValue) (lua.LNumber, bool) {
	if text, ok := v.(lua.LString); ok {
		n, ok := parseNumber(string(text), 10)
		return lua.LNumber(n), ok
	}
	n, ok := v.(lua.LNumber)
	return n, ok
}

// checkNumber returns argument i, which must be a number or a text of one.
func checkNumber(l *lua.LState, i int) lua.LNumber {
	n, ok := toNumber(l.Get(i))
	if !ok {
		l.TypeError(i, lua.LTNumber)
	}
	return n
}

// asNumber returns its argument, as a number if possible.
func asNumber(l *lua.LState) int {
	if n, ok := toNumber(l.Get(1)); ok {
		return push(l, n)
	}
	return push(l, l.Get(1))
}

// takeNumbers lets functions of a library take texts for their arguments from first to last, which
// are numbers.
func (lib library) takeNumbers(first, last int, names string) {
	l := lua.NewState(lua.Options{SkipOpenLibs: true})
	for name := range strings.FieldsSeq(names) {
		function := lib[name].(*lua.LFunction).GFunction
		lib[name] = l.NewFunction(func(l *lua.LState) int {
			for i := first; i <= min(last, l.GetTop()); i++ {
				if l.Get(i) != lua.LNil {
					l.Replace(i, checkNumber(l, i))
				}
			}
			return function(l)
		})
	}
}

// arithmetic returns the metamethods for texts as operands.
func arithmetic() map[string]lua.LGFunction {
	methods := make(map[string]lua.LGFunction)
	for event, compute := range map[string]func(a, b float64) float64{
		"__add": func(a, b float64) float64 { return a + b },
		"__sub": func(a, b float64) float64 { return a - b },
		"__mul": func(a, b float64) float64 { return a * b },
		"__div": func(a, b float64) float64 { return a / b },
		"__mod": func(a, b float64) float64 { return a - math.Floor(a/b)*b },
		"__pow": math.Pow,
		"__unm": func(a, _ float64) float64 { return -a },
	} {
		methods[event] = func(l *lua.LState) int {
			if l.Get(2) == lua.LNil && event == "__unm" {
				l.SetTop(1)
				l.Push(l.Get(1))
			}
			a, isNumber := toNumber(l.Get(1))
			b, isNumberToo := toNumber(l.Get(2))
			if isNumber && isNumberToo {
				return push(l, lua.LNumber(compute(float64(a), float64(b))))
			}
			right := l.Get(2)
			method := l.GetMetaField(right, event)
			if right.Type() == lua.LTString || method == lua.LNil {
				wrong := right
				if !isNumber {
					wrong = l.Get(1)
				}
				l.RaiseError("attempt to perform arithmetic on a %s value", wrong.Type())
			}
			l.Insert(method, 1)
			l.Call(2, 1)
			return 1
		}
	}
	return methods
}
