package gotype

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"time"
)

// IsBasicKey reports whether the key of a map is a string or an integer.
func IsBasicKey(key reflect.Value) bool {
	return key.Kind() == reflect.String || key.CanInt() || key.CanUint()
}

// keyText returns the text by which a key sorts that is not an integer. It panics with a *Error.
func keyText(key reflect.Value) string {
	if key.Kind() == reflect.String || !Of(key.Type()).NamesKeys() {
		return key.String()
	}
	name, err := Of(key.Type()).Methods.Name(key)
	if err != nil {
		panic(err)
	}
	return name
}

// SortedKeys returns the keys of a map in the order of CompareKeys.
func SortedKeys(m reflect.Value) []reflect.Value {
	keys := m.MapKeys()
	if len(keys) == 0 || IsBasicKey(keys[0]) {
		slices.SortFunc(keys, CompareKeys)
		return keys
	}
	type named struct {
		key  reflect.Value
		text string
	}
	list := make([]named, len(keys))
	for i, key := range keys {
		list[i] = named{Addressable(key), keyText(key)}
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

// SetKey sets a map key from the name that values.Of gives it.
func SetKey(key reflect.Value, name string) error {
	switch {
	case !IsBasicKey(key) && Of(key.Type()).NamesKeys():
		return Of(key.Type()).Methods.ReadName(key, name)
	case ClassOf(key.Type()) == Duration:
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
