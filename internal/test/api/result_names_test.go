package api_test

import (
	"context"
	"encoding/json"
	"reflect"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/packed"
	"github.com/quorate/quorate/values"
)

// A result of another release, as in a cached reply, is read with the names of this one.
func TestResult_RenamedFields(t *testing.T) {
	type seat struct{ Row, Place int64 }
	type oldSeat struct{ Line, Place int64 }
	type result struct {
		Number int64
		Owner  string
		Seats  []seat
		ByName map[string]*seat
	}
	for _, tt := range []struct {
		name string
		from any
		want result
	}{
		{"all renamed", struct {
			N       int64
			Guest   string
			Chairs  []oldSeat
			ByGuest map[string]oldSeat
		}{7, "ann", []oldSeat{{1, 2}}, map[string]oldSeat{"line": {3, 4}}}, result{7, "ann", []seat{{1, 2}}, map[string]*seat{"line": {3, 4}}}},
		{"renamed and appended", struct{ N int64 }{7}, result{Number: 7}},
		{"another kind", struct{ Paid, Seated bool }{true, true}, result{}},
		{"a field has moved", struct {
			Price, Tax int64
			Owner      string
		}{7, 8, "ann"}, result{Owner: "ann"}},
	} {
		value, err := values.Of(tt.from)
		if err != nil {
			t.Fatal(err)
		}
		before := value.String()
		renamed, _ := args.WithOwnNames(reflect.TypeFor[result](), value)
		var got result
		if err := renamed.Into(&got); err != nil || !reflect.DeepEqual(got, tt.want) || value.String() != before {
			text, _ := json.Marshal(got)
			t.Errorf("%s: %s is read as %s, %v", tt.name, before, text, err)
		}
	}
}

type (
	listPets struct{}
	pet      struct {
		Age  int
		Name string
	}
)

func (listPets) Read(*quorate.View) ([]pet, error) { return nil, nil }

// fixedResult answers every call with one result.
type fixedResult struct {
	service *quorate.Service
	result  quorate.Value
}

func (f fixedResult) Service() *quorate.Service { return f.service }

func (f fixedResult) Execute(context.Context, []quorate.Call) []quorate.Reply {
	return []quorate.Reply{{Value: f.result}}
}

func TestAsk_PackedResultWithARenamedField(t *testing.T) {
	result, err := packed.Of([]struct {
		Age   int
		Title string
	}{{3, "rex"}, {4, "tom"}})
	if err != nil {
		t.Fatal(err)
	}
	on := fixedResult{quorate.Define("pets", quorate.Read[listPets]("LIST", "")), result}
	if got, err := quorate.Ask(t.Context(), on, listPets{}); !reflect.DeepEqual(got, []pet{{3, "rex"}, {4, "tom"}}) {
		t.Errorf("got %v, %v", got, err)
	}
}
