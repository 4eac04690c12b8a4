package values_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/quorate/quorate/values"
)

type point struct {
	X, Y  int
	Label string `json:"name"`
	Skip  string `json:"-"`
	inner string `json:"-"`
}

type (
	place struct{ City string }
	// visit has fields of an embedded struct beside its own.
	visit struct {
		place
		At  time.Time
		For time.Duration
		Day *time.Time
	}
	day    time.Time
	planet string
)

var moment = time.Date(2026, 11, 23, 7, 25, 0, 258, time.UTC)

// Each line is a Go value, what kind of Value it becomes, and the JSON of it.
// The Value then goes back into a variable of the same type.
func TestOf(t *testing.T) {
	for _, c := range []struct {
		result any
		kind   values.Kind
		json   string
	}{
		{true, values.KindBool, `true`},
		{false, values.KindBool, `false`},
		{int64(math.MinInt64), values.KindInt, `-9223372036854775808`},
		{int8(-1), values.KindInt, `-1`},
		{uint64(math.MaxUint64), values.KindUint, `18446744073709551615`},
		{uint16(7), values.KindUint, `7`},
		{1.5, values.KindFloat, `1.5`},
		{1e300, values.KindFloat, `1e+300`},
		{float32(0.5), values.KindFloat, `0.5`},
		{math.Inf(-1), values.KindFloat, `"-Inf"`},
		{"7", values.KindBytes, `"7"`},
		{"", values.KindBytes, `""`},
		{"a\"\\\n<é\u2028\x7f", values.KindBytes, `"a\"\\\n<é\u2028` + "\x7f" + `"`},
		{"\xff", values.KindBytes, `{"base64":"/w=="}`},
		{[]byte("raw"), values.KindBytes, `"raw"`},
		{[]int{1, 2}, values.KindList, `[1,2]`},
		{[]int{}, values.KindList, `[]`},
		{[2]string{"a", "b"}, values.KindList, `["a","b"]`},
		{[2]byte{1, 2}, values.KindList, `[1,2]`},
		{[]*int{nil, new(1)}, values.KindList, `[null,1]`},
		{map[string]int{"b": 2, "a": 1}, values.KindMap, `{"a":1,"b":2}`},
		{point{X: 1, Y: 2, Label: "p", inner: ""}, values.KindMap, `{"x":1,"y":2,"name":"p"}`},
		{map[string][]point{"p": {{X: 1}}}, values.KindMap, `{"p":[{"x":1,"y":0,"name":""}]}`},
		{struct{}{}, values.KindNone, `null`},
		{values.Int(3), values.KindInt, `3`},
		{new(3), values.KindInt, `3`},
		{(*int)(nil), values.KindNone, `null`},
		{moment, values.KindBytes, `"2026-11-23T07:25:00.000000258Z"`},
		{time.Time{}, values.KindBytes, `"0001-01-01T00:00:00Z"`},
		{day(moment), values.KindBytes, `"2026-11-23T07:25:00.000000258Z"`},
		{90 * time.Second, values.KindBytes, `"1m30s"`},
		{visit{place{"rome"}, moment, -1, nil}, values.KindMap, `{"city":"rome","at":"2026-11-23T07:25:00.000000258Z","for":"-1ns","day":null}`},
		{map[int]bool{10: true, 9: false, -1: true}, values.KindMap, `{"-1":true,"9":false,"10":true}`},
		{map[uint8]struct{}{255: {}}, values.KindMap, `{"255":null}`},
		{map[time.Duration]int{time.Hour: 1}, values.KindMap, `{"1h0m0s":1}`},
		{map[planet][]day{"mars": {day(moment)}}, values.KindMap, `{"mars":["2026-11-23T07:25:00.000000258Z"]}`},
	} {
		v, err := values.Of(c.result)
		if err != nil {
			t.Errorf("%T: %v", c.result, err)
			continue
		}
		text, err := json.Marshal(v)
		raw, _ := v.AppendJSON([]byte("before"))
		compact := string(text)
		if v.Kind() == values.KindBytes { // json.Marshal escapes < and > of what MarshalJSON returns
			compact = string(raw[len("before"):])
		}
		if err != nil || v.Kind() != c.kind || compact != c.json {
			t.Errorf("%T %v is %s %s (%v), want %s %s", c.result, c.result, v.Kind(), compact, err, c.kind, c.json)
		}
		back := reflect.New(reflect.TypeOf(c.result))
		if err := v.Into(back.Interface()); err != nil || !reflect.DeepEqual(back.Elem().Interface(), c.result) {
			t.Errorf("%T %v comes back as %v (%v)", c.result, c.result, back.Elem(), err)
		}
	}
}

func TestOf_Nil(t *testing.T) {
	v, err := values.Of(nil)
	if err != nil || v.Kind() != values.KindNone || v.String() != "" {
		t.Errorf("got %v %v", v, err)
	}
	n := 5
	if err := v.Into(&n); err != nil || n != 5 {
		t.Errorf("none changed its target to %d (%v)", n, err)
	}
}

func TestValue_MarshalJSON_MapWithInvalidUTF8(t *testing.T) {
	v, err := values.Of(map[string]int{"\xff": 1})
	if err != nil {
		t.Fatal(err)
	}
	if text, err := json.Marshal(v); err != nil || string(text) != `{"{\"base64\":\"/w==\"}":1}` {
		t.Errorf("got %s %v", text, err)
	}
}

func TestValue_WriteJSON(t *testing.T) {
	long := func(text string) values.Value { return values.Bytes(strings.Repeat(text, 200<<10)) }
	v := values.List(values.Int(1), long("x"), long("aé€😀\"\n"), long("a\xff"), values.Map(values.Bytes("k"), values.List(long("\x01"))))
	want, err := v.MarshalJSON()
	if err != nil {
		t.Fatal(err)
	}
	var got bytes.Buffer
	largest := 0
	if err := v.WriteJSON(writerFunc(func(p []byte) (int, error) {
		largest = max(largest, len(p))
		return got.Write(p)
	})); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Errorf("the pieces are other JSON, or an error: %v", err)
	}
	if largest > 512<<10 {
		t.Errorf("a piece has %d bytes", largest)
	}
	failed := errors.New("closed")
	if err := v.WriteJSON(writerFunc(func([]byte) (int, error) { return 0, failed })); err != failed {
		t.Errorf("the error of the writer becomes %v", err)
	}
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func TestValue_Getters_OtherKind(t *testing.T) {
	for _, v := range []values.Value{
		{}, values.Bool(true), values.Int(1), values.Uint(1), values.Float(1),
		values.Bytes("1"), values.List(values.Int(1)), values.Map(values.Bytes("a"), values.Int(1)),
	} {
		k := v.Kind()
		if v.Bool() != (k == values.KindBool) || (v.Int() == 1) != (k == values.KindInt) || (v.Uint() == 1) != (k == values.KindUint) ||
			(v.Float() == 1) != (k == values.KindFloat) || (v.Text() == "1") != (k == values.KindBytes) ||
			(len(v.List()) > 0) != (k == values.KindList || k == values.KindMap) {
			t.Errorf("kind %s: %v %v %v %v %q %v", k, v.Bool(), v.Int(), v.Uint(), v.Float(), v.Text(), v.List())
		}
	}
}

func TestValue_Equal(t *testing.T) {
	all := []values.Value{
		{}, values.Bool(true), values.Bool(false), values.Int(1), values.Uint(1), values.Float(1),
		values.Bytes("1"), values.Bytes(""), values.List(), values.Map(),
		values.List(values.Int(1)), values.List(values.Uint(1)),
	}
	for i, v := range all {
		for k, w := range all {
			if v.Equal(w) != (i == k) {
				t.Errorf("%s %s and %s %s: Equal is %v", v.Kind(), v, w.Kind(), w, v.Equal(w))
			}
		}
	}
}

func TestValue_Into_AnotherSign(t *testing.T) {
	var signed int16
	var unsigned uint8
	if err := values.Uint(300).Into(&signed); err != nil || signed != 300 {
		t.Errorf("an unsigned 300 is %d, %v", signed, err)
	}
	if err := values.Int(200).Into(&unsigned); err != nil || unsigned != 200 {
		t.Errorf("a signed 200 is %d, %v", unsigned, err)
	}
}

func TestValue_Into_Errors(t *testing.T) {
	for _, c := range []struct {
		value  values.Value
		target any
		want   string
	}{
		{values.Int(300), new(int8), "a result of kind integer does not fit a int8"},
		{values.Uint(300), new(uint8), "a result of kind unsigned integer does not fit a uint8"},
		{values.Int(-1), new(uint64), "a result of kind integer does not fit a uint64"},
		{values.Uint(1 << 63), new(int64), "a result of kind unsigned integer does not fit a int64"},
		{values.Bytes("x"), new(int64), "a result of kind string does not fit a int64"},
		{values.Int(1), new(string), "a result of kind integer does not fit a string"},
		{values.List(values.Int(1)), new([2]int), "a result of kind list does not fit a [2]int"},
		{values.List(values.Bool(true)), new([]int), "a result of kind bool does not fit a int"},
		{values.Map(values.Bytes("x"), values.Bytes("y")), new(point), "field x: a result of kind string does not fit a int"},
		{values.Bytes("noon"), new(time.Time), `parsing time "noon" as "2006-01-02T15:04:05.999999999Z07:00": cannot parse "noon" as "2006"`},
		{values.Bytes("7"), new(time.Duration), `time: missing unit in duration "7"`},
		{values.Map(values.Bytes("x"), values.Int(1)), new(map[int]int), `strconv.ParseInt: parsing "x": invalid syntax`},
		{values.Map(values.Bytes("300"), values.Int(1)), new(map[uint8]int), `strconv.ParseUint: parsing "300": value out of range`},
		{values.Int(1), 7, "the target of a result must be a pointer, not a int"},
		{values.Int(1), (*int)(nil), "the target of a result must be a pointer, not a *int"},
	} {
		if err := c.value.Into(c.target); err == nil || err.Error() != c.want {
			t.Errorf("%s into %T: %v, want %q", c.value, c.target, err, c.want)
		}
	}
}

// drawValue makes a Value of what a fuzzer gives.
func drawValue(data []byte, depth int) (_ values.Value, rest []byte) {
	if len(data) == 0 {
		return values.Value{}, nil
	}
	kind, data := data[0]%8, data[1:]
	n := min(len(data), 8)
	var num uint64
	for _, b := range data[:n] {
		num = num<<8 | uint64(b)
	}
	switch {
	case kind == 1:
		return values.Bool(num%2 == 1), data[n:]
	case kind == 2:
		return values.Int(int64(num)), data[n:]
	case kind == 3:
		return values.Uint(num), data[n:]
	case kind == 4:
		return values.Float(math.Float64frombits(num)), data[n:]
	case kind == 5:
		return values.Bytes(data[:n]), data[n:]
	case kind == 0 || depth == 0 || n == 0:
		return values.Value{}, data
	}
	elements, data := int(data[0]%4), data[1:]
	var list []values.Value
	for i := range elements {
		if kind == 7 {
			list = append(list, values.Bytes(string(rune('a'+i))+string(data[:min(1, len(data))])))
		}
		var v values.Value
		v, data = drawValue(data, depth-1)
		list = append(list, v)
	}
	if kind == 7 {
		return values.Map(list...), data
	}
	return values.List(list...), data
}

// Every Value has JSON that is valid, and integers and bytes come back from
// it as they were.
func FuzzValue(f *testing.F) {
	for kind := range byte(8) {
		f.Add([]byte{kind, 3, 1, 0xff, '"', 5, '\\', 7, 2, 5, 'x', 0xe2, 0x80, 0xa8})
		f.Add([]byte{kind, 0x7f, 0xf0, 0, 0, 0, 0, 0, 1})
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		v, _ := drawValue(data, 3)
		text, err := v.MarshalJSON()
		if err != nil || !json.Valid(text) {
			t.Fatalf("%s: %s %v", v.Kind(), text, err)
		}
		if !v.Equal(v) {
			t.Fatalf("%s is not equal to itself", text)
		}
		if v.Kind() != values.KindInt && v.Kind() != values.KindBytes {
			return
		}
		var back values.Value
		if err := back.UnmarshalJSON(text); err != nil || !back.Equal(v) {
			t.Fatalf("%s %q comes back from %s as %s %q (%v)", v.Kind(), v, text, back.Kind(), back, err)
		}
	})
}

func TestValue_String(t *testing.T) {
	for want, v := range map[string]values.Value{
		"":        {},
		"true":    values.Bool(true),
		"-1":      values.Int(-1),
		"1":       values.Uint(1),
		"0.5":     values.Float(0.5),
		"a b":     values.Bytes("a b"),
		`["a",1]`: values.List(values.Bytes("a"), values.Int(1)),
		`{"a":1}`: values.Map(values.Bytes("a"), values.Int(1)),
	} {
		if got := v.String(); got != want {
			t.Errorf("%s is %q, want %q", v.Kind(), got, want)
		}
	}
	if got := values.Kind(99).String(); got != "kind 99" {
		t.Errorf("an unknown kind is %q", got)
	}
}

// A caller in another zone gets the same moment.
func TestOf_TimeInUTC(t *testing.T) {
	v, err := values.Of(moment.In(time.FixedZone("", 3600)))
	if err != nil || v.Text() != "2026-11-23T07:25:00.000000258Z" {
		t.Errorf("got %s, %v", v, err)
	}
	if v, err := values.Of(time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)); err == nil {
		t.Errorf("the year 10000 is shown as %s", v)
	}
}

// Package quorate tests what is refused, and why.
func TestCheckType(t *testing.T) {
	for _, v := range []any{
		true, 'a', uint8(1), float32(1), "", planet(""), []byte(nil), [2]byte{}, moment, day(moment), time.Second, values.Value{},
		new(int), new([]int), []*int{}, [][]string{}, map[string]map[int]bool{}, struct{}{}, point{}, visit{}, []struct{}{}, map[planet]struct{}{},
	} {
		if err := values.CheckType(reflect.TypeOf(v)); err != nil {
			t.Errorf("%T: %v", v, err)
		}
	}
	for _, v := range []any{
		new(any), new(error), func() {}, make(chan int), uintptr(1), 1i, [0]int{}, new(*int), map[float64]int{}, map[[2]int]int{}, struct{ X any }{},
		struct{ x int }{}, struct{ *place }{}, unsafe.Pointer(nil), []func(){}, map[string]error{},
	} {
		if err := values.CheckType(reflect.TypeOf(v)); err == nil {
			t.Errorf("%T is accepted", v)
		}
	}
}
