package gotype_test

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/jsonschema"
	"github.com/quorate/quorate/values"
)

// asResult returns a value as the Go caller of a query receives it.
func asResult[T any](t *testing.T, sent T) (got T) {
	t.Helper()
	if err := answer(sent).Into(&got); err != nil {
		t.Fatal(err)
	}
	return got
}

// shown returns the JSON of a result.
func shown(value any) string {
	signature := args.NewSignature(nil, reflect.TypeOf(value))
	return string(must(json.Marshal(signature.Typed(must(values.Of(value))))))
}

type (
	marker struct{}
	// signal is stored as a struct without fields.
	signal struct{ _ chan int }
)

var _ = values.Register("signal", func(signal) (marker, error) { return marker{}, nil }, func(marker) (signal, error) { return signal{}, nil })

func TestPointer_ToAnEmptyStruct_IsKept(t *testing.T) {
	type hidden struct {
		Secret int `json:"-" quorate:"store"`
	}
	type rule struct {
		Deny, Unset *struct{}
		List        []*marker
		ByName      map[string]*marker
		Signal      *signal
		Hidden      *hidden
		Plain       marker
	}
	sent := rule{Deny: &struct{}{}, List: []*marker{nil, {}}, ByName: map[string]*marker{"a": {}}, Signal: &signal{}, Hidden: &hidden{}}
	if got := asResult(t, sent); !reflect.DeepEqual(got, sent) || asResult(t, &marker{}) == nil {
		t.Errorf("the result %+v comes back as %+v", sent, got)
	}
	const want = `{"deny":{},"unset":null,"list":[null,{}],"by_name":{"a":{}},"signal":{},"hidden":{},"plain":null}`
	if got := shown(sent); got != want {
		t.Errorf("the result is shown as %s", got)
	}
	a := argumentOf(sent)
	list, err := a.fromJSON(want)
	a.check(t, "the JSON of the result", list, err)
	if schema := string(jsonschema.Result(&args.Signature{Result: reflect.TypeFor[*signal]()}).JSON()); !strings.HasPrefix(schema, `{"type":["object","null"]`) {
		t.Errorf("the schema is %s", schema)
	}
}

func TestFloat32_IsShownWithItsOwnDigits(t *testing.T) {
	type shares struct {
		List   []float32
		ByName map[string]*float32
		Wide   float64
	}
	tenth := float32(0.1)
	sent := shares{[]float32{tenth, float32(math.Inf(1))}, map[string]*float32{"a": &tenth}, float64(tenth)}
	const want = `{"list":[0.1,"+Inf"],"by_name":{"a":0.1},"wide":0.10000000149011612}`
	if result, row := shown(sent), must(values.Show(sent)).String(); result != want || row != want {
		t.Errorf("a result is shown as %s, and a row as %s", result, row)
	}
	if got := must(values.Of(tenth)).Float(); got != float64(tenth) {
		t.Errorf("the exact form is %v, which a condition of an earlier release would not match", got)
	}
	random := seeds.Random(t)
	samples := []float32{math.MaxFloat32, math.SmallestNonzeroFloat32, 7.038531e-26} // the last one suffers from rounding twice
	for range 1000 {
		samples = append(samples, math.Float32frombits(random.Uint32N(math.Float32bits(math.MaxFloat32))))
	}
	for _, f := range samples {
		a := argumentOf(f)
		list, err := a.fromJSON(shown(f))
		a.check(t, shown(f), list, err)
		if got := float32(must(values.Show(f)).Float()); got != f {
			t.Errorf("%v is shown as %v", f, got)
		}
	}
}

func TestFloat32_Condition_AcceptsWhatIsShown(t *testing.T) {
	signature := args.NewSignature(must(args.CodecOf(reflect.TypeFor[marker]())), reflect.TypeFor[float32]())
	codec := args.TxnCodec{
		Lookup:    func(string) (args.Codec, error) { return signature.Codec, nil },
		OwnResult: func(string) reflect.Type { return signature.OwnResult },
	}
	for equals, want := range map[string]bool{"0.1": true, "0.10000000149011612": true, "0.2": false} {
		txn := must(args.DecodeTxn(must(codec.FromJSON("TXN", []byte(`{"if":[{"share":{},"equals":`+equals+`}]}`)))))
		if got := must(txn.If[0].Met(must(values.Of(float32(0.1))))); got != want {
			t.Errorf("equals %s is %v", equals, got)
		}
	}
}

func TestNaN_IsRefusedInText(t *testing.T) {
	type amount float64
	for _, value := range []any{0.0, float32(0), amount(0), new(0.0), []float64{}, []*float32{}} {
		a := argumentOf(value)
		for _, text := range []string{"nan", "NaN", "NAN"} {
			if _, err := a.fromText(text); !strings.HasSuffix(fmt.Sprint(err), `is "`+text+`", not a number`) {
				t.Errorf("%s as a %T: %v", text, value, err)
			}
		}
		if _, err := a.fromText("-inf"); err != nil {
			t.Errorf("-inf as a %T: %v", value, err)
		}
	}
	for text, value := range map[string]any{`{"a":NaN}`: struct{ A float64 }{}, `{"a":"NaN"}`: map[string]float32{}, `[nan]`: [1]float64{}} {
		if _, err := argumentOf(value).fromText(text); err == nil {
			t.Errorf("%s is accepted as a %T", text, value)
		}
	}
	type reading struct {
		Value float32
		Limit float64 `default:"NaN"`
	}
	c := must(args.CodecOf(reflect.TypeFor[reading]()))
	got := bind[reading](c.FromStruct(reflect.ValueOf(reading{Value: float32(math.NaN())})))
	if !math.IsNaN(float64(got.Value)) || !math.IsNaN(got.Limit) {
		t.Errorf("NaN from Go and as a default arrives as %v", got)
	}
}

func TestEmptyList_AsAWholeArgument_DiffersFromNone(t *testing.T) {
	type edit struct {
		Tags  []string
		Sizes []int `default:"[1]"`
		Parts [][]byte
	}
	c := must(args.CodecOf(reflect.TypeFor[edit]()))
	none, cleared := edit{Sizes: []int{1}}, edit{[]string{}, []int{1}, [][]byte{}}
	for how, call := range map[string]struct {
		list [][]byte
		want edit
	}{
		"nil in Go":     {must(c.FromStruct(reflect.ValueOf(edit{}))), none},
		"empty in Go":   {must(c.FromStruct(reflect.ValueOf(edit{[]string{}, []int{}, [][]byte{}}))), cleared},
		"null in JSON":  {must(c.FromJSON("OP", []byte(`{"tags":null}`))), none},
		"empty in JSON": {must(c.FromJSON("OP", []byte(`{"tags":[],"sizes":[ ],"parts":[]}`))), cleared},
		"empty in text": {must(c.FromText("OP", [][]byte{[]byte("[]")})), edit{Tags: []string{}, Sizes: []int{1}}},
	} {
		if got := bind[edit](call.list, nil); !reflect.DeepEqual(got, call.want) {
			t.Errorf("%s arrives as %#v", how, got)
		}
		// Earlier releases leave out an empty list, and a retry may come through one of them.
		if compared := must(args.WithoutEmptyCollections(c, call.list)); len(compared) > 0 {
			t.Errorf("%s is compared with a retry as %q", how, compared)
		}
	}
}

func TestEmptyBytes_WithAMarshaler_AreNil(t *testing.T) {
	type document struct {
		Extra  json.RawMessage
		Digest digest
		List   []json.RawMessage
		Inner  struct{ Extra *json.RawMessage }
	}
	with := func(empty []byte) (d document) {
		d.Extra, d.Digest, d.List, d.Inner.Extra = empty, empty, []json.RawMessage{empty}, new(json.RawMessage(empty))
		return d
	}
	c := must(args.CodecOf(reflect.TypeFor[document]()))
	for _, sent := range []document{with(nil), with([]byte{})} {
		for as, got := range map[string]any{
			"an argument": bind[document](c.FromStruct(reflect.ValueOf(sent))),
			"a row":       must(readRow(reflect.TypeOf(sent), must(storedRow(sent)))),
			"a result":    asResult(t, sent),
		} {
			if !reflect.DeepEqual(got, with(nil)) {
				t.Errorf("as %s, %#v comes back as %#v", as, sent, got)
			}
		}
	}
}

var east = time.FixedZone("east", 3600)

type (
	// date is midnight in the zone east, and so is textDate.
	date     struct{ time.Time }
	textDate time.Time
	// correctedDate follows the advice for date.
	correctedDate struct{ date }
	// westDate is midnight in a zone where that is the same day in UTC.
	westDate struct{ time.Time }
	// stamp keeps its offset in JSON, and omits the fraction of a second.
	stamp struct{ time.Time }
	// dates is shown as the text of its only element.
	dates []textDate
	// stay writes the zone of only one of its times.
	stay struct{ Day, Booked time.Time }
)

func (d date) MarshalJSON() ([]byte, error) { return json.Marshal(d.Format(time.DateOnly)) }

func (d *date) UnmarshalJSON(raw []byte) (err error) {
	d.Time, err = time.ParseInLocation(`"2006-01-02"`, string(raw), east)
	return err
}

func (d textDate) MarshalText() ([]byte, error) { return day(d).MarshalText() }

func (d *textDate) UnmarshalText(text []byte) error {
	at, err := time.ParseInLocation(time.DateOnly, string(text), east)
	*d = textDate(at)
	return err
}

func (d correctedDate) MarshalJSON() ([]byte, error) { return date{d.In(east)}.MarshalJSON() }

func (d westDate) MarshalJSON() ([]byte, error) { return date(d).MarshalJSON() }

func (d *westDate) UnmarshalJSON(raw []byte) (err error) {
	d.Time, err = time.ParseInLocation(`"2006-01-02"`, string(raw), time.FixedZone("west", -3600))
	return err
}

func (s stamp) MarshalJSON() ([]byte, error) { return json.Marshal(s.Format(time.RFC1123Z)) }

func (s *stamp) UnmarshalJSON(raw []byte) (err error) {
	s.Time, err = time.Parse(`"`+time.RFC1123Z+`"`, string(raw))
	return err
}

func (s stay) MarshalJSON() ([]byte, error) { return json.Marshal([]any{date{s.Day}, s.Booked}) }

func (s *stay) UnmarshalJSON(raw []byte) error {
	var first date
	err := json.Unmarshal(raw, &[]any{&first, &s.Booked})
	s.Day = first.Time
	return err
}

func (d dates) MarshalText() ([]byte, error) { return d[0].MarshalText() }

func (d *dates) UnmarshalText(text []byte) error {
	*d = make(dates, 1)
	return (*d)[0].UnmarshalText(text)
}

func TestDate_ThatWouldMove_IsRefused(t *testing.T) {
	const first = `"2027-03-01"`
	for _, c := range []struct {
		value   any
		json    string
		refused bool
	}{
		{date{}, first, true},
		{&date{}, first, true},
		{textDate{}, first, true},
		{dates{}, first, true},
		{struct{ Due []*date }{}, `{"due":[` + first + `]}`, true},
		{map[textDate]int{}, `{` + first + `:1}`, true},
		{stay{}, `["2027-03-01","2027-03-01T00:30:00+08:00"]`, true},
		{day{}, first, false},
		{westDate{}, first, false},
		{correctedDate{}, first, false},
		{stamp{}, `"Mon, 01 Mar 2027 00:30:00.5 +0800"`, false},
	} {
		a := argumentOf(c.value)
		_, errJSON := a.fromJSON(c.json)
		_, errText := a.fromText(strings.Trim(c.json, `"`))
		errRow := a.ReadStored(reflect.New(a.operation.Type()).Elem(), map[string]json.RawMessage{"v": []byte(c.json)}, args.FromPlainExport, nil)
		for how, err := range map[string]error{"JSON": errJSON, "text": errText, "a row": errRow} {
			if (err != nil) != c.refused || err != nil && !strings.Contains(err.Error(), `"2027-02-28"`) {
				t.Errorf("a %T in %s: %v", c.value, how, err)
			}
		}
	}
	type withDefaults struct {
		Due  date   `default:"2027-03-01"`
		List []date `default:"[\"2027-03-01\"]"`
	}
	if _, err := args.CodecOf(reflect.TypeFor[withDefaults]()); err != nil {
		t.Errorf("a default is refused: %v", err)
	}
}
