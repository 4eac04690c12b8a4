package lua

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// stringBytesMax bounds the strings that a script makes. With s=s..s, the last one that fits and all
// before it are far below memoryMax.
const stringBytesMax = 8 << 20

// stringLibrary returns the members of the table string.
func stringLibrary() library {
	l := lua.NewState(lua.Options{SkipOpenLibs: true})
	lib := standard(lua.StringLibName, lua.OpenString, "byte char len sub")
	for name, member := range functions(l, map[string]lua.LGFunction{
		"find":   func(l *lua.LState) int { return find(l, true) },
		"match":  func(l *lua.LState) int { return find(l, false) },
		"gmatch": gmatch, "gfind": gmatch, "gsub": gsub, "rep": rep, "format": format,
		"lower": func(l *lua.LState) int { return changeCase(l, 'A', 'Z') },
		"upper": func(l *lua.LState) int { return changeCase(l, 'a', 'z') },
		"reverse": func(l *lua.LState) int {
			text := []byte(l.CheckString(1))
			tooLong(l, len(text))
			slices.Reverse(text)
			return push(l, lua.LString(text))
		},
	}) {
		lib[name] = member
	}
	lib.takeNumbers(1, math.MaxInt, "char")
	lib.takeNumbers(2, 3, "byte rep sub")
	lib.takeNumbers(3, 3, "find match")
	lib.takeNumbers(4, 4, "gsub")
	return lib
}

// changeCase returns its argument with another case of the letters from first to last. As in C, other
// bytes stay.
func changeCase(l *lua.LState, first, last byte) int {
	mapped := []byte(l.CheckString(1))
	tooLong(l, len(mapped))
	for i, b := range mapped {
		if first <= b && b <= last {
			mapped[i] = b ^ 0x20
		}
	}
	return push(l, lua.LString(mapped))
}

// concat is a..b..c.
func concat(l *lua.LState) int {
	n := l.GetTop()
	texts, bytes := make([]string, n), 0
	for i := range texts {
		v := l.Get(i + 1)
		if !isText(v) {
			return push(l, concatValues(l, n))
		}
		texts[i] = toString(v)
		bytes += len(texts[i])
	}
	tooLong(l, bytes)
	return push(l, lua.LString(strings.Join(texts, "")))
}

// concatValues concatenates the first n values from right to left, with the metamethods of those
// that are no text.
func concatValues(l *lua.LState, n int) lua.LValue {
	right := l.Get(n)
	for i := n - 1; i > 0; i-- {
		checkLimits(l)
		left := l.Get(i)
		if isText(left) && isText(right) {
			a, b := toString(left), toString(right)
			tooLong(l, len(a)+len(b))
			right = lua.LString(a + b)
			continue
		}
		method := l.GetMetaField(left, "__concat")
		if method == lua.LNil {
			method = l.GetMetaField(right, "__concat")
		}
		if method == lua.LNil {
			wrong := left
			if isText(left) {
				wrong = right
			}
			l.RaiseError("attempt to concatenate a %s value", wrong.Type())
		}
		l.Push(method)
		l.Push(left)
		l.Push(right)
		l.Call(2, 1)
		right = l.Get(-1)
		l.Pop(1)
	}
	return right
}

// tableConcat is table.concat(list [, separator [, from [, to]]]).
func tableConcat(l *lua.LState) int {
	list, separator := l.CheckTable(1), l.OptString(2, "")
	var text strings.Builder
	from, to := l.OptInt(3, 1), l.OptInt(4, list.Len())
	for i := from; i <= to; i++ {
		element := list.RawGetInt(i)
		if !isText(element) {
			l.RaiseError("invalid value (%s) at index %d in table for 'concat'", element.Type(), i)
		}
		if i > from {
			text.WriteString(separator)
		}
		part := toString(element)
		tooLong(l, text.Len()+len(part)+len(separator))
		text.WriteString(part)
	}
	return push(l, lua.LString(text.String()))
}

// rep is string.rep(text, n).
func rep(l *lua.LState) int {
	text, n := l.CheckString(1), max(l.CheckInt(2), 0)
	if len(text) > 0 && n > stringBytesMax/len(text) {
		tooLong(l, stringBytesMax+1)
	}
	tooLong(l, len(text)*n)
	return push(l, lua.LString(strings.Repeat(text, min(n, stringBytesMax))))
}

// directive matches a directive of string.format. As in Lua, width and precision have two digits.
var directive = regexp.MustCompile(`^%([-+ #0]*)(\d{0,2})((?:\.\d{0,2})?)([cdiouxXeEfgGqs%])`)

// format is string.format(text, …).
func format(l *lua.LState) int {
	text, next := l.CheckString(1), 2
	var made strings.Builder
	for {
		plain, rest, found := strings.Cut(text, "%")
		made.WriteString(plain)
		if !found {
			break
		}
		parts := directive.FindStringSubmatch("%" + rest[:min(len(rest), 16)])
		if parts == nil {
			l.RaiseError("invalid option or format to 'format'")
		}
		text = rest[len(parts[0])-1:]
		if parts[4] == "%" {
			made.WriteByte('%')
			continue
		}
		made.WriteString(formatOne(l, next, parts))
		tooLong(l, made.Len())
		next++
	}
	return push(l, lua.LString(made.String()))
}

// formatOne formats argument i as the parts of a directive say.
func formatOne(l *lua.LState, i int, parts []string) string {
	options, precision, verb := parts[1]+parts[2], parts[3], parts[4]
	switch verb {
	case "c":
		return string([]byte{byte(checkNumber(l, i))})
	case "d", "i":
		return fmt.Sprintf("%"+options+precision+"d", int64(checkNumber(l, i)))
	case "u":
		return fmt.Sprintf("%"+options+precision+"d", uint64(int64(checkNumber(l, i))))
	case "o", "x", "X":
		return fmt.Sprintf("%"+options+precision+verb, uint64(int64(checkNumber(l, i))))
	case "q":
		return quote(textAt(l, i))
	case "s":
		return formatText(textAt(l, i), parts[1], parts[2], precision)
	}
	n := float64(checkNumber(l, i))
	if math.IsInf(n, 0) || math.IsNaN(n) {
		return fmt.Sprintf("%"+strings.ReplaceAll(parts[1], "0", "")+parts[2]+"s", formatNumber(n, 6))
	}
	if precision == "" {
		precision = ".6"
	}
	return fmt.Sprintf("%"+options+precision+verb, n)
}

// formatText formats a text by its bytes. As in C, a zero byte ends a short one.
func formatText(text, flags, width, precision string) string {
	if precision != "" || len(text) < 100 {
		text, _, _ = strings.Cut(text, "\x00")
	}
	if precision != "" {
		most, _ := strconv.Atoi(precision[1:]) // nothing after the point is 0
		text = text[:min(most, len(text))]
	}
	least, _ := strconv.Atoi(width) // without a width it is 0
	padding := strings.Repeat(" ", max(least-len(text), 0))
	if strings.Contains(flags, "-") {
		return text + padding
	}
	return padding + text
}

// textAt returns argument i, which must be a string or a number.
func textAt(l *lua.LState, i int) string {
	if !isText(l.Get(i)) {
		l.ArgError(i, "string expected, got "+l.Get(i).Type().String())
	}
	return toString(l.Get(i))
}

// quote returns text as a literal of Lua.
func quote(text string) string {
	return `"` + strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", "\\\n", "\r", `\r`, "\x00", `\000`).Replace(text) + `"`
}

// position converts a position of Lua, which counts from 1 or from the end, to an offset.
func position(at, length int) int {
	if at < 0 {
		at += length + 1
	}
	return max(at-1, 0)
}
