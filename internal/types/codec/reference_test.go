package codec_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/sample"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/codec/testdata/reference"
	"github.com/quorate/quorate/values"
)

// These tests compare the plans with a codec that reads and writes through package reflect.

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// same is reflect.DeepEqual, but it compares floats by their bits, with all NaNs equal.
func same(a, b reflect.Value) bool {
	switch kind := a.Kind(); {
	case a.Type() == reflect.TypeFor[values.Value]():
		return sameValue(a.Interface().(values.Value), b.Interface().(values.Value))
	case a.CanFloat():
		return math.Float64bits(a.Float()) == math.Float64bits(b.Float()) || math.IsNaN(a.Float()) && math.IsNaN(b.Float())
	case kind == reflect.Pointer && !a.IsNil() && !b.IsNil():
		return same(a.Elem(), b.Elem())
	case kind == reflect.Struct:
		for i := range a.NumField() {
			if !same(a.Field(i), b.Field(i)) {
				return false
			}
		}
		return true
	case kind != reflect.Array && kind != reflect.Slice && kind != reflect.Map:
		return a.Equal(b)
	case a.Len() != b.Len() || kind != reflect.Array && a.IsNil() != b.IsNil():
		return false
	}
	for key, element := range a.Seq2() {
		var other reflect.Value
		if a.Kind() == reflect.Map {
			other = b.MapIndex(key)
		} else {
			other = b.Index(int(key.Int()))
		}
		if !other.IsValid() || !same(element, other) {
			return false
		}
	}
	return true
}

// overwrite reuses the memory of bytes that were decoded.
func overwrite(b []byte) {
	for i := range b {
		b[i] = ^b[i]
	}
}

// rowPair is both codecs for one type. Its Reader is reused, as in a scan.
type rowPair struct {
	typ       reflect.Type
	own       codec.Row
	reference reference.Row
	reader    codec.Reader
}

func rowPairOf(t reflect.Type) *rowPair {
	return &rowPair{typ: t, own: must(codec.RowOf(t)), reference: must(reference.RowOf(t))}
}

// mustWriteAlike returns the row for v, or nil if both codecs refuse it.
func (p *rowPair) mustWriteAlike(t *testing.T, v reflect.Value, unknown []byte) []byte {
	t.Helper()
	got, err := p.own.Append(nil, v, unknown)
	want, wantErr := p.reference.Append(nil, v, unknown)
	if !bytes.Equal(got, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
		t.Fatalf("the %s %+v is written as\n%x, %v, want\n%x, %v", p.typ, v, got, err, want, wantErr)
	}
	return want
}

// mustReadAlike reads a row with each option of a Reader, and writes it again. It reports whether the row is readable.
func (p *rowPair) mustReadAlike(t *testing.T, row []byte) bool {
	t.Helper()
	want := reflect.New(p.typ).Elem()
	wantErr := p.reference.Read(new(reference.Reader), row, want)
	for options := range 4 {
		p.reader.InPlace, p.reader.Borrowed = options&1 != 0, options&2 != 0
		got, buffer := reflect.New(p.typ).Elem(), slices.Concat(row, []byte("the next row"))
		err := p.own.Read(&p.reader, buffer[:len(row)], got)
		if p.reader.Borrowed {
			overwrite(buffer)
		}
		if fmt.Sprint(err) != fmt.Sprint(wantErr) || err == nil && !same(got, want) {
			t.Fatalf("with options %d, the %s %x is read as\n%+v, %v, want\n%+v, %v", options, p.typ, row, got, err, want, wantErr)
		}
	}
	unknown, err := p.own.Unknown(&p.reader, row)
	wantUnknown, wantUnknownErr := p.reference.Unknown(new(reference.Reader), row)
	if !bytes.Equal(unknown, wantUnknown) || fmt.Sprint(err) != fmt.Sprint(wantUnknownErr) {
		t.Fatalf("the %s %x has the unknown fields %x, %v, want %x, %v", p.typ, row, unknown, err, wantUnknown, wantUnknownErr)
	}
	if wantErr == nil {
		p.mustWriteAlike(t, want, unknown)
	}
	return wantErr == nil
}

// eachDrawer runs a property with a number of types for each seed.
func eachDrawer(t *testing.T, property func(d drawer)) {
	for seed := range seeds.From(t, testkit.Size[uint64](2, 20)) {
		t.Logf("seed %d", seed)
		d := newDrawer(seed)
		for range 150 {
			property(d)
		}
	}
}

func TestRow_RandomTypes_AsReference(t *testing.T) {
	outcomes := make(map[bool]int)
	eachDrawer(t, func(d drawer) {
		typ := d.typ(d.IntN(4))
		writer, otherRelease := rowPairOf(typ), rowPairOf(d.edited(typ))
		for range 4 {
			row := writer.mustWriteAlike(t, d.value(typ), nil)
			if row != nil && !writer.mustReadAlike(t, row) {
				t.Fatalf("the %s %x cannot be read", typ, row)
			}
			outcomes[otherRelease.mustReadAlike(t, row)]++
			for range 6 {
				outcomes[writer.mustReadAlike(t, d.damaged(row))]++
			}
		}
	})
	if outcomes[true] < outcomes[false]/10 || outcomes[false] < outcomes[true]/10 {
		t.Errorf("%d changed rows were readable and %d were not: the test needs both", outcomes[true], outcomes[false])
	}
}

func TestValue_RandomTypes_AsReference(t *testing.T) {
	eachDrawer(t, func(d drawer) {
		typ := d.typ(d.IntN(4))
		v := d.value(typ)
		if rowPairOf(typ).mustWriteAlike(t, v, []byte{0}) == nil {
			return // an adapter refuses it
		}
		own, old := codec.ValueOf(typ), reference.ValueOf(typ)
		sent := old.Append(nil, v)
		if got := own.Append(nil, v); !bytes.Equal(got, sent) || own.IsZero(v) != old.IsZero(v) {
			t.Fatalf("the %s %+v is written as %x and IsZero is %v, want %x", typ, v, got, own.IsZero(v), sent)
		}
		for _, b := range [][]byte{sent, sent, d.damaged(sent), d.damaged(sent)} {
			got, want, elementsMax := reflect.New(typ).Elem(), reflect.New(typ).Elem(), pick(d, 3, 1<<20, 1<<20)
			err, wantErr := own.Read(b, got, elementsMax), old.Read(b, want, elementsMax)
			if fmt.Sprint(err) != fmt.Sprint(wantErr) || err == nil && !same(got, want) {
				t.Fatalf("the %s %x is read as\n%+v, %v, want\n%+v, %v", typ, b, got, err, want, wantErr)
			}
		}
	})
}

func mustReadKeyAlike(t *testing.T, typ reflect.Type, own codec.Key, old reference.Key, key []byte) {
	t.Helper()
	got, want, buffer := reflect.New(typ).Elem(), reflect.New(typ).Elem(), bytes.Clone(key)
	rest, ok := own.Read(got, buffer)
	overwrite(buffer)
	wantRest, wantOK := old.Read(want, key)
	if ok != wantOK || len(rest) != len(wantRest) || ok && !same(got, want) {
		t.Fatalf("the %s %x is read as %+v, %v with %d bytes left, want %+v, %v with %d", typ, key, got, ok, len(rest), want, wantOK, len(wantRest))
	}
}

func TestKey_RandomTypes_AsReference(t *testing.T) {
	eachDrawer(t, func(d drawer) {
		typ := d.keyType(d.IntN(3))
		own, old := must(codec.KeyOf(typ)), must(reference.KeyOf(typ))
		if d.IntN(2) == 0 {
			own, old = must(codec.LeadingKeyOf(typ)), must(reference.LeadingKeyOf(typ))
		}
		for range 4 {
			v := d.value(typ)
			key := old.Append([]byte{}, v)
			if got := own.Append(nil, v); !bytes.Equal(got, key) {
				t.Fatalf("the %s %+v is written as %x, want %x", typ, v, got, key)
			}
			for _, b := range [][]byte{key, d.damaged(key), d.damaged(key), d.damaged(key)} {
				mustReadKeyAlike(t, typ, own, old, b)
			}
		}
	})
}

// recordedRows returns the keys and rows of the golden file, and the rows in an export of v0.4.0.
func recordedRows(t *testing.T) (keys, rows [][]byte) {
	for line := range strings.Lines(string(must(os.ReadFile("../../../testdata/tables-v1.txt")))) {
		var key, row []byte
		if _, err := fmt.Sscanf(line[strings.Index(line, `"`):], "%q %q", &key, &row); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		keys, rows = append(keys, key[len("t\x00"):]), append(rows, row)
	}
	for line := range bytes.Lines(must(os.ReadFile("../../../node/testdata/rows-v0.4.0.json"))) {
		var exported struct {
			Row []byte `json:"stored_row"`
		}
		if err := json.Unmarshal(line, &exported); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		if exported.Row != nil {
			rows = append(rows, exported.Row)
		}
	}
	return keys, rows
}

// Each recorded row, cut at each byte, is read as each of several types.
func TestRow_RecordedRows_AsReference(t *testing.T) {
	type kvRow struct {
		Revision values.Value
		Value    values.Value
	}
	keys, rows := recordedRows(t)
	for _, typ := range append(typesOf(sample.FullRow{}, sample.AccountV1{}, sample.AccountV2{}, kvRow{}, &sample.RowPart{},
		[]sample.RowPart{}, map[int16]string{}), leafTypes...) {
		pair := rowPairOf(typ)
		for _, row := range rows {
			for end := range len(row) + 1 {
				pair.mustReadAlike(t, row[:end])
			}
		}
	}
	for _, typ := range append(typesOf(sample.WideKey{}), keyLeafTypes...) {
		own, old := must(codec.KeyOf(typ)), must(reference.KeyOf(typ))
		for _, key := range keys {
			for end := range len(key) + 1 {
				mustReadKeyAlike(t, typ, own, old, key[:end])
			}
		}
	}
}
