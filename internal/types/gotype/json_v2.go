package gotype

import (
	"encoding"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"reflect"
	"slices"
)

// encoding/json also calls MarshalJSONTo, UnmarshalJSONFrom and AppendText. They count here like the older method of the same
// purpose, unless the type has that method in its own right.

// withNewerMethods returns the codings of a type with those three methods.
func (c codings) withNewerMethods(t reflect.Type) codings {
	p := reflect.PointerTo(t) // with constant names, the linker can still remove other methods
	if claim[jsonv2.MarshalerTo](t, isDeclared(t.MethodByName("MarshalJSONTo")) || isDeclared(p.MethodByName("MarshalJSONTo"))) >
		claim[json.Marshaler](t, isDeclared(t.MethodByName("MarshalJSON")) || isDeclared(p.MethodByName("MarshalJSON"))) {
		c.json.marshal = func(pointer any) ([]byte, error) {
			return jsonv2.Marshal(pointer, json.DefaultOptionsV1(), jsontext.EscapeForHTML(false))
		}
	}
	if claim[jsonv2.UnmarshalerFrom](t, isDeclared(p.MethodByName("UnmarshalJSONFrom"))) > claim[json.Unmarshaler](t, isDeclared(p.MethodByName("UnmarshalJSON"))) {
		c.json.unmarshal = func(pointer any, data []byte) error { return json.Unmarshal(data, pointer) }
		c.promotesUnmarshalJSON = !isDeclared(p.MethodByName("UnmarshalJSONFrom")) && embeds(t, reflect.TypeFor[jsonv2.UnmarshalerFrom]())
	}
	if claim[encoding.TextAppender](t, isDeclared(t.MethodByName("AppendText")) || isDeclared(p.MethodByName("AppendText"))) >
		claim[encoding.TextMarshaler](t, isDeclared(t.MethodByName("MarshalText")) || isDeclared(p.MethodByName("MarshalText"))) {
		c.text.marshal = func(pointer any) ([]byte, error) { return pointer.(encoding.TextAppender).AppendText(nil) }
	}
	return c
}

// The claims that a type can have to a method, from the weakest to the strongest.
const (
	// noClaim is also for the method of a field that is embedded beside others, which the method would lose.
	noClaim = iota
	wrapsMethod
	ownsMethod
)

// claim returns the claim of a type to the method of the interface I. declared is isDeclared of that method, which is false for
// a generic type.
func claim[I any](t reflect.Type, declared bool) int {
	switch methods := reflect.TypeFor[I](); {
	case !reflect.PointerTo(t).Implements(methods):
		return noClaim
	case declared || !embeds(t, methods):
		return ownsMethod
	case t.NumField() == 1:
		return wrapsMethod
	}
	return noClaim
}

// needsNewerMethods reports whether a type can be stored by its structure only because a type inside it has one of the newer
// methods.
//
// Stored(v0.7.0): that release refused such an inner type. So it has stored the outer type by its methods, if it has any.
func needsNewerMethods(t reflect.Type) bool {
	if t.Kind() == reflect.Map && Of(t.Key()).namesKeysByAppend {
		return true
	}
	return slices.ContainsFunc(structuralParts(t), func(part reflect.Type) bool {
		own := Of(part)
		return own.wasRefused || own.Adapter == nil && needsNewerMethods(part)
	})
}

// streamsOnly reports whether a type declares a method of encoding/json/v2, and lacks the older method of the same purpose.
func streamsOnly(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	marshals := isDeclared(t.MethodByName("MarshalJSONTo")) || isDeclared(p.MethodByName("MarshalJSONTo"))
	return marshals && !p.Implements(reflect.TypeFor[json.Marshaler]()) ||
		isDeclared(p.MethodByName("UnmarshalJSONFrom")) && !p.Implements(reflect.TypeFor[json.Unmarshaler]())
}

// addNewerMethods lets the newer methods store the type, or name the keys of a map, if nothing else can. c is the result of
// codingsOf.
func (t *Type) addNewerMethods(typ reflect.Type, c codings) {
	if typ == Number {
		return
	}
	c, t.wasRefused = c.withNewerMethods(typ), streamsOnly(typ)
	if t.Adapter == nil {
		t.Adapter = c.adapter(typ, nil)
		t.wasRefused = t.wasRefused || t.Adapter != nil
	}
	if !t.namesKeys && c.text.complete() && !IsBasicKey(reflect.Zero(typ)) {
		t.namesKeys, t.namesKeysByAppend = true, true
	}
}
