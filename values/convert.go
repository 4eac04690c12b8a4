package values

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/quorate/quorate/internal/types/gotype"
)

// Of converts a Go value whose type CheckType accepts. A time becomes an RFC 3339 string in UTC, and a
// Duration a string such as "1m30s". A nil pointer becomes None, and so does a struct without fields, unless
// a pointer points to it. The entries of a map are sorted by key.
// Marshaling methods are used only for a type that cannot be stored without them; see Show.
func Of(result any) (Value, error) {
	v, err := pack(result)
	return v.unpacked(), err
}

// pack is Of without building a tree.
func pack(result any) (Value, error) {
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
	return planOf(reflect.TypeOf(result), false).pack(reflect.ValueOf(result))
}

// valueOf is Show if shown is true, and otherwise Of.
func valueOf(r reflect.Value, shown bool) (Value, error) {
	v, err := planOf(r.Type(), shown).pack(r)
	return v.unpacked(), err
}

// nameOf returns the name of a key of a map.
func nameOf(key reflect.Value, shown bool) (string, error) {
	if (shown || !isBasicKey(key)) && gotype.Of(key.Type()).NamesKeys() {
		if name, err := gotype.Of(key.Type()).Methods.Name(key); err == nil || !isBasicKey(key) {
			return name, err
		}
	}
	switch {
	case key.Kind() == reflect.String:
		return key.String(), nil
	case key.CanInt() && key.Type() != durationType:
		return strconv.FormatInt(key.Int(), 10), nil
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

// Into converts the value back and stores it in the target of a pointer. None leaves the target
// unchanged. If the target has a method FromValue, Into calls it.
func (v Value) Into(target any) error {
	switch t := target.(type) {
	case interface{ FromValue(v Value) error }:
		return t.FromValue(v.unpacked())
	case *Value:
		*t = v.unpacked()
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
