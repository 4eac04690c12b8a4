package api_test

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/quorate/quorate/internal/types/args"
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
		renamed, _ := args.ResultSchema(reflect.TypeFor[result]()).WithOwnNames(value)
		var got result
		if err := renamed.Into(&got); err != nil || !reflect.DeepEqual(got, tt.want) || value.String() != before {
			text, _ := json.Marshal(got)
			t.Errorf("%s: %s is read as %s, %v", tt.name, before, text, err)
		}
	}
}
