package codec_test

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/test/sample"
	"github.com/quorate/quorate/values"
)

type (
	// sealed needs an adapter, which refuses some values in each direction.
	sealed struct{ n int8 }
	street struct{ Name string }
	// house has a struct that is embedded but not exported, and a field that is not stored.
	house struct {
		street
		Cache *int `json:"-"`
		Rooms map[string]int8
	}
	namedBytes   []byte
	namedPointer *int16
)

var _ = values.Register("sealed", func(s sealed) ([]int8, error) {
	if s.n == 13 {
		return nil, errors.New("unlucky")
	}
	return []int8{s.n}, nil
}, func(list []int8) (sealed, error) {
	if len(list) != 1 {
		return sealed{}, errors.New("not one number")
	}
	return sealed{list[0]}, nil
})

func typesOf(samples ...any) (types []reflect.Type) {
	for _, sample := range samples {
		types = append(types, reflect.TypeOf(sample))
	}
	return types
}

var (
	mapKeyTypes  = typesOf("", sample.KeyName(""), 0, int8(0), uint16(0), uint64(0), time.Second, netip.Addr{})
	keyLeafTypes = append(typesOf(false, int16(0), int32(0), int64(0), uint(0), uint8(0), uint32(0), "", []byte{}, namedBytes{}, [3]byte{},
		[]sample.Shade{}, time.Time{}, sample.Stamp{}), mapKeyTypes...)
	leafTypes = append(typesOf("", "", float32(0), 0.0, values.Value{}, values.Value{}, struct{}{}, sealed{}, house{}, [][]byte{}, []namedBytes{},
		namedPointer(nil)), keyLeafTypes...)
)

// drawer draws types, values and damage.
type drawer struct{ *rand.Rand }

func newDrawer(seed uint64) drawer { return drawer{rand.New(rand.NewPCG(seed, 0))} }

func pick[T any](d drawer, choices ...T) T { return choices[d.IntN(len(choices))] }

func structOf(types []reflect.Type) reflect.Type {
	fields := make([]reflect.StructField, len(types))
	for i, t := range types {
		fields[i] = reflect.StructField{Name: fmt.Sprint("Field", i), Type: t}
	}
	return reflect.StructOf(fields)
}

// structWith draws a struct whose fields are less deep than depth.
func (d drawer) structWith(depth int, field func(depth int) reflect.Type) reflect.Type {
	types := make([]reflect.Type, 1+d.IntN(6))
	for i := range types {
		types[i] = field(d.IntN(depth))
	}
	return structOf(types)
}

func (d drawer) keyType(depth int) reflect.Type {
	if depth == 0 {
		return pick(d, keyLeafTypes...)
	}
	return d.structWith(depth, d.keyType)
}

func (d drawer) typ(depth int) reflect.Type {
	if depth == 0 {
		return pick(d, leafTypes...)
	}
	switch element, choice := d.typ(d.IntN(depth)), d.IntN(8); {
	case choice == 0 && element.Kind() != reflect.Pointer:
		return reflect.PointerTo(element)
	case choice == 1:
		return reflect.ArrayOf(1+d.IntN(3), element)
	case choice == 2:
		return reflect.MapOf(pick(d, mapKeyTypes...), element)
	case choice == 3, choice == 4:
		return reflect.SliceOf(element)
	}
	return d.structWith(depth, d.typ)
}

// rebuilt returns a drawn type with other types inside it.
func rebuilt(t reflect.Type, change func(reflect.Type) reflect.Type) reflect.Type {
	switch {
	case slices.Contains(leafTypes, t):
		return t
	case t.Kind() == reflect.Pointer:
		return reflect.PointerTo(rebuilt(t.Elem(), change))
	case t.Kind() == reflect.Array:
		return reflect.ArrayOf(t.Len(), change(t.Elem()))
	case t.Kind() == reflect.Map:
		return reflect.MapOf(t.Key(), change(t.Elem()))
	case t.Kind() == reflect.Slice:
		return reflect.SliceOf(change(t.Elem()))
	}
	var types []reflect.Type
	for f := range t.Fields() {
		types = append(types, change(f.Type))
	}
	return structOf(types)
}

// edited returns the type as another release may have it: structs at any depth have more or fewer fields at their end.
func (d drawer) edited(t reflect.Type) reflect.Type {
	t = rebuilt(t, d.edited)
	if t.Kind() != reflect.Struct || slices.Contains(leafTypes, t) {
		return t
	}
	var types []reflect.Type
	for f := range t.Fields() {
		types = append(types, f.Type)
	}
	return structOf(pick(d, types, types[:d.IntN(len(types))], append(slices.Clip(types), d.typ(1), d.typ(1))))
}

// text draws lengths around those at which the encoding or the sharing of memory changes.
func (d drawer) text() string {
	text := make([]byte, pick(d, 0, 0, 1, 2, d.IntN(20), d.IntN(20), 63+d.IntN(3), 126+d.IntN(4)))
	for i := range text {
		text[i] = pick(d, 0, 1, 0xff, byte(d.Uint32()), byte(d.Uint32()))
	}
	if d.IntN(200) == 0 {
		return strings.Repeat("long", 5000)
	}
	return string(text)
}

func (d drawer) bits() uint64 {
	return pick(d, 0, 1, math.MaxInt64, 1<<63, math.MaxUint64, d.Uint64()>>d.IntN(64), -d.Uint64N(200))
}

func (d drawer) tree(depth int) values.Value {
	if depth > 0 && d.IntN(2) == 0 {
		a, b := d.tree(depth-1), d.tree(depth-1)
		return pick(d, values.List(), values.List(a, b), values.Map(values.Bytes(d.text()), a))
	}
	return pick(d, values.Value{}, values.Bool(true), values.Int(int64(d.bits())), values.Uint(d.bits()), values.Float(0.5), values.Bytes(d.text()))
}

func (d drawer) value(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	if d.IntN(6) == 0 {
		return v
	}
	moment := time.Unix(int64(d.bits()), pick(d, 0, d.Int64N(1e9))).In(time.FixedZone("", 3600))
	switch at := v.Addr().Interface().(type) {
	case *time.Time:
		*at = moment
	case *sample.Stamp:
		*at = sample.Stamp(moment)
	case *values.Value:
		*at = d.tree(2)
	case *sealed:
		at.n = int8(d.IntN(40))
	case *house:
		*at = house{street{d.text()}, new(1), pick(d, nil, map[string]int8{d.text(): 1})}
	case *netip.Addr:
		*at = netip.AddrFrom4([4]byte{10, 0, 0, byte(d.IntN(256))})
	default:
		d.fill(v)
	}
	return v
}

func (d drawer) fill(v reflect.Value) {
	switch t := v.Type(); {
	case v.CanInt():
		v.SetInt(int64(d.bits()))
	case v.CanUint():
		v.SetUint(d.bits())
	case v.CanFloat():
		v.SetFloat(pick(d, math.Inf(-1), math.NaN(), math.Copysign(0, -1), d.NormFloat64()))
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case t.Kind() == reflect.String:
		v.SetString(d.text())
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			v.Field(i).Set(d.value(t.Field(i).Type))
		}
	case t.Kind() == reflect.Pointer:
		v.Set(d.value(t.Elem()).Addr())
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range pick(d, 0, 1, 2, 3, 10) {
			v.SetMapIndex(d.value(t.Key()), d.value(t.Elem()))
		}
	default:
		if t.Kind() == reflect.Slice {
			count := d.IntN(5)
			if t.Elem().Kind() <= reflect.Float64 && d.IntN(10) == 0 {
				count = pick(d, 127, 128, 10_000) // the last takes several allocations
			}
			v.Set(reflect.MakeSlice(t, count, count))
		}
		for i := range v.Len() {
			v.Index(i).Set(d.value(t.Elem()))
		}
	}
}

// damaged returns a copy of b that is truncated, or has a byte changed, removed or added.
func (d drawer) damaged(b []byte) []byte {
	at := d.IntN(len(b) + 1)
	before, after := b[:at], b[min(at+1, len(b)):]
	other := pick(d, []byte{0}, []byte{1}, []byte{2}, []byte{0x80}, []byte{byte(d.Uint32())}, slices.Repeat([]byte{0xff}, 1+d.IntN(10)))
	return slices.Concat(pick(d, [][]byte{before}, [][]byte{before, after}, [][]byte{before, other, after}, [][]byte{before, other, b[at:]})...)
}
