package lua

import (
	"errors"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/values"
)

// toLua returns a reply as scripts see it: null is false, a status is a table with the field ok, and
// an error one with the field err.
//
// After redis.setresp(3) null is nil, and other types of RESP3 are tables with the name of the type as
// their field.
func toLua(l *lua.LState, v resp.Value) lua.LValue {
	if runOf(l).resp3 {
		if converted, ok := toLua3(l, v.Unnested(resp.RESP3)); ok {
			return converted
		}
	}
	switch v.Kind() {
	case resp.Int:
		return lua.LNumber(v.Int())
	case resp.Bulk:
		return lua.LString(v.Text())
	case resp.Simple:
		return tableWith(l, "ok", v.Text())
	case resp.Error:
		return tableWith(l, "err", v.Text())
	case resp.Double:
		return lua.LString(resp.AppendDigits(nil, v.Double()))
	case resp.NestedMap:
		return toLua(l, v.Unnested(resp.RESP2))
	case resp.Array, resp.Map, resp.Set, resp.Pairs:
		t := l.CreateTable(len(v.List()), 0)
		for i, element := range v.List() {
			t.RawSetInt(i+1, toLua(l, element))
		}
		return t
	}
	return lua.LFalse
}

// toLua3 returns a reply of a type that RESP2 does not have.
func toLua3(l *lua.LState, v resp.Value) (converted lua.LValue, ok bool) {
	content, field := l.NewTable(), ""
	switch v.Kind() {
	case resp.Null, resp.NullArray:
		return lua.LNil, true
	case resp.Bool:
		return lua.LBool(v.Bool()), true
	case resp.Double:
		t := l.NewTable()
		t.RawSetString("double", lua.LNumber(v.Double()))
		return t, true
	case resp.Map:
		field = "map"
		for pair := range slices.Chunk(v.List(), 2) {
			content.RawSet(toLua(l, pair[0]), toLua(l, pair[1]))
		}
	case resp.Set:
		field = "set"
		for _, element := range v.List() {
			content.RawSet(toLua(l, element), lua.LTrue)
		}
	case resp.Pairs:
		for pair := range slices.Chunk(v.List(), 2) {
			content.Append(toLua(l, resp.ArrayValue(pair...)))
		}
		return content, true
	default:
		return nil, false
	}
	t := l.NewTable()
	t.RawSetString(field, content)
	return t, true
}

const (
	// resultBytesMax bounds the result of a script, with resultElementBytes for each element.
	resultBytesMax     = quorate.SizeLimitMax + 1<<10
	resultElementBytes = 16
	// resultDepthMax bounds its nesting.
	resultDepthMax = 100
)

// Errors of results.
var (
	errDepth  = &Error{"ERR reached lua stack limit"}
	errResult = errors.New("the result of the script is too large")
)

// converter converts the result of a script.
type converter struct {
	left int // bytes
	// resp3 is true if the script has chosen RESP3.
	resp3 bool
	err   error
}

func (c *converter) result(v lua.LValue, depth int) values.Value {
	text, _ := v.(lua.LString)
	c.left -= resultElementBytes + len(text)
	switch {
	case c.err != nil:
		return values.Value{}
	case depth > resultDepthMax:
		c.err = errDepth
		return values.Value{}
	case c.left < 0:
		c.err = errResult
		return values.Value{}
	}
	switch v := v.(type) {
	case lua.LString:
		return values.Bytes(string(v))
	case lua.LNumber:
		return values.Int(int64(v))
	case lua.LBool:
		if c.resp3 {
			return values.Bool(bool(v))
		}
		if v {
			return values.Int(1)
		}
	case *lua.LTable:
		return c.table(v, depth)
	}
	return values.Value{}
}

func (c *converter) table(t *lua.LTable, depth int) values.Value {
	for _, field := range []string{"err", "ok"} {
		if text, ok := t.RawGetString(field).(lua.LString); ok {
			return values.Map(values.Bytes(field), c.result(lua.LString(oneLine(string(text))), depth))
		}
	}
	if n, ok := t.RawGetString("double").(lua.LNumber); ok {
		return values.Float(float64(n))
	}
	for _, field := range []string{"map", "set"} {
		if members, ok := t.RawGetString(field).(*lua.LTable); ok {
			return values.Map(values.Bytes(field), c.members(members, field == "map", depth))
		}
	}
	var list []values.Value
	for i := 1; c.err == nil; i++ {
		element := t.RawGetInt(i)
		if element == lua.LNil {
			break
		}
		list = append(list, c.result(element, depth+1))
	}
	return values.List(list...)
}

// members returns the keys of a table, with their values if it is a map.
func (c *converter) members(t *lua.LTable, isMap bool, depth int) values.Value {
	var list []values.Value
	each(t, func(key, v lua.LValue) {
		if c.err != nil {
			return
		}
		if list = append(list, c.result(key, depth+1)); isMap {
			list = append(list, c.result(v, depth+1))
		}
	})
	return values.List(list...)
}
