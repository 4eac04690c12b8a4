package args_test

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/values"
)

type (
	// worded has one argument, which selfRead passes through an unmarshaler.
	worded[T any]   struct{ V T }
	selfRead[T any] struct{ V T }
)

func (s *selfRead[T]) UnmarshalJSON(raw []byte) error { return json.Unmarshal(raw, (*worded[T])(s)) }

// fromParameters returns the struct that a declared route makes of query parameters.
func fromParameters(typ reflect.Type, parameters map[string][]string) (any, error) {
	codec, _ := args.CodecOf(typ)
	partial, _ := args.NewPartial(codec, typ, nil, nil)
	draft, err := partial.ReadParameters("OP", parameters)
	if err == nil {
		err = draft.Complete(nil)
	}
	if err != nil {
		return nil, err
	}
	return reflect.ValueOf(draft.Operation).Elem().Interface(), nil
}

// fromWord returns the struct that the command line, the Redis protocol and a path make of a word.
func fromWord(typ reflect.Type, word string) (any, error) {
	codec, _ := args.CodecOf(typ)
	list, err := codec.FromText("OP", [][]byte{[]byte(word)})
	if err != nil {
		return nil, err
	}
	return args.NewBinder(typ, codec).New(list)
}

func TestWord_MeansTheSameEverywhere(t *testing.T) {
	for _, c := range []struct {
		word    string
		want    any
		refusal string
	}{
		{word: "01", want: worded[int]{1}},
		{word: "+5", want: worded[*int]{new(5)}},
		{word: "1e3", want: worded[int]{1000}},
		{word: "1.5", want: worded[int]{}, refusal: `is "1.5", not an integer`},
		{word: "300", want: worded[int8]{}, refusal: "does not fit an integer of 8 bits"},
		{word: ".5", want: worded[float64]{0.5}},
		{word: "on", want: worded[bool]{true}},
		{word: "No", want: worded[*bool]{new(false)}},
		{word: "maybe", want: worded[bool]{}, refusal: "not a bool"},
		{word: "01", want: worded[string]{"01"}},
		{word: "01", want: worded[values.Value]{values.Bytes("01")}},
		{word: "08", want: worded[[]int]{[]int{8}}},
		{word: "1h 30m", want: worded[time.Duration]{90 * time.Minute}},
		{word: "2027-01-02 03:04+01:00", want: worded[time.Time]{time.Date(2027, 1, 2, 2, 4, 0, 0, time.UTC)}},
		{word: "2027-01-02", want: worded[time.Time]{}, refusal: "not a time such as 2006-01-02T15:04:05Z"},
		{word: "", want: worded[int]{}, refusal: `is "", not an integer`},
	} {
		typ := reflect.TypeOf(c.want)
		typed, errTyped := fromWord(typ, c.word)
		sent, errSent := fromParameters(typ, map[string][]string{"v": {c.word}})
		for _, err := range []error{errTyped, errSent} {
			if (err != nil) != (c.refusal != "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("%q for a %s: %v, want %q", c.word, typ, err, c.refusal)
			}
		}
		if c.refusal == "" && (!reflect.DeepEqual(typed, c.want) || !reflect.DeepEqual(sent, c.want)) {
			t.Errorf("%q is %+v as a word and %+v as a parameter, want %+v", c.word, typed, sent, c.want)
		}
	}
	for word, want := range map[string]any{"01": selfRead[int]{1}, "on": selfRead[bool]{true}} {
		if got, err := fromWord(reflect.TypeOf(want), word); got != want {
			t.Errorf("an unmarshaler makes %+v of %q: %v", got, word, err)
		}
	}
}

func TestParameters_OfAFormThatIsLeftEmpty(t *testing.T) {
	type search struct {
		Limit *int `default:"10"`
		Page  int  `json:",omitempty"`
		Paid  *bool
		Since *time.Time
		Host  *netip.Addr
		Years []int
		Name  *string
		Tags  []string
	}
	form := make(map[string][]string)
	for name := range strings.FieldsSeq("limit page paid since host years name tags") {
		form[name] = []string{""}
	}
	want := search{Limit: new(10), Name: new(""), Tags: []string{""}}
	if got, err := fromParameters(reflect.TypeFor[search](), form); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}
