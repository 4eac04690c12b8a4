package args_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/sample"
	"github.com/quorate/quorate/internal/types/jsonschema"
	"github.com/quorate/quorate/values"
)

// Take is a typical command.
type Take struct {
	Queue string  `doc:"which queue"`
	Count *int64  `default:"2" doc:" how many "`
	Note  *string `json:"why"`
	Tags  []quorate.Value
}

// Validate returns an error that names the field.
func (t Take) Validate() error {
	if *t.Count < 0 {
		return &quorate.Error{Code: quorate.CodeInvalid, Field: "count", Message: "the count is below 0"}
	}
	return nil
}

// Apply fails with an error that has a Field, which must not reach the caller.
func (t Take) Apply(*quorate.Tx) (int64, error) {
	if t.Queue == "closed" {
		return 0, &quorate.Error{Code: "closed", Field: "queue", Message: "it is closed"}
	}
	return *t.Count, nil
}

var takes = quorate.Define("takes", quorate.Write[Take]("TAKE", "\nTake a ticket. Or more.\n"))

func TestOperation_Signature(t *testing.T) {
	op := sample.MustOperation(t, takes, "TAKE")
	if op.Doc() != "Take a ticket. Or more." {
		t.Errorf("the doc is %q", op.Doc())
	}
	text, number, value := reflect.TypeFor[string](), reflect.TypeFor[int64](), reflect.TypeFor[quorate.Value]()
	want := []callargs.Argument{
		{Name: "queue", Type: text, Doc: "which queue"},
		{Name: "count", Type: number, Optional: true, Default: values.Int(2), Doc: "how many"},
		{Name: "why", Type: text, Optional: true},
		{Name: "tags", Type: value, Optional: true, List: true},
	}
	if got := bridge.Operation(op).Signature().Arguments(); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	txn := sample.MustOperation(t, takes, "TXN")
	if bridge.Operation(txn).Signature().Arguments() != nil || !strings.HasPrefix(txn.Doc(), "Run several calls as one transaction. If all ") {
		t.Errorf("TXN has arguments %+v and the doc %q", bridge.Operation(txn).Signature().Arguments(), txn.Doc())
	}
}

func TestOperation_Defaults(t *testing.T) {
	op := sample.MustOperation(t, quorate.Define("presets", quorate.Write[presets]("PRESETS", "")), "PRESETS")
	var got []string
	for _, a := range bridge.Operation(op).Signature().Arguments() {
		got = append(got, fmt.Sprintf("%s %s", a.Default.Kind(), a.Default))
	}
	want := "[bool true unsigned integer 3 float 0.5 string 7 integer 7 string x none ]"
	if fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

type presets struct {
	Yes   *bool         `default:"true"`
	Count *uint8        `default:"3"`
	Ratio *float32      `default:"0.5"`
	Text  *string       `default:"7"`
	Any   quorate.Value `default:"7"`
	Word  quorate.Value `default:"x"`
	None  *string
}

func (p presets) Apply(*quorate.Tx) (presets, error) { return p, nil }

// outer has them inside of it.
type outer struct {
	One  presets
	Many []presets
}

func (o outer) Apply(*quorate.Tx) (outer, error) { return o, nil }

func TestArgs_Default_EachType(t *testing.T) {
	on := inmem.New(quorate.Define("presets", quorate.Write[presets]("PRESETS", ""), quorate.Write[outer]("OUTER", "")))
	want := presets{Yes: new(true), Count: new(uint8(3)), Ratio: new(float32(0.5)), Text: new("7"), Any: values.Int(7), Word: values.Bytes("x")}
	if got, err := quorate.Do(t.Context(), on, presets{}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	got, err := quorate.Do(t.Context(), on, outer{Many: []presets{{Yes: new(false)}}})
	if all := (outer{want, []presets{want}}); err == nil {
		all.Many[0].Yes = new(false)
		if !reflect.DeepEqual(got, all) {
			t.Errorf("got %+v, want %+v", got, all)
		}
	} else {
		t.Error(err)
	}
}

// The API tests check that the schemas match the accepted requests. This test pins their text.
func TestOperation_Schema_FieldOrder(t *testing.T) {
	arguments, result := jsonschema.Of(bridge.Operation(sample.MustOperation(t, takes, "TAKE")).Signature())
	const (
		base64 = `{"type":"object","properties":{"base64":{"type":"string","contentEncoding":"base64","pattern":"^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}[AEIMQUYcgkosw048]=|[A-Za-z0-9+/][AQgw]==)?$"}},"required":["base64"],"additionalProperties":false}`
		number = `"minimum":-9223372036854775808,"maximum":9223372036854775807`
	)
	want := `{"type":"object","properties":{` +
		`"queue":{"description":"which queue","anyOf":[{"type":"string"},` + base64 + `]},` +
		`"count":{"description":"how many","type":["integer","null"],` + number + `,"default":2},` +
		`"why":{"anyOf":[{"type":"string"},` + base64 + `,{"type":"null"}]},` +
		`"tags":{"type":["array","null"],"items":{"anyOf":[{"type":"integer",` + number + `},{"type":"string"},` + base64 + `]},"maxItems":` +
		fmt.Sprint(callargs.CountMax) + `}` +
		`},"required":["queue"],"additionalProperties":false}`
	if string(arguments) != want {
		t.Errorf("got  %s\nwant %s", arguments, want)
	}
	if want := `{"type":"integer",` + number + `}`; string(result) != want {
		t.Errorf("the result is %s, want %s", result, want)
	}
	for _, service := range []*quorate.Service{takes, all} {
		for _, op := range service.Operations() {
			arguments, result := jsonschema.Of(bridge.Operation(&op).Signature())
			if !json.Valid(arguments) || !json.Valid(result) {
				t.Errorf("%s: no JSON:\n%s\n%s", op.Name(), arguments, result)
			}
		}
	}
}

func TestError_Field(t *testing.T) {
	on := inmem.New(takes)
	op := sample.MustOperation(t, takes, "TAKE")
	txn := sample.MustOperation(t, takes, "TXN")
	execute := func(args ...string) error {
		return on.Execute(t.Context(), []quorate.Call{sample.Wire("TAKE", args...)})[0].Err
	}
	fromJSON := func(op *quorate.Operation, body string) error {
		args, err := callargs.FromJSON(op, []byte(body))
		if err == nil {
			_, err = bridge.Check(takes, bridge.Wire{Name: op.Name(), Args: args}.Call())
		}
		return err
	}
	fromText := func(text ...string) error {
		var words [][]byte
		for _, word := range text {
			words = append(words, []byte(word))
		}
		_, err := callargs.FromText(op, words)
		return err
	}
	for want, errs := range map[string][]error{
		"queue":   {execute(), fromJSON(op, `{}`), fromJSON(op, `{"queue":1}`), fromJSON(op, `{"queue":"a","queue":"b"}`)},
		"count":   {execute("a", "x"), execute("a", "-1"), fromText("a", "x"), fromJSON(op, `{"queue":"a","count":-1}`)},
		"why":     {fromJSON(op, `{"queue":"a","why":1}`)},
		"tags":    {fromJSON(op, `{"queue":"a","tags":1}`), execute("a", "1", "x", "\x09")},
		"tags[1]": {fromJSON(op, `{"queue":"a","tags":[1,true]}`), execute("a", "1", "x", "\x02\x02\x02\x01\x01")},
		"more":    {fromJSON(op, `{"queue":"a","more":1}`)},
		"": {
			execute("closed"), fromJSON(op, ``), fromJSON(op, `[]`),
			fromJSON(op, `{"queue":"a","`+strings.Repeat("x", 300)+`":1}`), // an unknown field
		},
		"each":               {fromJSON(txn, `{"each":1}`)},
		"then":               {fromJSON(txn, `{"then":1}`)},
		"then[1]":            {fromJSON(txn, `{"then":[{"take":{"queue":"a"}},{"give":{}}]}`)},
		"else[0].take.queue": {fromJSON(txn, `{"else":[{"Take":{}}]}`)},
		"then[0].take.count": {fromJSON(txn, `{"then":[{"take":{"queue":"a","count":"x"}}]}`), fromJSON(txn, `{"then":[{"take":{"queue":"a","count":-1}}]}`)},
		"if[0].take":         {fromJSON(txn, `{"if":[{"take":{"queue":"a"},"equals":1}]}`)},
		"if[0]":              {fromJSON(txn, `{"if":[{"take":{"queue":"a"}}]}`)},
		"if[0].fails":        {fromJSON(txn, `{"if":[{"take":{"queue":"a"},"fails":1}]}`)},
		"if[0].equals":       {fromJSON(txn, `{"if":[{"take":{"queue":"a"},"equals":{}}]}`)},
	} {
		for i, err := range errs {
			e, ok := errors.AsType[*quorate.Error](err)
			if !ok || e.Field != want {
				t.Errorf("%q, case %d: %+v", want, i, err)
			}
		}
	}
}

func TestArgs_FromText_Nil(t *testing.T) {
	op := sample.MustOperation(t, takes, "TAKE")
	args, err := callargs.FromText(op, [][]byte{[]byte("a"), nil, {}, nil})
	if want := [][]byte{[]byte("a"), nil, {}}; err != nil || !sample.SameArgs(args, want) {
		t.Errorf("%q: %v, want %q", args, err, want)
	}
	if args, err = callargs.FromText(op, [][]byte{nil, nil}); err != nil || len(args) != 0 {
		t.Errorf("%q: %v", args, err)
	}
}
