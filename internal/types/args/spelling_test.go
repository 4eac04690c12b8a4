package args_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/values"
)

func TestStructCodec_FromText_SpellingsOfPeople(t *testing.T) {
	type fields struct {
		After time.Duration
		At    time.Time
		Names map[string]int
	}
	codec, err := args.CodecOf(reflect.TypeFor[fields]())
	if err != nil {
		t.Fatal(err)
	}
	want := fields{36 * time.Hour, time.Date(2026, 12, 21, 14, 3, 0, 0, time.UTC), map[string]int{"caf\xe8": 1, "caf\xe9": 2}}
	names, err := values.Of(want.Names)
	if err != nil {
		t.Fatal(err)
	}
	text, _ := names.MarshalJSON()
	typed, err := codec.FromText("OP", [][]byte{[]byte("1d 12h"), []byte("2026-12-21 15:03+01"), text})
	if err != nil {
		t.Fatal(err)
	}
	if encoded, err := codec.FromStruct(reflect.ValueOf(want)); err != nil || !reflect.DeepEqual(typed, encoded) {
		t.Errorf("got %q, want %q (%v)", typed, encoded, err)
	}
	if _, err := codec.FromText("OP", [][]byte{[]byte("1s"), []byte("2026-12-21 15:03")}); err == nil || !strings.Contains(err.Error(), "no time zone") {
		t.Errorf("without a zone: %v", err)
	}
}
