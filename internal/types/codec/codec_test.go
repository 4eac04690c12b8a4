package codec_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/values"
)

type fieldOf struct {
	Name  string
	Count int
}

// A test of package quorate compares the bytes of keys and rows with the golden file.
func TestValue(t *testing.T) {
	form := codec.ValueOf(reflect.TypeFor[[]fieldOf]())
	want := []fieldOf{{"a", 1}, {}}
	written := form.Append([]byte("before"), reflect.ValueOf(&want).Elem())
	if string(written) != "before\x02\x03\x01a\x02\x00" {
		t.Errorf("written as %q", written)
	}
	for _, c := range []struct {
		bytes string
		max   int
		want  string
	}{
		{"\x02\x03\x01a\x02\x00", 2, "[{a 1} { 0}] <nil>"},
		{"\x02\x03\x01a\x02\x00", 1, "[] has more than 1 elements"},
		{"\x02\x03\x01a\x02", 2, "cannot be read: it is truncated"},
		{"\x01\x04\x01a\x02\x02", 2, "cannot be read: it has fields that only a newer release knows"},
		{"\x01\x00\x00", 2, "cannot be read: it has fields that only a newer release knows"},
	} {
		var got []fieldOf
		err := form.Read([]byte(c.bytes), reflect.ValueOf(&got).Elem(), c.max)
		if text := fmt.Sprint(got, err); !strings.HasSuffix(text, c.want) {
			t.Errorf("%q with %d elements is read as %s, want %s", c.bytes, c.max, text, c.want)
		}
	}
}

func TestRow_Append_DeepValue(t *testing.T) {
	row, err := codec.RowOf(reflect.TypeFor[values.Value]())
	if err != nil {
		t.Fatal(err)
	}
	var deep values.Value
	for depth := range 34 {
		_, err := row.Append(nil, reflect.ValueOf(&deep).Elem(), nil)
		if (err != nil) != (depth > 32) {
			t.Errorf("%d deep: %v", depth, err)
		}
		deep = values.List(deep)
	}
}
