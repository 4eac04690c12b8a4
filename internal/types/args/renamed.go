package args

import (
	"slices"

	"github.com/quorate/quorate/values"
)

// Keyword returns the value of a name in the schema, or nil.
func (s Schema) Keyword(name string) any {
	for i := 0; i+1 < len(s); i += 2 {
		if key, _ := s[i].(string); key == name {
			return s[i+1]
		}
	}
	return nil
}

// WithOwnNames returns a result with the field names of the schema, and whether it has changed any. A result
// from another release, as in a cached reply, may have other names for the same fields.
//
// A field counts as renamed if only the result has its name, only the schema has the name at the same
// position, and the kinds agree. No field does if one with a common name has moved.
func (s Schema) WithOwnNames(result values.Value) (values.Value, bool) {
	isList := result.Kind() == values.KindList
	if !isList && result.Kind() != values.KindMap {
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
	element, _ := s.Keyword("additionalProperties").(Schema)
	properties, _ := s.Keyword("properties").(Schema)
	first, step := 1, 2
	if isList {
		element, _ = s.Keyword("items").(Schema)
		properties, first, step = nil, 0, 1
	}
	for i := first; i < visible; i += step {
		if len(properties) > i && properties[i-1] != list[i-1].Text() && properties.renames(result.List(), i-1) {
			set(i-1, values.Bytes(properties[i-1].(string)))
		}
		if kind := list[i].Kind(); kind != values.KindList && kind != values.KindMap {
			continue
		}
		if properties != nil {
			element, _ = properties.Keyword(list[i-1].Text()).(Schema)
		}
		if inner, renamed := element.WithOwnNames(list[i]); renamed {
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

// renames reports whether these properties of an object have a new name for the pair of a map at an even index.
func (s Schema) renames(pairs []values.Value, at int) bool {
	for i := 0; i < len(pairs); i += 2 {
		name := pairs[i].Text()
		if inPlace := i < len(s) && s[i] == name; !inPlace && s.Keyword(name) != nil {
			return false
		}
	}
	field, _ := s[at+1].(Schema)
	return field.accepts(pairs[at+1].Kind())
}

// accepts reports whether a result with the schema may be of a kind.
func (s Schema) accepts(kind values.Kind) bool {
	word, _ := s.Keyword("type").(string)
	if words, ok := s.Keyword("type").([]string); ok {
		word = words[0] // the other one is null
	}
	switch {
	case kind == values.KindNone:
		return true
	case word == "":
		return s.Keyword("anyOf") == nil || kind == values.KindBytes || kind == values.KindFloat
	case word == "integer":
		return kind == values.KindInt || kind == values.KindUint
	case word == "number":
		return kind == values.KindFloat
	case word == "boolean":
		return kind == values.KindBool
	case word == "array":
		return kind == values.KindList
	case word == "object":
		return kind == values.KindMap
	}
	return kind == values.KindBytes
}
