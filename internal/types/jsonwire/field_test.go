package jsonwire_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/types/jsonwire"
)

type (
	inner struct{ City, Street string }
	Outer struct {
		inner
		ID        string
		UserID    string
		HTTPPort  int
		MaxItems  int
		Renamed   int `json:"other,omitempty"`
		Left      int `json:"-"`
		hidden    int
		Address   inner
		inner2    inner
		time.Time // has no exported fields, and is a field itself
	}
)

func TestFields(t *testing.T) {
	outer := reflect.TypeOf(Outer{hidden: 1, inner2: inner{}})
	var names []string
	for _, f := range jsonwire.Fields(outer) {
		names = append(names, f.JSON)
		if got := outer.FieldByIndex(f.Index); got.Name != f.Name || got.Type != f.Type {
			t.Errorf("field %s has the index of %s", f.Name, got.Name)
		}
	}
	want := strings.Fields("city street id user_id httpport max_items other address time")
	if !slices.Equal(names, want) {
		t.Errorf("got %v, want %v", names, want)
	}
}
