package lua

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/yuin/gopher-lua"
)

// jsonDepthMax bounds the nesting of JSON, as in Redis.
const jsonDepthMax = 1000

// jsonNull is cjson.null: tables cannot hold nil. All runs share it, and none can change it.
var jsonNull = &lua.LUserData{Metatable: lua.LNil}

// jsonLibrary returns the members of the table cjson, with the results and errors of lua-cjson in Redis. The
// members of objects are in the order in which the script added them, in Redis in any.
func jsonLibrary(l *lua.LState) library {
	return jsonModule(l, func(l *lua.LState) *jsonOptions { return &runOf(l).json })
}

// jsonModule returns the members of cjson, or of a result of cjson.new.
func jsonModule(l *lua.LState, options func(*lua.LState) *jsonOptions) library {
	all := jsonOptionFunctions(options)
	all["encode"] = func(l *lua.LState) int {
		checkSingle(l)
		e := jsonEncoder{state: l, options: options(l)}
		e.value(l.Get(1), 0)
		return push(l, lua.LString(e.String()))
	}
	all["decode"] = func(l *lua.LState) int {
		checkSingle(l)
		return push(l, decodeJSON(l, textArgument(l, 1), options(l)))
	}
	all["new"] = func(l *lua.LState) int {
		own, module := newJSONOptions(), l.NewTable()
		members := jsonModule(l, func(*lua.LState) *jsonOptions { return &own })
		for _, name := range slices.Sorted(maps.Keys(members)) {
			module.RawSetString(name, members[name])
		}
		return push(l, module)
	}
	lib := functions(l, all)
	lib["null"], lib["_NAME"], lib["_VERSION"] = jsonNull, lua.LString("cjson"), lua.LString("2.1.0")
	return lib
}

func checkSingle(l *lua.LState) {
	if l.GetTop() != 1 {
		argError(l, 1, "expected 1 argument")
	}
}

type jsonEncoder struct {
	strings.Builder
	state   *lua.LState
	options *jsonOptions
}

func (e *jsonEncoder) value(v lua.LValue, depth int) {
	if e.Len() > stringBytesMax {
		tooLong(e.state, e.Len()) // a table may contain another one many times
	}
	switch v := v.(type) {
	case lua.LString:
		e.text(string(v))
	case lua.LNumber:
		e.number(float64(v))
	case lua.LBool:
		e.WriteString(strconv.FormatBool(bool(v)))
	case *lua.LNilType:
		e.WriteString("null")
	case *lua.LTable:
		if depth++; depth > min(e.options.encodeDepth, jsonDepthMax) {
			raise(e.state, "Cannot serialise, excessive nesting (%d)", depth)
		}
		e.table(v, depth)
	default:
		if v != lua.LValue(jsonNull) {
			raise(e.state, "Cannot serialise %s: type not supported", v.Type())
		}
		e.WriteString("null")
	}
}

func (e *jsonEncoder) number(n float64) {
	switch invalid := math.IsNaN(n) || math.IsInf(n, 0); {
	case invalid && e.options.encodeInvalid == optionOff:
		raise(e.state, "Cannot serialise number: must not be NaN or Inf")
	case invalid && e.options.encodeInvalid == optionNull:
		e.WriteString("null")
	case math.IsNaN(n):
		e.WriteString("nan")
	default:
		e.WriteString(formatNumber(n, e.options.precision))
	}
}

func (e *jsonEncoder) table(t *lua.LTable, depth int) {
	if n := e.length(t); n > 0 {
		e.WriteByte('[')
		for i := 1; i <= n; i++ {
			if i > 1 {
				e.WriteByte(',')
			}
			e.value(t.RawGetInt(i), depth)
		}
		e.WriteByte(']')
		return
	}
	e.WriteByte('{')
	first := true
	each(t, func(key, v lua.LValue) {
		if !first {
			e.WriteByte(',')
		}
		first = false
		switch key := key.(type) {
		case lua.LNumber:
			e.WriteByte('"')
			e.number(float64(key))
			e.WriteByte('"')
		case lua.LString:
			e.text(string(key))
		default:
			raise(e.state, "Cannot serialise %s: table key must be a number or string", key.Type())
		}
		e.WriteByte(':')
		e.value(v, depth)
	})
	e.WriteByte('}')
}

// length returns the length of a list, or -1 if the table is encoded as an object.
func (e *jsonEncoder) length(t *lua.LTable) int {
	longest, count := 0.0, 0
	each(t, func(key, _ lua.LValue) {
		n, ok := key.(lua.LNumber)
		if !ok || n < 1 || n > math.MaxInt32 || float64(n) != math.Floor(float64(n)) {
			longest = math.Inf(1)
			return
		}
		longest, count = max(longest, float64(n)), count+1
	})
	o := e.options
	sparse := o.sparseRatio > 0 && longest > float64(count)*float64(o.sparseRatio) && longest > float64(o.sparseSafe)
	switch {
	case math.IsInf(longest, 1), sparse && o.sparseConvert == optionOn:
		return -1
	case sparse:
		raise(e.state, "Cannot serialise table: excessively sparse array")
	}
	return int(longest)
}

// each calls f for each member of a table, in the order in which the script added them.
func each(t *lua.LTable, f func(key, v lua.LValue)) {
	for key, v := t.Next(lua.LNil); key != lua.LNil; key, v = t.Next(key) {
		f(key, v)
	}
}

// jsonEscapes has the characters that are escaped with a letter.
var jsonEscapes = map[byte]string{'\b': `\b`, '\t': `\t`, '\n': `\n`, '\f': `\f`, '\r': `\r`, '"': `\"`, '\\': `\\`, '/': `\/`}

func (e *jsonEncoder) text(s string) {
	e.WriteByte('"')
	for i := range len(s) {
		escaped, ok := jsonEscapes[s[i]]
		switch {
		case ok:
			e.WriteString(escaped)
		case s[i] < ' ' || s[i] == 0x7f:
			fmt.Fprintf(e, `\u%04x`, s[i])
		default:
			e.WriteByte(s[i])
		}
	}
	e.WriteByte('"')
}

// jsonToken is a token of JSON. Its kind is the name that errors show.
type jsonToken struct {
	kind  string
	value lua.LValue // of strings, numbers and booleans
	at    int
}

type jsonDecoder struct {
	state   *lua.LState
	options *jsonOptions
	text    string
	at      int
	depth   int
}

func decodeJSON(l *lua.LState, text string, options *jsonOptions) lua.LValue {
	if len(text) > 1 && (text[0] == 0 || text[1] == 0) {
		raise(l, "JSON parser does not support UTF-16 or UTF-32")
	}
	runOf(l).allocated += indexBytes / 2 * len(text) // an element takes two bytes at least
	text, _, _ = strings.Cut(text, "\x00")
	d := jsonDecoder{state: l, options: options, text: text}
	v := d.value(d.next())
	if end := d.next(); end.kind != "T_END" {
		d.fail("the end", end)
	}
	return v
}

func (d *jsonDecoder) fail(expected string, found jsonToken) {
	raise(d.state, "Expected %s but found %s at character %d", expected, found.kind, found.at+1)
}

var jsonSigns = map[byte]string{'{': "T_OBJ_BEGIN", '}': "T_OBJ_END", '[': "T_ARR_BEGIN", ']': "T_ARR_END", ',': "T_COMMA", ':': "T_COLON"}

var jsonWords = map[string]jsonToken{
	"true": {kind: "T_BOOLEAN", value: lua.LTrue}, "false": {kind: "T_BOOLEAN", value: lua.LFalse}, "null": {kind: "T_NULL", value: jsonNull},
}

// next returns the next token.
func (d *jsonDecoder) next() jsonToken {
	for d.at < len(d.text) && strings.IndexByte(" \t\n\r", d.text[d.at]) >= 0 {
		d.at++
	}
	begin := d.at
	if begin == len(d.text) {
		return jsonToken{kind: "T_END", at: begin}
	}
	rest := d.text[begin:]
	if sign, ok := jsonSigns[rest[0]]; ok {
		d.at++
		return jsonToken{kind: sign, at: begin}
	}
	for word, token := range jsonWords {
		if strings.HasPrefix(rest, word) {
			d.at += len(word)
			token.at = begin
			return token
		}
	}
	strict := d.options.decodeInvalid == optionOff
	switch lower := strings.ToLower(rest[:min(3, len(rest))]); {
	case rest[0] == '"':
		return d.stringToken()
	case rest[0] == '-' || '0' <= rest[0] && rest[0] <= '9' || !strict && (rest[0] == '+' || lower == "inf" || lower == "nan"):
		length := numberPrefix(rest)
		n, ok := parseNumber(rest[:length], 10)
		if !ok || strict && notJSONNumber.MatchString(rest[:length]) {
			return jsonToken{kind: "invalid number", at: begin}
		}
		d.at += length
		return jsonToken{kind: "T_NUMBER", value: lua.LNumber(n), at: begin}
	}
	return jsonToken{kind: "invalid token", at: begin}
}

// notJSONNumber matches the numbers that strtod reads and JSON does not have.
var notJSONNumber = regexp.MustCompile(`^(?i)-?(0[0-9x]|inf|nan)`)

// numberPrefix returns the length of the longest number with which a text begins, as strtod does.
func numberPrefix(text string) int {
	end := strings.IndexFunc(text, func(r rune) bool { return !strings.ContainsRune("+-.0123456789abcdefinptxyABCDEFINPTXY", r) })
	if end < 0 {
		end = len(text)
	}
	for end = min(end, numberBytesMax); end > 0; end-- {
		if _, ok := parseNumber(text[:end], 10); ok {
			break
		}
	}
	return end
}

// numberBytesMax bounds the text of a number, since one call may convert thousands.
const numberBytesMax = 400

func (d *jsonDecoder) stringToken() jsonToken {
	begin := d.at
	var text strings.Builder
	for d.at++; d.at < len(d.text); d.at++ {
		switch c := d.text[d.at]; c {
		case '"':
			d.at++
			return jsonToken{kind: "T_STRING", value: lua.LString(text.String()), at: begin}
		case '\\':
			backslash := d.at
			if problem := d.escape(&text); problem != "" {
				d.at = backslash
				return jsonToken{kind: problem, at: d.at}
			}
		default:
			text.WriteByte(c)
		}
	}
	return jsonToken{kind: "unexpected end of string", at: d.at}
}

// escape decodes the escape at the current position and moves to its last character. It returns what is
// wrong with it.
func (d *jsonDecoder) escape(text *strings.Builder) (problem string) {
	d.at++
	letter := strings.IndexByte(`"\/bfnrtu`, append([]byte(d.text[d.at:]), 0)[0])
	switch {
	case letter < 0:
		return "invalid escape code"
	case letter < 8:
		text.WriteByte("\"\\/\b\f\n\r\t"[letter])
		return ""
	}
	first, ok := d.hex4(d.at + 1)
	d.at += 4
	if ok && utf16.IsSurrogate(first) {
		second, okToo := d.hex4(d.at + 3)
		first = utf16.DecodeRune(first, second)
		ok = okToo && d.text[d.at+1:d.at+3] == `\u` && first != utf8.RuneError
		d.at += 6
	}
	if !ok {
		return "invalid unicode escape code"
	}
	text.WriteRune(first)
	return ""
}

// hex4 returns the number of four hex digits.
func (d *jsonDecoder) hex4(at int) (rune, bool) {
	if at+4 > len(d.text) {
		return 0, false
	}
	n, err := strconv.ParseUint(d.text[at:at+4], 16, 16)
	return rune(n), err == nil
}

// value returns the value that begins with a token.
func (d *jsonDecoder) value(t jsonToken) lua.LValue {
	switch {
	case t.value != nil:
		return t.value
	case t.kind != "T_OBJ_BEGIN" && t.kind != "T_ARR_BEGIN":
		d.fail("value", t)
	}
	if d.depth++; d.depth > min(d.options.decodeDepth, jsonDepthMax) {
		raise(d.state, "Found too many nested data structures (%d) at character %d", d.depth, d.at)
	}
	defer func() { d.depth-- }()
	if t.kind == "T_OBJ_BEGIN" {
		return d.object()
	}
	return d.array()
}

func (d *jsonDecoder) object() lua.LValue {
	object := d.state.NewTable()
	t := d.next()
	for t.kind != "T_OBJ_END" {
		if t.kind != "T_STRING" {
			d.fail("object key string", t)
		}
		if colon := d.next(); colon.kind != "T_COLON" {
			d.fail("colon", colon)
		}
		object.RawSet(t.value, d.value(d.next()))
		switch t = d.next(); t.kind {
		case "T_OBJ_END":
			return object
		case "T_COMMA":
			if t = d.next(); t.kind == "T_OBJ_END" {
				d.fail("object key string", t)
			}
		default:
			d.fail("comma or object end", t)
		}
	}
	return object
}

func (d *jsonDecoder) array() lua.LValue {
	array := d.state.NewTable()
	t := d.next()
	for i := 1; t.kind != "T_ARR_END"; i++ {
		if i > indexMax {
			checkIndex(d.state, lua.LNumber(i))
		}
		array.RawSetInt(i, d.value(t))
		switch t = d.next(); t.kind {
		case "T_ARR_END":
			return array
		case "T_COMMA":
			if t = d.next(); t.kind == "T_ARR_END" {
				d.fail("value", t)
			}
		default:
			d.fail("comma or array end", t)
		}
	}
	return array
}
