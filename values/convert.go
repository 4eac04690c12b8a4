package values

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Of converts a Go value whose type CheckType accepts. A time becomes an RFC 3339 string in UTC, and a
// Duration a string such as "1m30s". A nil pointer becomes None, and so does a struct without fields, unless
// a pointer points to it. The entries of a map are sorted by key.
// Marshaling methods are used only for a type that cannot be stored without them; see Show.
func Of(result any) (Value, error) {
	switch r := result.(type) {
	case nil:
		return Value{}, nil
	case Value:
		return r, nil
	case int64:
		return Int(r), nil
	case string:
		return Bytes(r), nil
	case []byte:
		return Bytes(r), nil
	case bool:
		return Bool(r), nil
	}
	return valueOf(reflect.ValueOf(result), false)
}

// valueOf is Show if shown is true, and otherwise Of.
func valueOf(r reflect.Value, shown bool) (Value, error) {
	if shown {
		if v, ok, err := byMethods(r); ok || err != nil {
			return v, err
		}
	}
	switch class, own := gotype.Classify(r.Type()); class {
	case gotype.Value:
		v, _ := reflect.TypeAssert[Value](r)
		return v, nil
	case gotype.Duration:
		return Bytes(time.Duration(r.Int()).String()), nil
	case gotype.Time:
		return timeOf(r.Convert(timeType).Interface().(time.Time))
	case gotype.Adapted:
		stored, err := own.Adapter.To(r)
		if err != nil {
			return Value{}, err
		}
		return valueOf(stored, shown)
	case gotype.Struct:
		return structOf(r, own, shown)
	case gotype.Bool:
		return Bool(r.Bool()), nil
	case gotype.Int:
		return Int(r.Int()), nil
	case gotype.Uint:
		return Uint(r.Uint()), nil
	case gotype.Float:
		if shown && r.Kind() == reflect.Float32 {
			return Float(shortest(r.Float())), nil
		}
		return Float(r.Float()), nil
	case gotype.String:
		return Bytes(r.String()), nil
	case gotype.Pointer:
		if r.IsNil() {
			return Value{}, nil
		}
		return pointeeOf(r.Elem(), shown)
	case gotype.Bytes:
		if shown && gotype.Of(r.Type().Elem()).Methods != nil {
			return listOf(r, shown)
		}
		return Bytes(r.Bytes()), nil
	case gotype.Slice, gotype.Array, gotype.ByteArray:
		return listOf(r, shown)
	case gotype.Map:
		return mapOf(r, shown)
	}
	return Value{}, CheckType(r.Type())
}

// pointeeOf converts what a pointer points to. A struct without fields is an empty map there, because None is a nil pointer.
func pointeeOf(r reflect.Value, shown bool) (Value, error) {
	v, err := valueOf(r, shown)
	if err == nil && v.kind == KindNone && gotype.IsEmpty(r.Type(), shown) {
		return Map(), nil
	}
	return v, err
}

// yearMax is the last year that RFC 3339 can represent.
const yearMax = 9999

func timeOf(t time.Time) (Value, error) {
	if t = t.UTC(); t.Year() < 0 || t.Year() > yearMax {
		return Value{}, fmt.Errorf("a time in the year %d cannot be represented in RFC 3339", t.Year())
	}
	return Bytes(t.Format(time.RFC3339Nano)), nil
}

func listOf(r reflect.Value, shown bool) (Value, error) {
	list := make([]Value, r.Len())
	for i := range list {
		v, err := valueOf(r.Index(i), shown)
		if err != nil {
			return Value{}, err
		}
		list[i] = v
	}
	return List(list...), nil
}

func mapOf(r reflect.Value, shown bool) (_ Value, err error) {
	defer gotype.Recover(&err)
	pairs := make([]Value, 0, 2*r.Len())
	for _, key := range SortedKeys(r) {
		v, err := valueOf(r.MapIndex(key), shown)
		if err != nil {
			return Value{}, err
		}
		name, err := nameOf(key, shown)
		if err != nil {
			return Value{}, err
		}
		pairs = append(pairs, Bytes(name), v)
	}
	return Map(pairs...), nil
}

// nameOf returns the name of a key of a map.
func nameOf(key reflect.Value, shown bool) (string, error) {
	if (shown || !isBasicKey(key)) && gotype.Of(key.Type()).NamesKeys() {
		if name, err := gotype.Of(key.Type()).Methods.Name(key); err == nil || !isBasicKey(key) {
			return name, err
		}
	}
	name, err := valueOf(key, false)
	return name.String(), err
}

func isBasicKey(key reflect.Value) bool { return key.Kind() == reflect.String || isInteger(key) }

// keyText returns the text by which a key sorts that is not an integer. It panics with a *gotype.Error.
func keyText(key reflect.Value) string {
	if key.Kind() == reflect.String || !gotype.Of(key.Type()).NamesKeys() {
		return key.String()
	}
	name, err := gotype.Of(key.Type()).Methods.Name(key)
	if err != nil {
		panic(err)
	}
	return name
}

// SortedKeys returns the keys of a map in the order of CompareKeys.
func SortedKeys(m reflect.Value) []reflect.Value {
	keys := m.MapKeys()
	if len(keys) == 0 || isBasicKey(keys[0]) {
		slices.SortFunc(keys, CompareKeys)
		return keys
	}
	type named struct {
		key  reflect.Value
		text string
	}
	list := make([]named, len(keys))
	for i, key := range keys {
		list[i] = named{gotype.Addressable(key), keyText(key)}
	}
	slices.SortFunc(list, func(a, b named) int { return cmp.Compare(a.text, b.text) })
	for i := range list {
		keys[i] = list[i].key
	}
	return keys
}

// CompareKeys compares two keys of a map: strings and integers by value, and all others by their MarshalText.
func CompareKeys(a, b reflect.Value) int {
	switch {
	case a.CanInt():
		return cmp.Compare(a.Int(), b.Int())
	case a.CanUint():
		return cmp.Compare(a.Uint(), b.Uint())
	}
	return cmp.Compare(keyText(a), keyText(b))
}

func structOf(r reflect.Value, own *gotype.Type, shown bool) (Value, error) {
	if r.NumField() == 0 {
		return Value{}, nil
	}
	pairs, err := pairsOf(r, own.Shown, shown)
	switch {
	case err != nil:
	case shown:
		pairs, err = showEmbedded(r, own.Shown, pairs)
	case len(own.Hidden) > 0:
		var hidden []Value
		hidden, err = pairsOf(r, own.Hidden, false)
		pairs = append(pairs, Value{}, Map(hidden...)) // see Visible
	}
	if err != nil {
		return Value{}, err
	}
	return Map(pairs...), nil
}

// pairsOf returns the alternating names and values of some fields of a struct.
func pairsOf(r reflect.Value, fields []jsonwire.Field, shown bool) ([]Value, error) {
	pairs := make([]Value, 0, 2*len(fields))
	for i := range fields {
		v, err := valueOf(r.FieldByIndex(fields[i].Index), shown)
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", fields[i].JSON, err)
		}
		pairs = append(pairs, Bytes(fields[i].JSON), v)
	}
	return pairs, nil
}

// Into converts the value back and stores it in the target of a pointer. None leaves the target
// unchanged. If the target has a method FromValue, Into calls it.
func (v Value) Into(target any) error {
	switch t := target.(type) {
	case interface{ FromValue(v Value) error }:
		return t.FromValue(v)
	case *Value:
		*t = v
		return nil
	case *int64:
		if v.kind == KindInt {
			*t = v.Int()
			return nil
		}
	case *string:
		if v.kind == KindBytes {
			*t = v.text
			return nil
		}
	}
	into := reflect.ValueOf(target)
	if into.Kind() != reflect.Pointer || into.IsNil() {
		return fmt.Errorf("the target of a result must be a pointer, not a %T", target)
	}
	return v.into(into.Elem())
}

func (v Value) into(r reflect.Value) error {
	if r.Type() == valueType {
		r.Set(reflect.ValueOf(v))
		return nil
	}
	switch class, own := gotype.Classify(r.Type()); {
	case v.kind == KindNone:
	case class == gotype.Pointer:
		r.Set(reflect.New(r.Type().Elem()))
		return v.into(r.Elem())
	case class == gotype.Adapted:
		return v.intoAdapted(r, own.Adapter)
	case v.kind == KindBytes:
		return v.textInto(r, class)
	case v.kind == KindBool && r.Kind() == reflect.Bool:
		r.SetBool(v.Bool())
	case v.kind == KindInt && r.CanInt() && !r.OverflowInt(v.Int()):
		r.SetInt(v.Int())
	case v.kind == KindUint && r.CanUint() && !r.OverflowUint(v.num):
		r.SetUint(v.num)
	case v.kind == KindInt && r.CanUint() && v.Int() >= 0 && !r.OverflowUint(v.num): // another release has changed the sign
		r.SetUint(v.num)
	case v.kind == KindUint && r.CanInt() && int64(v.num) >= 0 && !r.OverflowInt(int64(v.num)):
		r.SetInt(int64(v.num))
	case v.kind == KindFloat && r.CanFloat():
		r.SetFloat(v.Float())
	case v.kind == KindList && r.Kind() == reflect.Slice:
		r.Set(reflect.MakeSlice(r.Type(), len(v.list), len(v.list)))
		return v.intoList(r)
	case v.kind == KindList && r.Kind() == reflect.Array && r.Len() == len(v.list):
		return v.intoList(r)
	case v.kind == KindMap && r.Kind() == reflect.Map:
		return v.intoMap(r)
	case v.kind == KindMap && r.Kind() == reflect.Struct:
		return v.intoStruct(r, own)
	default:
		return v.misfit(r)
	}
	return nil
}

func (v Value) intoAdapted(r reflect.Value, a *gotype.Adapter) error {
	stored := reflect.New(a.Stored).Elem()
	if err := v.into(stored); err != nil {
		return err
	}
	if err := a.From(stored, r); err != nil {
		return fmt.Errorf("a result %w", err)
	}
	return nil
}

func (v Value) misfit(r reflect.Value) error {
	return fmt.Errorf("a result of kind %s does not fit a %s", v.kind, r.Type())
}

func (v Value) textInto(r reflect.Value, class gotype.Class) error {
	switch class {
	case gotype.Duration:
		d, err := time.ParseDuration(v.text)
		r.SetInt(int64(d))
		return err
	case gotype.Time:
		t, err := time.Parse(time.RFC3339Nano, v.text)
		r.Set(reflect.ValueOf(t.UTC()).Convert(r.Type()))
		return err
	case gotype.String:
		r.SetString(v.text)
		return nil
	case gotype.Bytes:
		if v.text == "" && gotype.EmptyIsNil(r.Type()) {
			r.SetZero()
		} else {
			r.SetBytes([]byte(v.text))
		}
		return nil
	}
	return v.misfit(r)
}

func (v Value) intoList(r reflect.Value) error {
	for i, element := range v.list {
		if err := element.into(r.Index(i)); err != nil {
			return err
		}
	}
	return nil
}

func (v Value) intoMap(r reflect.Value) error {
	r.Set(reflect.MakeMapWithSize(r.Type(), len(v.list)/2))
	for i := 0; i+1 < len(v.list); i += 2 {
		key, element := reflect.New(r.Type().Key()).Elem(), reflect.New(r.Type().Elem()).Elem()
		if err := errors.Join(SetKey(key, v.list[i].text), v.list[i+1].into(element)); err != nil {
			return err
		}
		r.SetMapIndex(key, element)
	}
	return nil
}

// SetKey sets a map key from the name that Of gives it.
func SetKey(key reflect.Value, name string) error {
	switch {
	case !isBasicKey(key) && gotype.Of(key.Type()).NamesKeys():
		return gotype.Of(key.Type()).Methods.ReadName(key, name)
	case gotype.ClassOf(key.Type()) == gotype.Duration:
		d, err := time.ParseDuration(name)
		key.SetInt(int64(d))
		return err
	case key.CanInt():
		n, err := strconv.ParseInt(name, 10, key.Type().Bits())
		key.SetInt(n)
		return err
	case key.CanUint():
		n, err := strconv.ParseUint(name, 10, key.Type().Bits())
		key.SetUint(n)
		return err
	}
	key.SetString(name)
	return nil
}

func (v Value) intoStruct(r reflect.Value, own *gotype.Type) error {
	if n := len(v.list); len(v.Visible()) < n {
		if err := v.list[n-1].intoFields(r, own.Hidden); err != nil {
			return err
		}
	}
	return v.intoFields(r, own.Shown)
}

func (v Value) intoFields(r reflect.Value, fields []jsonwire.Field) error {
	for _, f := range fields {
		for p := 0; p+1 < len(v.list); p += 2 {
			if v.list[p].text != f.JSON {
				continue
			}
			if err := v.list[p+1].into(r.FieldByIndex(f.Index)); err != nil {
				return fmt.Errorf("field %s: %w", f.JSON, err)
			}
		}
	}
	return nil
}
