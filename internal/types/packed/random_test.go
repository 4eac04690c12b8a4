package packed_test

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"strings"
	"time"

	"github.com/quorate/quorate/values"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type (
	day   time.Time
	word  string
	cents int64 // its JSON is a literal
	level uint8 // a slice of it is shown as a list
	// sealed needs an adapter, which fails or panics for some values.
	sealed struct{ n int8 }
	Base   struct{ City string }
	house  struct {
		Base
		Key   string `json:"-" quorate:"store"`
		Cache string `json:"-"`
		Floor int8   `json:"level"`
	}
	// chain contains itself, which only Of and Into accept.
	chain struct{ Next *chain }
)

func (c cents) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `{"cents":%d}`, c), nil }
func (l level) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "L%d", l), nil }

var _ = values.Register("sealed", func(s sealed) ([]int8, error) {
	switch s.n {
	case 13:
		return nil, errors.New("unlucky")
	case 14:
		panic("worse")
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
	leafTypes = typesOf(false, 0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0), uint64(0),
		float32(0), 0.0, "", "", word(""), []byte(nil), time.Time{}, day{}, time.Second, values.Value{}, struct{}{},
		cents(0), level(0), sealed{}, house{}, chain{}, netip.Addr{})
	keyTypes = typesOf("", word(""), 0, int8(0), uint64(0), time.Second, level(0), netip.Addr{})
)

// drawer draws types and values.
type drawer struct{ *rand.Rand }

func pick[T any](d drawer, choices ...T) T { return choices[d.IntN(len(choices))] }

func (d drawer) typ(depth int) reflect.Type {
	if depth == 0 {
		return pick(d, leafTypes...)
	}
	switch element := d.typ(d.IntN(depth)); d.IntN(7) {
	case 0:
		return reflect.PointerTo(element)
	case 1:
		return reflect.ArrayOf(1+d.IntN(3), element)
	case 2:
		return reflect.MapOf(pick(d, keyTypes...), element)
	case 3, 4:
		return reflect.SliceOf(element)
	}
	var fields []reflect.StructField
	for _, i := range d.Perm(6)[:1+d.IntN(5)] {
		tag := pick[reflect.StructTag](d, "", "", "", `json:"-" quorate:"store"`, reflect.StructTag(fmt.Sprintf(`json:"é<%d"`, i)))
		fields = append(fields, reflect.StructField{Name: fmt.Sprint("Field", i), Type: d.typ(d.IntN(depth)), Tag: tag})
	}
	return reflect.StructOf(fields)
}

// text draws lengths around those at which the encoding changes.
func (d drawer) text() string {
	if d.IntN(6) == 0 {
		return strings.Repeat(pick(d, "x", "\xff"), pick(d, 127, 128, 255, 256, 257, 20_000))
	}
	return pick(d, "", "a", "1s", "field1", "é\"\n<", "\xff\x06", `{"base64":"/w=="}`)
}

func (d drawer) bits() uint64 {
	return pick(d, 0, 1, 255, math.MaxInt64, 1<<63, math.MaxUint64, d.Uint64(), d.Uint64N(100))
}

func (d drawer) time() time.Time {
	first, end := time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(10_000, 1, 1, 0, 0, 0, 0, time.UTC)
	if d.IntN(30) == 0 {
		return pick(d, first.Add(-1), end)
	}
	return pick(d, time.Time{}, first, end.Add(-1), time.Unix(d.Int64N(1<<33), pick(d, 0, 120_000_000, d.Int64N(1e9))).In(time.FixedZone("", 3600)))
}

func (d drawer) tree(depth int) values.Value {
	if depth > 0 && d.IntN(2) == 0 {
		a, b := d.tree(depth-1), d.tree(depth-1)
		return pick(d, values.List(), values.List(a, b), values.Map(values.Bytes(d.text()), a), values.Map(values.Bytes("k"), a, values.Value{}, values.Map()))
	}
	return pick(d, values.Value{}, values.Bool(true), values.Int(int64(d.bits())), values.Uint(d.bits()), values.Float(0.5), values.Bytes(d.text()))
}

func (d drawer) value(t reflect.Type) reflect.Value {
	r := reflect.New(t).Elem()
	switch at := r.Addr().Interface().(type) {
	case *time.Time:
		*at = d.time()
	case *day:
		*at = day(d.time())
	case *values.Value:
		*at = d.tree(2)
	case *sealed:
		at.n = int8(d.IntN(40))
	case *netip.Addr:
		*at = netip.AddrFrom4([4]byte{10, 0, 0, byte(d.IntN(256))})
	default:
		d.fill(r)
	}
	return r
}

func (d drawer) fill(r reflect.Value) {
	switch t := r.Type(); {
	case r.CanInt():
		r.SetInt(int64(d.bits()))
	case r.CanUint():
		r.SetUint(d.bits())
	case r.CanFloat():
		r.SetFloat(pick(d, 0, 0.1, 1e21, math.Inf(-1), math.NaN(), math.Copysign(0, -1), d.NormFloat64()))
	case t.Kind() == reflect.Bool:
		r.SetBool(d.IntN(2) == 0)
	case t.Kind() == reflect.String:
		r.SetString(d.text())
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			r.Field(i).Set(d.value(t.Field(i).Type))
		}
	case t.Kind() == reflect.Array:
		for i := range t.Len() {
			r.Index(i).Set(d.value(t.Elem()))
		}
	case d.IntN(5) == 0: // nil
	case t.Kind() == reflect.Pointer:
		r.Set(d.value(t.Elem()).Addr())
	case t.Kind() == reflect.Map:
		r.Set(reflect.MakeMap(t))
		for range d.IntN(4) {
			r.SetMapIndex(d.value(t.Key()), d.value(t.Elem()))
		}
	case t.Elem().Kind() == reflect.Uint8:
		text := d.text()
		r.SetBytes([]byte(text[:min(len(text), 300)]))
	default:
		count := d.IntN(4)
		if t.Elem().Size() <= 8 && t.Elem().Kind() < reflect.Array {
			count = pick(d, count, count, 127, 128)
		}
		r.Set(reflect.MakeSlice(t, count, count))
		for i := range count {
			r.Index(i).Set(d.value(t.Elem()))
		}
	}
}
