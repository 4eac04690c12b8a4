package shape_test

import (
	"encoding/binary"
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/shape"
	"github.com/quorate/quorate/values"
)

// Types whose encoding does not follow from their reflect.Kind alone.
type (
	day     time.Time
	octet   uint8
	blob    []byte
	timeout time.Duration
)

var (
	addrType    = reflect.TypeFor[netip.Addr]()
	valueType   = reflect.TypeFor[values.Value]()
	specialKeys = []reflect.Type{
		reflect.TypeFor[day](), reflect.TypeFor[[]octet](), reflect.TypeFor[[2]octet](), reflect.TypeFor[blob](),
		reflect.TypeFor[time.Duration](), reflect.TypeFor[timeout](), reflect.TypeFor[uint](), reflect.TypeFor[int16](), addrType,
	}
)

// shapeReader decodes bytes by their shape alone, following the descriptions of the formats in package codec. It
// lists the scalars that it finds, and panics if the bytes end early.
type shapeReader struct {
	rest  []byte
	found []any
}

func (r *shapeReader) add(scalars ...any) { r.found = append(r.found, scalars...) }

func (r *shapeReader) take(n int) []byte {
	taken := r.rest[:n:len(r.rest)]
	r.rest = r.rest[n:]
	return taken
}

func (r *shapeReader) uvarint() uint64 {
	n, size := binary.Uvarint(r.rest)
	r.take(size)
	return n
}

func (r *shapeReader) varint() int64 {
	n := r.uvarint()
	return int64(n>>1) ^ -int64(n&1)
}

func (r *shapeReader) bigEndian(bits int) (n uint64) {
	for _, b := range r.take(bits / 8) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (r *shapeReader) row(s *shape.Type) {
	switch s.Kind {
	case shape.Bool:
		r.add(r.take(1)[0] == 1)
	case shape.Int:
		r.add(r.varint())
	case shape.Uint:
		r.add(r.uvarint())
	case shape.Float:
		if b := r.take(s.Bits / 8); s.Bits == 32 {
			r.add(float64(math.Float32frombits(binary.LittleEndian.Uint32(b))))
		} else {
			r.add(math.Float64frombits(binary.LittleEndian.Uint64(b)))
		}
	case shape.Text:
		r.add(string(r.take(int(r.uvarint()))))
	case shape.Bytes:
		r.add(string(r.take(s.Len)))
	case shape.Time:
		r.add(r.varint(), r.uvarint())
	case shape.Value:
		r.add(values.Kind(r.take(1)[0]), r.varint())
	case shape.Adapted:
		r.row(s.Elem)
	case shape.Struct:
		r.rowFields(s.Fields)
	default:
		r.rowElements(s)
	}
}

func (r *shapeReader) rowFields(fields []shape.Field) {
	inner := shapeReader{rest: r.take(int(r.uvarint()))}
	for _, f := range fields {
		if len(inner.rest) > 0 {
			inner.row(f.Type)
		}
	}
	r.add(inner.found...)
	r.add(string(inner.rest))
}

func (r *shapeReader) rowElements(s *shape.Type) {
	n := s.Len
	if s.Kind != shape.Array {
		n = int(r.uvarint()) // a pointer has no element or one
	}
	for range min(n, len(r.rest)) {
		if s.Key != nil {
			r.row(s.Key)
		}
		r.row(s.Elem)
	}
}

// key reads a key that other bytes follow.
func (r *shapeReader) key(s *shape.Type) {
	switch s.Kind {
	case shape.Int:
		r.add(int64(r.bigEndian(s.Bits) - 1<<(s.Bits-1)))
	case shape.Uint:
		r.add(r.bigEndian(s.Bits))
	case shape.Time:
		r.add(int64(r.bigEndian(64)-1<<63), r.bigEndian(32))
	case shape.Text:
		var text []byte
		for b := r.take(1)[0]; b != 0 || r.take(1)[0] == 0xff; b = r.take(1)[0] {
			text = append(text, b)
		}
		r.add(string(text))
	case shape.Adapted:
		r.key(s.Elem)
	case shape.Struct:
		for _, f := range s.Fields {
			r.key(f.Type)
		}
	default:
		r.row(s)
	}
}

// scalarsOf returns what a shapeReader should find for a value that fill has set.
func (e *editor) scalarsOf(v reflect.Value) (all []any) {
	switch kind := v.Kind(); {
	case v.Type() == addrType && e.forKey:
		return []any{"\x20" + string(v.Interface().(netip.Addr).AsSlice())}
	case v.Type() == addrType:
		return []any{fmt.Sprint(v)}
	case v.Type() == valueType:
		return []any{values.KindInt, v.Interface().(values.Value).Int()}
	case v.CanConvert(timeType):
		at := v.Convert(timeType).Interface().(time.Time)
		return []any{at.Unix() - time.Time{}.Unix(), uint64(at.Nanosecond())}
	case v.CanInt():
		return []any{v.Int()}
	case v.CanUint():
		return []any{v.Uint()}
	case v.CanFloat():
		return []any{v.Float()}
	case kind == reflect.Bool, kind == reflect.String:
		return []any{v.Interface()}
	case kind == reflect.Pointer:
		return e.scalarsOf(v.Elem())
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			all = append(all, e.scalarsOf(field)...)
		}
		return all
	}
	var octets []byte
	for key, element := range v.Seq2() {
		switch {
		case v.Kind() == reflect.Map:
			all = slices.Concat(all, e.scalarsOf(key), e.scalarsOf(element))
		case element.Kind() == reflect.Uint8:
			octets = append(octets, byte(element.Uint()))
		default:
			all = append(all, e.scalarsOf(element)...)
		}
	}
	return append(all, string(octets))
}

// withoutZeros drops the scalars that a row omits at the end of a struct.
func withoutZeros(scalars []any) []any {
	return slices.DeleteFunc(scalars, func(scalar any) bool {
		text, isText := scalar.(string)
		return reflect.ValueOf(scalar).IsZero() || isText && text == string(make([]byte, len(text)))
	})
}

func TestShape_RandomTypes_DescribesWhatTheCodecWrites(t *testing.T) {
	random := seeds.Random(t)
	rows := &editor{Rand: random, special: append(slices.Clone(specialKeys), valueType, reflect.TypeFor[[][]byte](), reflect.TypeFor[map[netip.Addr]day]())}
	keys := &editor{Rand: random, special: specialKeys, forKey: true}
	for _, e := range slices.Repeat([]*editor{rows, keys}, testkit.Size(500, 3000, 100_000)) {
		e.names = 0
		v := reflect.New(e.anyStruct(3)).Elem()
		e.fill(v)
		var r shapeReader
		if e.forKey {
			key, err := codec.LeadingKeyOf(v.Type())
			if err != nil {
				t.Fatal(err)
			}
			r.rest = key.Append(nil, v)
			r.key(shape.OfKey(v.Type()))
		} else {
			r.rest = codec.ValueOf(v.Type()).Append(nil, v)
			r.row(recorded(t, v.Type()))
		}
		if got, want := withoutZeros(r.found), withoutZeros(e.scalarsOf(v)); len(r.rest) > 0 || !slices.Equal(got, want) {
			t.Fatalf("%v (as a key: %t)\ngot  %v and %d more bytes\nwant %v", v.Type(), e.forKey, got, len(r.rest), want)
		}
	}
}
