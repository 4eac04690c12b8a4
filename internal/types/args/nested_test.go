package args_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/sample"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/values"
)

type (
	region string
	// audit is embedded in commands: its fields are arguments too.
	audit struct {
		By   string
		Note *string
	}
	job struct {
		Queue    string
		Priority *int           `default:"5"`
		After    *time.Duration `default:"1m30s"`
		Notify   *bool          `default:"true"`
		Labels   map[string]string
		Retry    *retry
	}
	retry struct {
		Times *int `default:"3"`
		Until time.Time
	}
	// Enqueue has nested arguments of each kind.
	Enqueue struct {
		audit
		Jobs     []job
		ByNumber map[int64]job
		ByRegion map[region][]int32
		ByWait   map[time.Duration]uint8
		First    *job
		Pair     [2]retry
		Deadline time.Time
		Timeout  *time.Duration `default:"10s"`
		MaybeAt  *time.Time
		Code     [3]byte
		Grid     [][]string
		Counts   []*int
		Tags     []region
	}
)

func (e Enqueue) Apply(*quorate.Tx) (Enqueue, error) { return e, nil }

var nested = quorate.Define("nested", quorate.Write[Enqueue]("ENQUEUE", ""))

var (
	nestedMoment = time.Date(2026, 11, 23, 7, 25, 0, 258, time.UTC)
	// given is an Enqueue as a caller passes it, and taken is the same as Apply receives it.
	given = Enqueue{
		audit: audit{By: "eve", Note: new("urgent")},
		Jobs: []job{
			{Queue: "mail", Priority: new(7), After: new(time.Hour), Notify: new(false), Labels: map[string]string{"b": "2", "a": ""}, Retry: &retry{Times: new(1), Until: nestedMoment}},
			{Queue: "", Retry: &retry{}},
		},
		ByNumber: map[int64]job{-1: {Queue: "sms"}, 10: {}},
		ByRegion: map[region][]int32{"eu": {1, -2}, "": {}},
		ByWait:   map[time.Duration]uint8{time.Minute: 255},
		First:    &job{Priority: new(1)},
		Pair:     [2]retry{{Times: new(2)}, {}},
		Deadline: nestedMoment.In(time.FixedZone("", 3600)),
		MaybeAt:  new(nestedMoment),
		Code:     [3]byte{0, 1, 255},
		Grid:     [][]string{{"a", ""}, {}, {"\xff"}},
		Counts:   []*int{nil, new(0), new(-7)},
		Tags:     []region{"x", ""},
	}
	taken = Enqueue{
		audit: audit{By: "eve", Note: new("urgent")},
		Jobs: []job{
			{"mail", new(7), new(time.Hour), new(false), map[string]string{"b": "2", "a": ""}, &retry{new(1), nestedMoment}},
			{"", new(5), new(90 * time.Second), new(true), map[string]string{}, &retry{Times: new(3)}},
		},
		ByNumber: map[int64]job{-1: {"sms", new(5), new(90 * time.Second), new(true), map[string]string{}, nil}, 10: {"", new(5), new(90 * time.Second), new(true), map[string]string{}, nil}},
		ByRegion: map[region][]int32{"eu": {1, -2}, "": nil},
		ByWait:   map[time.Duration]uint8{time.Minute: 255},
		First:    &job{"", new(1), new(90 * time.Second), new(true), map[string]string{}, nil},
		Pair:     [2]retry{{Times: new(2)}, {Times: new(3)}},
		Deadline: nestedMoment,
		Timeout:  new(10 * time.Second),
		MaybeAt:  new(nestedMoment),
		Code:     [3]byte{0, 1, 255},
		Grid:     [][]string{{"a", ""}, nil, {"\xff"}},
		Counts:   []*int{nil, new(0), new(-7)},
		Tags:     []region{"x", ""},
	}
)

const givenJSON = `{
	"by": "eve", "note": "urgent",
	"jobs": [
		{"queue": "mail", "priority": 7, "after": "1h", "notify": false, "labels": {"b": "2", "a": ""}, "retry": {"times": 1, "until": "2026-11-23T07:25:00.000000258Z"}},
		{"queue": "", "priority": null, "retry": {"until": "0001-01-01T00:00:00Z"}}
	],
	"by_number": {"-1": {"queue": "sms"}, "10": {"queue": "", "labels": null}},
	"by_region": {"eu": [1, -2.0], "": []},
	"by_wait": {"1m0s": 255},
	"first": {"queue": "", "priority": 1},
	"pair": [{"times": 2, "until": "0001-01-01T00:00:00Z"}, {"until": "0001-01-01T00:00:00Z"}],
	"deadline": "2026-11-23T08:25:00.000000258+01:00",
	"maybe_at": "2026-11-23T07:25:00.000000258Z",
	"code": [0, 1, 255],
	"grid": [["a", ""], [], [{"base64": "/w=="}]],
	"counts": [null, 0, -7],
	"tags": ["x", ""]
}`

// Apply receives the same arguments from every kind of caller. Defaults replace what is missing.
func TestArgs_Nested(t *testing.T) {
	fromGo, err := nested.Call(given)
	if err != nil {
		t.Fatal(err)
	}
	fromPointer, err := nested.Call(&given)
	if err != nil {
		t.Fatal(err)
	}
	fromJSON, err := nested.ParseCall("enqueue", []byte(givenJSON))
	if err != nil {
		t.Fatal(err)
	}
	// In text each argument is a word, except that the words of the last one are its elements.
	var fields map[string]json.RawMessage
	if err := json.Unmarshal([]byte(givenJSON), &fields); err != nil {
		t.Fatal(err)
	}
	op := sample.MustOperation(t, nested, "ENQUEUE")
	var words [][]byte
	for _, a := range bridge.Operation(op).Signature().Arguments() {
		switch raw := fields[a.Name]; {
		case a.Name == "tags":
			words = append(words, []byte("x"), []byte(""))
		case len(raw) > 0 && raw[0] == '"':
			words = append(words, raw[1:len(raw)-1])
		default:
			words = append(words, raw)
		}
	}
	args, err := callargs.FromText(op, words)
	if err != nil {
		t.Fatal(err)
	}
	for name, call := range map[string]quorate.Call{
		"Go": fromGo, "a pointer": fromPointer, "JSON": fromJSON, "text": bridge.Wire{Name: "ENQUEUE", Args: args}.Call(),
	} {
		reply := inmem.New(nested).Execute(t.Context(), []quorate.Call{call})[0]
		if reply.Err != nil {
			t.Errorf("from %s: %v", name, reply.Err)
			continue
		}
		mustEqualAsJSON(t, "from "+name, reply.Value.As(nil), taken)
		bridge.Bind(op, &call)
		if got := call.Args(); !reflect.DeepEqual(got, taken) {
			t.Errorf("from %s Apply gets\n%+v, want\n%+v", name, got, taken)
		}
	}
}

// mustEqualAsJSON compares a result with a Go value.
func mustEqualAsJSON(t testing.TB, name string, got quorate.Value, want any) {
	t.Helper()
	value, err := values.Of(want)
	if err != nil {
		t.Fatal(err)
	}
	if got.String() != value.String() {
		t.Errorf("%s:\n%s, want\n%s", name, got, value)
	}
}

// A newer release may have added fields to a struct in an argument. This release would lose them.
func TestArgs_Nested_NewerRelease(t *testing.T) {
	type newerPart struct {
		Name        string
		Count, More int
	}
	newer := quorate.Define("s", quorate.Write[carry[newerPart]]("CARRY", ""))
	older := quorate.Define("s", quorate.Write[carry[sample.RowPart]]("CARRY", ""))
	for more, want := range map[int]string{0: "<nil>", 1: "argument value cannot be read: it has fields that only a newer release knows"} {
		call := sample.Wire("CARRY", string(sample.MustCall(t, newer, carry[newerPart]{newerPart{"a", 1, more}})[0]))
		if _, err := bridge.Check(older, call); fmt.Sprint(err) != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestArgs_Nested_ErrorsNameTheField(t *testing.T) {
	op := sample.MustOperation(t, nested, "ENQUEUE")
	const object = "the object takes queue (string), priority (integer, optional), after (duration, optional), " +
		"notify (bool, optional), labels (object, optional), retry (object, optional)"
	for _, c := range []struct{ name, value, field, want string }{
		{"jobs", `[{"queue":"a"},{"queue":"b"},{"queue":7}]`, "jobs[2].queue", "is the number 7, not a string"},
		{"jobs", `[{"priority":1}]`, "jobs[0].queue", "is missing: " + object},
		{"jobs", `[{"queue":null}]`, "jobs[0].queue", "is missing: " + object},
		{"jobs", `[{"queue":"a","prio":1}]`, "jobs[0].prio", "is not known: " + object},
		{"jobs", `[{"queue":"a","queue":"b"}]`, "jobs[0].queue", "is given twice"},
		{"jobs", `[7]`, "jobs[0]", "is the number 7, not an object"},
		{"jobs", `[null]`, "jobs[0]", "is null, not an object"},
		{"jobs", `7`, "jobs", "is the number 7, not a list"},
		{"jobs", `[{"queue":"a","after":7}]`, "jobs[0].after", `is the number 7, not a duration such as "1m30s"`},
		{"jobs", `[{"queue":"a","after":"7"}]`, "jobs[0].after", `is "7", not a duration such as 1m30s`},
		{"jobs", `[{"queue":"a","retry":{"until":"noon"}}]`, "jobs[0].retry.until", `is "noon", not a time such as 2006-01-02T15:04:05Z`},
		{"jobs", `[{"queue":"a","labels":{"x":1}}]`, "jobs[0].labels.x", "is the number 1, not a string"},
		{"jobs", `[{"queue":"a","":1}]`, "jobs[0].", "is not known: " + object},
		{"by_number", `{"one":{"queue":"a"}}`, "by_number", `has the key "one", which is not a valid int64`},
		{"by_number", `{"1":{"queue":"a"},"01":{"queue":"a"}}`, "by_number.1", "is given twice"},
		{"by_region", `{"eu":[1,2147483648]}`, "by_region.eu[1]", "is the number 2147483648, which does not fit an integer of 32 bits"},
		{"by_region", `{"eu":null}`, "by_region.eu", "is null, not a list"},
		{"by_wait", `{"1m":256}`, "by_wait.1m", "is the number 256, which does not fit an unsigned integer of 8 bits"},
		{"by_wait", `{"7":1}`, "by_wait", `has the key "7", which is not a valid time.Duration`},
		{"pair", `[]`, "pair", "has 0 elements, not 2"},
		{"code", `[0,1,256]`, "code[2]", "is the number 256, which does not fit an unsigned integer of 8 bits"},
		{"grid", `[[],["a",1]]`, "grid[1][1]", "is the number 1, not a string"},
		{"grid", `[` + strings.Repeat(`[],`, callargs.CountMax) + `[]]`, "grid", "has more than 65536 elements"},
		{"grid", `[["a"` + strings.Repeat(`,""`, callargs.CountMax-1) + `]]`, "grid[0]", "has more than 65536 elements"},
	} {
		fields := map[string]json.RawMessage{
			"by": []byte(`""`), "deadline": []byte(`"0001-01-01T00:00:00Z"`), "code": []byte(`[0,0,0]`),
			"pair": []byte(`[{"until":"0001-01-01T00:00:00Z"},{"until":"0001-01-01T00:00:00Z"}]`),
		}
		fields[c.name] = []byte(c.value)
		body, err := json.Marshal(fields)
		if err != nil {
			t.Fatal(err)
		}
		_, err = nested.ParseCall("ENQUEUE", body)
		mustBe(t, err, c.field, fmt.Sprintf("field %q %s", c.field, c.want))

		words := make([][]byte, len(bridge.Operation(op).Signature().Arguments()))
		for i, a := range bridge.Operation(op).Signature().Arguments() {
			if a.Name == c.name {
				words[i] = []byte(c.value)
			}
		}
		_, err = callargs.FromText(op, words)
		mustBe(t, err, c.field, "argument "+c.field+" "+c.want)
	}
}

// mustBe compares an error with the field it names and its message.
func mustBe(t *testing.T, err error, field, want string) {
	t.Helper()
	e, ok := errors.AsType[*quorate.Error](err)
	if !ok || e.Code != quorate.CodeInvalid || e.Field != field || e.Message != want {
		t.Errorf("got %.300v\nwant %s", err, want)
	}
}

// A short argument must not take much memory.
func TestArgs_Nested_Limits(t *testing.T) {
	for _, c := range []struct {
		operation Enqueue
		want      string
	}{
		{Enqueue{Counts: make([]*int, callargs.CountMax)}, ""},
		{Enqueue{Counts: make([]*int, callargs.CountMax+1)}, "argument counts has more than 65536 elements"},
		{Enqueue{Grid: [][]string{make([]string, callargs.CountMax)}}, "argument grid has more than 65536 elements"},
	} {
		if _, err := nested.Call(c.operation); fmt.Sprint(err) != c.want && (err != nil || c.want != "") {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

// find is a query with an argument, and kinds is a query without.
type (
	find  struct{ Key string }
	kinds struct{}
)

func (f find) Read(*quorate.View) (Name, error) { return Name(f.Key), nil }
func (kinds) Read(*quorate.View) (Name, error)  { return "", nil }

// Bodies of 1.4 MB with as many elements as possible.
func TestParseCall_MemoryIsBounded(t *testing.T) {
	testkit.Long(t)
	notes := quorate.Define("notes", quorate.Read[find]("FIND", ""), quorate.Read[kinds]("KINDS", ""))
	many := func(open, element, end string) string {
		return open + strings.Repeat(element+",", 1_400_000/(len(element)+1)) + element + end
	}
	var fields strings.Builder
	for i := range 150_000 {
		fmt.Fprintf(&fields, `"%d":7,`, i)
	}
	for _, c := range []struct {
		service         *quorate.Service
		name, operation string
		body            string
	}{
		{notes, "calls", "TXN", many(`{"then":[`, `{}`, `]}`)},
		{notes, "numbers", "TXN", many(`{"if":[`, `0`, `]}`)},
		{notes, "finds", "TXN", `{"then":[` + strings.Repeat(`{"find":{"key":""}},`, 65_000) + `{"find":{"key":""}}]}`},
		{notes, "expected values", "TXN", many(`{"if":[{"kinds":{},"equals":[`, `0`, `]}]}`)},
		{notes, "expected lists", "TXN", many(`{"if":[`, `{"kinds":{},"equals":[`+strings.Repeat("0,", 1000)+`0]}`, `]}`)},
		{notes, "unknown fields", "FIND", `{` + fields.String() + `"key":""}`},
		{nested, "list", "ENQUEUE", many(`{"by":"","jobs":[`, `0`, `]}`)},
		{nested, "map", "ENQUEUE", `{"by":"","by_number":{` + fields.String() + `"x":7}}`},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := c.service.ParseCall(c.operation, []byte(c.body))
		runtime.ReadMemStats(&after)
		const most = 32 << 20 // the largest transaction takes 29 MiB
		if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || allocated > most {
			t.Errorf("%s: %d MiB were allocated, and the error is %v", c.name, allocated>>20, err)
		}
	}
}

// carry is a command that encodes its argument as a row, and returns the decoded row.
type carry[T any] struct{ Value T }

func (c carry[T]) Apply(*quorate.Tx) (row T, err error) {
	form, err := codec.RowOf(reflect.TypeFor[T]())
	if err != nil {
		return row, err
	}
	stored, err := form.Append(nil, reflect.ValueOf(&c.Value).Elem(), nil)
	if err != nil {
		return row, err
	}
	err = form.Read(new(codec.Reader), stored, reflect.ValueOf(&row).Elem())
	return row, err
}

// mustCarry passes values to a command and compares its results, in Go and in JSON.
func mustCarry[T any](t testing.TB, list ...T) {
	t.Helper()
	if err := values.CheckType(reflect.TypeFor[T]()); err != nil {
		t.Fatal(err)
	}
	service := quorate.Define("carry", quorate.Write[carry[T]]("CARRY", ""))
	op := sample.MustOperation(t, service, "CARRY")
	run := func(call quorate.Call) (back T) {
		t.Helper()
		value, err := bridge.Operation(op).Run(bridge.Handle(&sample.OnState(inmem.State{}).View), bridge.Raw(&call).Args)
		if err == nil {
			err = value.Into(&back)
		}
		if err != nil {
			t.Fatalf("%T: %v", back, err)
		}
		return back
	}
	for _, want := range list {
		call, err := service.Call(carry[T]{want})
		if err != nil {
			t.Fatalf("%T %+v: %v", want, want, err)
		}
		value, err := values.Of(run(call))
		if err != nil {
			t.Fatal(err)
		}
		mustEqualAsJSON(t, fmt.Sprintf("%T in Go", want), value, want)
		call, err = service.ParseCall("CARRY", []byte(`{"value":`+asJSON(value)+`}`))
		if err != nil {
			t.Fatalf("%T of %s: %v", want, asJSON(value), err)
		}
		if value, err = values.Of(run(call)); err != nil {
			t.Fatal(err)
		}
		mustEqualAsJSON(t, fmt.Sprintf("%T in JSON", want), value, want)
	}
}

func asJSON(v quorate.Value) string {
	text, err := v.MarshalJSON()
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// Every type that values.CheckType accepts can be an argument, a row and a result.
func TestArgs_Nested_Types(t *testing.T) {
	mustCarry(t, true, false)
	mustCarry[int8](t, -128, 0, 127)
	mustCarry(t, uint64(0), 1<<64-1)
	mustCarry[float32](t, 0, 0.1, -1e30)
	mustCarry(t, 0, 0.1, 1e300)
	mustCarry(t, "", "a", "7", "\x00", "\xff")
	mustCarry[region](t, "", "eu")
	mustCarry(t, []byte{}, []byte("\x00\xff"))
	mustCarry(t, [3]byte{1, 2, 3})
	mustCarry(t, sample.Shade(7))
	mustCarry(t, []sample.Shade{1, 2})
	mustCarry(t, time.Time{}, nestedMoment)
	mustCarry(t, sample.Stamp(nestedMoment))
	mustCarry(t, time.Duration(0), -time.Minute)
	mustCarry(t, values.Int(-7), values.Bytes("7"), values.Bytes(""))
	mustCarry(t, nil, new(values.Int(0)))
	mustCarry(t, nil, new(0), new(7))
	mustCarry(t, nil, new(""), new("a"))
	mustCarry(t, nil, new(time.Second))
	mustCarry(t, nil, new(nestedMoment))
	mustCarry(t, nil, &retry{Times: new(1)})
	mustCarry(t, nil, []string{}, []string{"", "a"})
	mustCarry(t, nil, []*string{nil, new("")})
	mustCarry(t, nil, [][]byte{nil, {1}})
	mustCarry(t, nil, []quorate.Value{values.Int(1), values.Bytes("1")})
	mustCarry(t, nil, []struct{}{{}, {}})
	mustCarry(t, nil, [][2]bool{{true, false}})
	mustCarry(t, nil, map[string]int{"a": 1, "": 0})
	mustCarry(t, nil, map[uint8]struct{}{0: {}, 255: {}})
	mustCarry(t, nil, map[int][]map[string]*sample.RowPart{-1: {{"a": {Name: "b", Count: 2}, "c": nil}, nil}})
	mustCarry(t, sample.RowPart{}, sample.RowPart{Name: "a", Count: -1})
	mustCarry(t, taken)
}

// The same for random values of a struct with a field of each kind.
func TestArgs_Nested_RandomValues(t *testing.T) {
	seeds.Check(t, func(rt *rapid.T) {
		row := sample.DrawRow(rt)
		// Leave out what JSON, RFC 3339 and an argument of type Value cannot represent.
		if row.Any = values.Bytes(sample.DrawText(rt)); rapid.Bool().Draw(rt, "integer") {
			row.Any = values.Int(row.Number)
		}
		row.At, row.Stamp = time.Unix(row.At.Unix()%1e9, 7).UTC(), sample.Stamp(nestedMoment)
		if row.Ratio-row.Ratio != 0 || row.Half-row.Half != 0 {
			row.Ratio, row.Half = 0, 0
		}
		byName := make(map[string]sample.RowPart)
		for name, part := range row.ByName {
			byName[fmt.Sprintf("%x", name)] = part
		}
		row.ByName = byName
		mustCarry(t, row)
		if t.Failed() {
			rt.Fatalf("%+v", row)
		}
	})
}
