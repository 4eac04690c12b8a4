package httpapi

import (
	"fmt"
	"reflect"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/values"
)

// anyDepthMax bounds the nesting in showAny, because a map or slice of any can contain itself.
const anyDepthMax = 100

var errNestedTooDeeply = fmt.Errorf("the result is nested more than %d levels deep", anyDepthMax)

// showAny is values.Show for the result of a handler. Unlike that of an operation, it is never read back, so its slices
// and its maps with string keys may have elements of type any.
func showAny(r reflect.Value, depth int) (values.Value, error) {
	if r.Kind() == reflect.Interface {
		r = r.Elem()
	}
	switch {
	case !r.IsValid():
		return values.Value{}, nil
	case !mayHoldAny(r.Type()):
		return values.Show(r.Interface())
	case depth == anyDepthMax:
		return values.Value{}, errNestedTooDeeply
	}
	var parts []values.Value
	if r.Kind() == reflect.Slice {
		for _, element := range r.Seq2() {
			v, err := showAny(element, depth+1)
			if err != nil {
				return values.Value{}, err
			}
			parts = append(parts, v)
		}
		return values.List(parts...), nil
	}
	for _, key := range gotype.SortedKeys(r) {
		v, err := showAny(r.MapIndex(key), depth+1)
		if err != nil {
			return values.Value{}, err
		}
		parts = append(parts, values.Bytes(key.String()), v)
	}
	return values.Map(parts...), nil
}

// mayHoldAny reports whether showAny converts the elements of a type one by one.
func mayHoldAny(t reflect.Type) bool {
	if t.Kind() != reflect.Slice && (t.Kind() != reflect.Map || t.Key() != reflect.TypeFor[string]()) {
		return false
	}
	own, element := gotype.Of(t), t.Elem().Kind()
	return own.Methods == nil && own.Adapter == nil && (element == reflect.Interface || element == reflect.Map || element == reflect.Slice)
}
