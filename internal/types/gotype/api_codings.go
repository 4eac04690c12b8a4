package gotype

import (
	"encoding"
	"encoding/json"
	"errors"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/jsonwire"
)

// The result of codingsOf decides how a type is stored, so it must never change. The APIs call more methods than it finds.

// Number is the string type that encoding/json writes as a number.
var Number = reflect.TypeFor[json.Number]()

// forAPIs returns the methods of a type that the APIs call. c is the result of codingsOf.
//
// These are the methods that encoding/json calls, with one exception: a struct does not take the methods of an embedded field
// if it has other fields, which those methods would lose. They then convert only the embedded field.
func (c codings) forAPIs(t reflect.Type) codings {
	if t == Number {
		return codings{json: numberCoding}
	}
	if t.Kind() != reflect.Struct {
		return c.withNewerMethods(t)
	}
	p := reflect.PointerTo(t) // with constant names, the linker can still remove other methods
	all := codings{
		json: methodsOf(t, json.Marshaler.MarshalJSON, json.Unmarshaler.UnmarshalJSON),
		text: methodsOf(t, encoding.TextMarshaler.MarshalText, encoding.TextUnmarshaler.UnmarshalText),
	}
	if isDeclared(t.MethodByName("MarshalJSON")) || isDeclared(p.MethodByName("MarshalJSON")) {
		c.json.marshal = all.json.marshal
	}
	if isDeclared(t.MethodByName("MarshalText")) || isDeclared(p.MethodByName("MarshalText")) {
		c.text.marshal = all.text.marshal
	}
	c.promotesUnmarshalJSON = isGenerated(p.MethodByName("UnmarshalJSON")) && embeds(t, reflect.TypeFor[json.Unmarshaler]())
	if !c.promotesUnmarshalJSON {
		c.json.unmarshal = all.json.unmarshal
	}
	if !isGenerated(p.MethodByName("UnmarshalText")) || !embeds(t, reflect.TypeFor[encoding.TextUnmarshaler]()) {
		c.text.unmarshal = all.text.unmarshal
	}
	c = c.withNewerMethods(t)
	if WrapsTime(t) && c.json.marshal == nil && c.text.marshal == nil {
		c.json.marshal = all.json.marshal
	}
	if WrapsTime(t) && c.json.unmarshal == nil && c.text.unmarshal == nil {
		c.json.unmarshal = all.json.unmarshal
	}
	return c
}

// WrapsTime reports whether a type is a struct that only embeds a time.Time.
func WrapsTime(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.NumField() == 1 && t.Field(0).Anonymous && t.Field(0).Type == timeType
}

// isDeclared reports whether a method has been written for its own receiver.
func isDeclared(m reflect.Method, found bool) bool { return found && !isGenerated(m, found) }

// embeds reports whether a struct embeds a field that implements an interface.
func embeds(t, methods reflect.Type) bool {
	return t.Kind() == reflect.Struct && slices.ContainsFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool {
		return f.Anonymous && (f.Type.Implements(methods) || reflect.PointerTo(f.Type).Implements(methods))
	})
}

// methodsOf returns one pair of methods, whether the type declares or inherits them.
func methodsOf[M, U any](t reflect.Type, marshal func(M) ([]byte, error), unmarshal func(U, []byte) error) (c coding) {
	pointer := reflect.PointerTo(t)
	if pointer.Implements(reflect.TypeFor[M]()) {
		c.marshal = func(pointer any) ([]byte, error) { return marshal(pointer.(M)) }
	}
	if pointer.Implements(reflect.TypeFor[U]()) {
		c.unmarshal = func(pointer any, data []byte) error { return unmarshal(pointer.(U), data) }
	}
	return c
}

// numberCoding converts a json.Number, which has no methods because encoding/json knows the type.
var numberCoding = coding{
	marshal: func(pointer any) ([]byte, error) { return json.Marshal(pointer) },
	unmarshal: func(pointer any, data []byte) error {
		if !jsonwire.IsNumber(data) && data[0] != '"' {
			return errors.New("it is not a number")
		}
		return json.Unmarshal(data, pointer)
	},
}
