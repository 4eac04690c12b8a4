package shape_test

import (
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/types/shape"
	"github.com/quorate/quorate/values"
)

func decode(encoded []byte) (*shape.Calls, error) {
	sum := sha256.Sum256(encoded)
	return shape.DecodeCalls(hex.EncodeToString(sum[:shape.DigestBytes/2]), encoded)
}

// malformed returns shapes that must be refused.
func malformed() []string {
	const boolean = `{"kind":"bool"}`
	all := []string{
		`{"operations":{"X":{"arguments":{"kind":"pointer","elem":` + boolean + `,"fields":[{}]}}}}`,
		`{"operations":{"X":{"arguments":` + boolean + `}}}`,
		`{"operations":{"X":{}}}`,
		`{"tables":{"t":{"version":3,"key":` + boolean + `,"row":` + boolean + `,"older":[{},{}]}}}`,
		`{"tables":{"t":{"version":-9223372036854775808,"key":` + boolean + `,"row":` + boolean + `,"older":[` + boolean + `]}}}`,
	}
	long := strings.Repeat("x", 2000)
	for _, result := range []string{
		`{}`,
		`{"kind":"other"}`,
		`{"kind":"int"}`,
		`{"kind":"int","bits":8,"narrowest":16}`,
		`{"kind":"bool","bits":8}`,
		`{"kind":"bool","len":1}`,
		`{"kind":"bool","form":"x"}`,
		`{"kind":"bytes","len":-1}`,
		`{"kind":"slice"}`,
		`{"kind":"slice","key":{},"elem":` + boolean + `}`,
		`{"kind":"map","key":` + boolean + `,"elem":` + boolean + `,"fields":[{}]}`,
		`{"kind":"struct","fields":[{}]}`,
		`{"kind":"adapted","form":"` + long + `","elem":` + boolean + `}`,
		`{"kind":"struct","fields":[{"name":"` + long + `","type":` + boolean + `}]}`,
		`{"kind":"struct","fields":[{"json":"` + long + `","type":` + boolean + `}]}`,
		strings.Repeat(`{"kind":"slice","elem":`, 200) + boolean + strings.Repeat("}", 200),
	} {
		all = append(all, `{"operations":{"X":{"arguments":{"kind":"struct"},"result":`+result+`}}}`)
	}
	return all
}

func TestDecodeCalls_Malformed_IsRefused(t *testing.T) {
	for _, encoded := range malformed() {
		if _, err := decode([]byte(encoded)); err == nil {
			t.Errorf("accepted: %.200s", encoded)
		}
	}
}

// A service may have any depth and any names, so its record must not have the bounds of calls.
func TestSchema_Valid_HasNoBounds(t *testing.T) {
	row := reflect.StructOf([]reflect.StructField{{Name: strings.Repeat("X", 2000), Type: reflect.TypeFor[bool]()}})
	for range 200 {
		row = reflect.SliceOf(row)
	}
	if s := (shape.Schema{Tables: map[string]shape.Table{"t": {Version: 1, Key: of(""), Row: shape.Of(row)}}}); !s.Valid() {
		t.Error("the record is not valid")
	}
}

func FuzzDecodeCalls(f *testing.F) {
	all := reflect.TypeFor[struct {
		A bool
		B *int32
		C []struct{ D, E uint8 }
		F map[string][2]float32
		G [4]byte
		H time.Time
		I values.Value
		J netip.Addr
	}]()
	table := shape.Table{Version: 2, Key: of(""), Row: shape.Of(all), Older: []*shape.Type{of(0)}}
	own := shape.NewCalls(&shape.Schema{
		Tables:     map[string]shape.Table{"t": table},
		Operations: map[string]shape.Operation{"X": {Arguments: shape.Arguments(all), Result: shape.Result(all)}},
	})
	if _, err := decode(own.Encoded()); err != nil {
		f.Fatal(err)
	}
	f.Add(append([]byte(" "), own.Encoded()...)) // with another digest, so that it is compared
	for _, encoded := range malformed() {
		f.Add([]byte(encoded))
	}
	f.Fuzz(func(_ *testing.T, encoded []byte) {
		sent, err := decode(encoded)
		if err != nil {
			return
		}
		sent.Conflicts(own)
		_ = sent.WatchConflict("t", table, table)
		_ = sent.WatchConflict("t", table, shape.Table{})
	})
}
