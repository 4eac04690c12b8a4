package gotype_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
)

type (
	// order checks itself.
	order struct {
		UnitPrice int `json:"unit_price"`
		Note      *string
		Delay     *time.Duration
	}
	// lenient takes 1 for a count that is no number.
	lenient struct {
		SKU   string
		Count int
	}
	// snake reads snake case, and nothing else.
	snake struct{ MaxItems int }
	// Span and Grid can be embedded.
	Span = span
	Grid struct{ X, Y int }
	// booking and move have a field beside one with methods.
	booking struct {
		Span
		Room string
	}
	move struct {
		Grid
		Piece string
	}
	// lookup inherits an unmarshaler that is not meant for a body.
	lookup struct{ Cents }
)

func (o *order) UnmarshalJSON(raw []byte) error {
	type fields order
	if err := json.Unmarshal(raw, (*fields)(o)); err != nil || o.UnitPrice < 0 {
		return errors.New("it is no order")
	}
	return nil
}

func (l *lenient) UnmarshalJSON(raw []byte) error {
	var members map[string]any
	err := json.Unmarshal(raw, &members)
	sku, _ := members["sku"].(string)
	l.SKU, l.Count = strings.ToUpper(sku), 1
	if count, ok := members["count"].(float64); ok {
		l.Count = int(count)
	}
	return err
}

func (s *snake) UnmarshalJSON(raw []byte) error {
	d := json.NewDecoder(strings.NewReader(string(raw)))
	d.DisallowUnknownFields()
	return d.Decode((*struct {
		MaxItems int `json:"max_items"`
	})(s))
}

func (g Grid) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "%d/%d", g.X, g.Y), nil }

func (g *Grid) UnmarshalText(text []byte) error {
	if _, err := fmt.Sscanf(string(text), "%d/%d", &g.X, &g.Y); err != nil || g.X > 8 {
		return errors.New("it is off the board")
	}
	return nil
}

func TestUnmarshaler_DecidesInJSONAndInWords(t *testing.T) {
	type (
		invite struct{ To address }
		pay    struct{ Amount cents }
		pairs  struct{ Both pair }
		list   struct{ Tags tags }
		ranks  struct{ All []rank }
		evens  struct{ All []even }
	)
	for _, c := range []struct {
		want        any
		body, words string
		refusal     string
	}{
		{want: invite{"ann@b"}, body: `{"to":"Ann@B"}`, words: `Ann@B`},
		{want: invite{}, body: `{"to":"nope"}`, words: `nope`, refusal: "it has no @"},
		{want: pay{1200}, body: `{"amount":12}`, words: `12`},
		{want: pay{}, body: `{"amount":-500}`, words: `-500`, refusal: "it is negative"},
		{want: struct{ C color }{}, body: `{"c":"1"}`, words: `1`, refusal: "no such color"},
		{want: struct{ E even }{}, body: `{"e":3}`, words: `3`, refusal: "it is not even"},
		{want: struct{ E even }{}, body: `{"e":"null"}`, words: `null`, refusal: "it is not even"},
		{want: struct{ E *even }{}, body: `{"e":3}`, words: `3`, refusal: "it is not even"},
		{want: evens{}, body: `{"all":[2,3]}`, words: `2 3`, refusal: "it is not even"},
		{want: pairs{pair{1, 2}}, body: `{"both":[1,2]}`, words: `1 2`},
		{want: pairs{}, body: `{"both":[1,2,3]}`, words: `1 2 3`, refusal: "it is no pair"},
		{want: pairs{}, body: `{"both":[1]}`, words: `1`, refusal: "it is no pair"},
		{want: list{tags{"a", "b"}}, body: `{"tags":"a,b"}`, words: `a,b`},
		{want: list{}, body: `{"tags":["a","b"]}`, words: `a b`, refusal: "is a list, not a string"},
		{want: ranks{[]rank{2}}, body: `{"all":["**"]}`, words: `["**"]`},
		{want: ranks{}, body: `{"all":"ab"}`, words: `ab`, refusal: "not a list"},
		{want: order{UnitPrice: 5}, body: `{"unit_price":5}`, words: `5`},
		{want: order{5, new("12"), new(time.Second)}, body: `{"unit_price":5,"note":"12","delay":1000000000}`, words: `5 12 1s`},
		{want: order{}, body: `{"unit_price":-5}`, words: `-5`, refusal: "it is no order"},
		{want: lenient{"AB", 1}, body: `{"sku":"ab","count":1}`, words: `ab 01`},
		{want: snake{3}, body: `{"max_items":3}`, words: `3`},
		{want: snake{}, body: `{"max_items":0}`, words: `0`},
		{want: price{1200}, body: `{"amount":12}`, words: `12`},
		{want: booking{span{1, 2}, "a"}, body: `{"from":1,"to":2,"room":"a"}`, words: `1 2 a`},
		{want: booking{}, body: `{"from":2,"to":1,"room":"a"}`, words: `2 1 a`, refusal: "it is no span"},
		{want: booking{}, body: `{"from":1,"to":2}`, words: `1 2`, refusal: "is missing"},
		{want: move{Grid{1, 2}, "a"}, body: `{"grid":"1/2","piece":"a"}`, words: `1 2 a`},
		{want: move{}, body: `{"grid":"9/2","piece":"a"}`, words: `9 2 a`, refusal: "it is off the board"},
		{want: lookup{1200}, body: `{"cents":12}`, words: `12`},
		{want: Grid{1, 2}, body: `{"x":1,"y":2}`, words: `1 2`},
	} {
		typ := reflect.TypeOf(c.want)
		var words [][]byte
		for word := range strings.FieldsSeq(c.words) {
			words = append(words, []byte(word))
		}
		check := func(how string, got any, err error, refusal string) {
			if refusal == "" && (err != nil || !reflect.DeepEqual(got, c.want)) || refusal != "" && !strings.Contains(fmt.Sprint(err), refusal) {
				t.Errorf("%s for a %s gives %+v (%v), want %+v (%s)", how, typ, got, err, c.want, refusal)
			}
		}
		for _, how := range []string{"the body of a call", "the body for a handler"} {
			got, err := readers[how](typ, []byte(c.body))
			check(how+" "+c.body, got, err, c.refusal)
		}
		list, err := must(args.CodecOf(typ)).FromText("OP", words)
		got, err := checked(typ, list, err)
		check("the text "+c.words, got, err, c.refusal)
		if !gotype.CallsUser(typ) {
			t.Errorf("the unmarshaler in a %s would run without a guard", typ)
		}
	}
}

type (
	// decodes passes its JSON to encoding/json, and encodes has a marshaler too.
	decodes[T any] struct{ V T }
	encodes        struct{ FirstName string }
	Encodes        = encodes
	untagged       struct{ FirstName string }
)

func (d *decodes[T]) UnmarshalJSON(raw []byte) error {
	return json.Unmarshal(raw, (*struct{ V T })(d))
}
func (e *encodes) UnmarshalJSON(raw []byte) error { return json.Unmarshal(raw, (*untagged)(e)) }
func (e encodes) MarshalJSON() ([]byte, error)    { return json.Marshal(untagged(e)) }

func TestCheckNames(t *testing.T) {
	type tagged struct {
		FirstName string `json:"FirstName"`
		LastName  string `json:"-" quorate:"store"`
		URL       string
	}
	checkRefusals(t, args.CheckNames, map[string][]any{
		"`json:\"first_name\"`": {decodes[untagged]{}, struct {
			All map[string][]*decodes[[]untagged]
		}{}, encodes{}, struct {
			Encodes
			Age int
		}{}},
		"`json:\"max_items\"`": {snake{}},
		"":                     {untagged{}, order{}, decodes[tagged]{}, struct{ One encodes }{}, decodes[encodes]{}, struct{ On Grid }{}},
	})
}

// A table is exempt from CheckNames, so an operator's JSON is checked.
func TestRow_MemberThatTheUnmarshalerSkips_IsRefused(t *testing.T) {
	type row struct{ In decodes[[]untagged] }
	for text, refused := range map[string]bool{`{"v":[{"first_name":"a"}]}`: true, `{"v":[{"FirstName":"a"}]}`: false, `{"v":[{"first_name":""}]}`: false} {
		err := must(args.CodecOf(reflect.TypeFor[row]())).ReadStored(reflect.ValueOf(new(row)).Elem(), map[string]json.RawMessage{"in": []byte(text)}, args.FromCaller, nil)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "FirstName, which is ignored") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestEmbedded_WithMethods_ComesBackAsItIsShown(t *testing.T) {
	type invoice struct {
		price
		ID   int64  `json:"id,string"`
		Note string `json:"note,omitempty"`
	}
	for want, value := range map[string]any{
		`{"amount":12.00,"id":"7"}`:   invoice{price: price{1200}, ID: 7},
		`{"grid":"1/2","piece":"a"}`:  move{Grid{1, 2}, "a"},
		`{"from":1,"to":2,"room":""}`: booking{Span: span{1, 2}},
	} {
		if got := shown(value); got != want {
			t.Errorf("a %T is shown as %s, want %s", value, got, want)
		}
		a := argumentOf(value)
		list, err := a.fromJSON(want)
		a.check(t, want, list, err)
	}
}

func TestDefault_DoesNotOverruleTheUnmarshaler(t *testing.T) {
	for _, c := range []struct {
		value        any
		tag, refusal string
	}{
		{new(address), "nope", "it has no @"},
		{new(address), "", "it has no @"},
		{new(address), "Ann@B", "another without it"},
		{new(address), "ann@b", ""},
		{new(even), "3", "it is not even"},
		{new(rank), "3", "it is not stars"},
		{new(color), "1", "no such color"},
		{new(cents), "100", "another without it"},
		{new(cents), "1.00", ""},
		{new(span), `{"from":2,"to":1}`, "it is no span"},
		{new([]address), `["nope"]`, "it has no @"},
		{address(""), "", ""},
		{color(0), "0", ""},
	} {
		tag := reflect.StructTag(fmt.Sprintf("default:%q", c.tag))
		inner := reflect.StructOf([]reflect.StructField{{Name: "F", Type: reflect.TypeOf(c.value), Tag: tag}})
		for _, typ := range []reflect.Type{inner, reflect.StructOf([]reflect.StructField{{Name: "List", Type: reflect.SliceOf(inner)}})} {
			if err := must(args.CodecOf(typ)).CheckDefaults(); (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("%s: %v, want %q", typ, err, c.refusal)
			}
		}
	}
	type defaults struct {
		Rank *rank `default:"**"`
	}
	if got := bind[defaults](nil, nil); *got.Rank != 2 {
		t.Errorf("the default is %d", *got.Rank)
	}
}

func TestCondition_OnAMarshalerAlone_IsNotMisread(t *testing.T) {
	for equals, accepted := range map[string]bool{"0": true, "2": false, "2.00": false, "200": false} {
		txns := args.TxnCodec{
			Lookup:    func(string) (args.Codec, error) { return args.CodecOf(reflect.TypeFor[struct{}]()) },
			OwnResult: func(string) reflect.Type { return reflect.TypeFor[percent]() },
		}
		if _, err := txns.FromJSON("TXN", []byte(`{"if":[{"q":{},"equals":`+equals+`}]}`)); (err == nil) != accepted {
			t.Errorf("equals %s: %v", equals, err)
		}
	}
}
