// Package packed keeps a result in the encoding of a reply, from the node that ran the call to whoever reads it.
//
// A packed value is a list or map that holds encoded bytes instead of a tree of Values, which takes 56 bytes for each
// element. It answers every method of Value as the tree would. Into and the JSON methods read the bytes; List, Visible and
// Field build the tree, once for all copies of the value. Only reflect.DeepEqual can tell the two apart, so whatever hands
// a Value to a program calls Unpack first.
//
// Package values does the work, because it owns the fields. This package keeps those functions out of the public API.
package packed

import (
	"errors"
	"reflect"

	"github.com/quorate/quorate/internal/types/packed/layout"
	"github.com/quorate/quorate/values"
)

var hooks = layout.Hooks.(layout.Funcs[values.Value])

// Of is values.Of, but returns a list or map packed. The result shares no mutable memory with the Go value, except the lists
// of Values in it.
func Of(result any) (values.Value, error) { return hooks.Of(result, 0) }

// OfAtMost is Of, but gives up soon after the encoding has exceeded a size, unless that is 0. A text counts each time it occurs.
func OfAtMost(result any, bytesMax int) (_ values.Value, fits bool, _ error) {
	v, err := hooks.Of(result, bytesMax)
	return v, !errors.Is(err, layout.ErrTooLarge), err
}

// FromWire returns the list or map that data encodes. The caller has checked that data is valid, has no layout.Part, and is
// nested at most depthMax deep.
func FromWire(data string, depthMax int) values.Value { return hooks.FromWire(data, depthMax) }

// ContentOf returns the content of a value, and whether the value is packed.
func ContentOf(v values.Value) (layout.Content[values.Value], bool) {
	if v.Kind() < values.KindList {
		return layout.Content[values.Value]{}, false
	}
	content := hooks.ContentOf(v)
	return content, content.Data != ""
}

// Unpack returns the tree of a packed value, and any other value as it is.
func Unpack(v values.Value) values.Value {
	if v.Kind() < values.KindList {
		return v
	}
	return hooks.Unpack(v)
}

// Walk visits a value and all that is Visible in it, depth first, without building a tree. A list or map is visited as an
// empty one, with the count of the elements that follow. The last name of a map gets None if it has no value.
func Walk(v values.Value, visit func(element values.Value, count int)) { hooks.Walk(v, visit) }

// WithoutHidden returns a value without the entries that Visible omits, at every depth, and whether it had any. It builds no tree.
// The value must not contain itself.
func WithoutHidden(v values.Value) (_ values.Value, had bool) {
	if v.Kind() < values.KindList {
		return v, false
	}
	return hooks.WithoutHidden(v)
}

// Shown is Value.Shown for a caller that reads only what is Visible. It saves the search for hidden fields.
func Shown(v values.Value) (values.Value, error) { return hooks.Shown(v) }

// ShownToWire returns a result of Shown in a form that a reply can carry, and ShownFromWire is the reverse. Both build a tree.
func ShownToWire(v values.Value) values.Value { return hooks.ShownToWire(v) }

// ShownFromWire is the reverse of ShownToWire.
func ShownFromWire(v values.Value) values.Value { return hooks.ShownFromWire(v) }

// HasNames reports whether a value is packed, and has exactly the field names of a type, in their order, at every depth.
func HasNames(v values.Value, t reflect.Type) bool {
	return v.Kind() >= values.KindList && hooks.HasNames(v, t)
}

// IntoKnown is Value.Into for a packed value whose names are all fields of the target, and reports whether it has succeeded.
// Otherwise it may have set some fields, which Into sets again.
func IntoKnown(v values.Value, target any) bool {
	return v.Kind() >= values.KindList && hooks.IntoKnown(v, target)
}

// Sizer returns a function for values of a type. That function returns a close upper bound of what the value adds to the
// Memory of a result that contains it.
func Sizer(t reflect.Type) func(reflect.Value) int { return hooks.Sizer(t) }

// ValueBytes is the memory of a Value without its text and its elements.
const ValueBytes = 56

// Memory returns the bytes that a value holds, which is the unit of a node's memory for replies. It is never less than the
// size of the value in a reply. Value.Size counts the tree instead, whether or not that exists.
func Memory(v values.Value) int {
	size := ValueBytes
	text, elements := Held(v)
	for _, element := range elements {
		size += Memory(element)
	}
	return size + len(text)
}

// Held returns the text and the Values that a value holds: the data and the parts if it is packed.
func Held(v values.Value) (text string, elements []values.Value) {
	if content, ok := ContentOf(v); ok {
		return content.Data, content.Parts
	}
	return v.Text(), v.List()
}
