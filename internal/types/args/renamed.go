package args

import (
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/values"
)

// WithOwnNames returns a result with the field names of its Go type, and whether it has changed any. A result
// from another release, as in a cached reply, may have other names for the same fields.
//
// A field counts as renamed if only the result has its name, only the type has the name at the same
// position, and the kinds agree. No field does if one with a common name has moved.
func WithOwnNames(t reflect.Type, result values.Value) (values.Value, bool) {
	t = sentType(t)
	isList := result.Kind() == values.KindList
	if !isList && result.Kind() != values.KindMap || !isSentAs(t, result.Kind()) || gotype.ClassOf(t) == gotype.Value {
		return result, false
	}
	list, changed := result.List(), false
	visible := len(result.Visible())
	set := func(i int, v values.Value) {
		if !changed {
			list, changed = slices.Clone(list), true
		}
		list[i] = v
	}
	var fields []jsonwire.Field
	isStruct := gotype.ClassOf(t) == gotype.Struct
	if isStruct {
		fields = gotype.Of(t).Shown
	}
	first, step := 1, 2
	if isList {
		first, step = 0, 1
	}
	for i := first; i < visible; i += step {
		if len(fields) > i/2 && fields[i/2].JSON != list[i-1].Text() && renames(fields, result.List(), i-1) {
			set(i-1, values.Bytes(fields[i/2].JSON))
		}
		if kind := list[i].Kind(); kind != values.KindList && kind != values.KindMap {
			continue
		}
		var element reflect.Type
		if !isStruct {
			element = t.Elem()
		} else if at := fieldNamed(fields, list[i-1].Text()); at >= 0 {
			element = fields[at].Type
		} else {
			continue
		}
		if inner, renamed := WithOwnNames(element, list[i]); renamed {
			set(i, inner)
		}
	}
	switch {
	case !changed:
		return result, false
	case isList:
		return values.List(list...), true
	}
	return values.Map(list...), true
}

func fieldNamed(fields []jsonwire.Field, name string) int {
	return slices.IndexFunc(fields, func(f jsonwire.Field) bool { return f.JSON == name })
}

// renames reports whether the fields of a struct have a new name for the pair of a map at an even index.
func renames(fields []jsonwire.Field, pairs []values.Value, at int) bool {
	for i := 0; i < len(pairs); i += 2 {
		if own := fieldNamed(fields, pairs[i].Text()); own >= 0 && own != i/2 {
			return false
		}
	}
	kind := pairs[at+1].Kind()
	return kind == values.KindNone || isSentAs(sentType(fields[at/2].Type), kind)
}

// sentType returns the type whose values a result has in place of those of t: without pointers and adapters.
func sentType(t reflect.Type) reflect.Type {
	switch own := gotype.Of(t); own.Class {
	case gotype.Adapted:
		return sentType(own.Adapter.Stored)
	case gotype.Pointer:
		return sentType(t.Elem())
	}
	return t
}

// isSentAs reports whether a result of a sentType may be of a kind.
func isSentAs(t reflect.Type, kind values.Kind) bool {
	switch gotype.ClassOf(t) {
	case gotype.Value:
		return true
	case gotype.Int, gotype.Uint:
		return kind == values.KindInt || kind == values.KindUint
	case gotype.Float:
		return kind == values.KindFloat || kind == values.KindBytes // JSON has NaN as a string
	case gotype.Bool:
		return kind == values.KindBool
	case gotype.Slice, gotype.Array, gotype.ByteArray:
		return kind == values.KindList
	case gotype.Map, gotype.Struct:
		return kind == values.KindMap
	}
	return kind == values.KindBytes
}
