package gotype_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/types/args"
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
	signature := args.NewSignature(nil, reflect.TypeOf(value), args.ResultSchema(reflect.TypeOf(value)))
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
	if schema := string(args.ResultSchema(reflect.TypeFor[*signal]()).JSON()); !strings.HasPrefix(schema, `{"type":["object","null"]`) {
		t.Errorf("the schema is %s", schema)
	}
}
