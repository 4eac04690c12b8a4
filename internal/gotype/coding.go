package gotype

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/quorate/quorate/internal/jsonwire"
)

// coding is a pair of methods such as MarshalText and UnmarshalText. Either may be nil. Both take a
// pointer to the value.
type coding struct {
	marshal   func(pointer any) ([]byte, error)
	unmarshal func(pointer any, data []byte) error
}

// codings is all marshaling methods of a type.
type codings struct{ json, text, binary coding }

// codingsOf returns the methods of a type. Registered functions for JSON replace them all.
func codingsOf(t reflect.Type, registered coding) codings {
	if registered.marshal != nil {
		return codings{json: registered}
	}
	return codings{
		json:   codingOf(t, json.Marshaler.MarshalJSON, json.Unmarshaler.UnmarshalJSON),
		text:   codingOf(t, encoding.TextMarshaler.MarshalText, encoding.TextUnmarshaler.UnmarshalText),
		binary: codingOf(t, encoding.BinaryMarshaler.MarshalBinary, encoding.BinaryUnmarshaler.UnmarshalBinary),
	}
}

func codingOf[M, U any](t reflect.Type, marshal func(M) ([]byte, error), unmarshal func(U, []byte) error) (c coding) {
	pointer := reflect.PointerTo(t)
	if pointer.Implements(reflect.TypeFor[M]()) {
		c.marshal = func(pointer any) ([]byte, error) { return marshal(pointer.(M)) }
		if c.isPromoted(t, reflect.TypeFor[M]()) {
			return coding{}
		}
	}
	if pointer.Implements(reflect.TypeFor[U]()) {
		c.unmarshal = func(pointer any, data []byte) error { return unmarshal(pointer.(U), data) }
	}
	return c
}

// isPromoted reports whether the marshaler of a struct is that of an embedded field, and so would omit the
// other fields. Reflection cannot tell where a method is declared, so this compares the results for zero.
// A struct that only wraps another type has the methods of that type, unless it is a time.Time.
func (c coding) isPromoted(t, marshaler reflect.Type) bool {
	if t.Kind() != reflect.Struct || t.NumField() == 1 && t.Field(0).Type != timeType {
		return false
	}
	for f := range t.Fields() {
		switch {
		case !f.Anonymous:
		case f.Type.Kind() == reflect.Pointer || f.Type.Kind() == reflect.Interface:
			if _, err := c.encode(reflect.Zero(t)); err != nil && f.Type.Implements(marshaler) {
				return true
			}
		case reflect.PointerTo(f.Type).Implements(marshaler):
			outer, outerErr := c.encode(reflect.Zero(t))
			inner, innerErr := c.encode(reflect.Zero(f.Type))
			if bytes.Equal(outer, inner) && (outerErr == nil) == (innerErr == nil) {
				return true
			}
		}
	}
	return false
}

func (c coding) complete() bool { return c.marshal != nil && c.unmarshal != nil }

// encode marshals v.
func (c coding) encode(v reflect.Value) (data []byte, err error) {
	defer recoverUser(&err)
	return c.marshal(Addressable(v).Addr().Interface())
}

// decode replaces v, which is addressable. The method gets a copy of data.
func (c coding) decode(v reflect.Value, data []byte) (err error) {
	defer recoverUser(&err)
	v.SetZero()
	return c.unmarshal(v.Addr().Interface(), append([]byte{}, data...))
}

// UnmarshalJSON calls that method of v, which is addressable.
func UnmarshalJSON(v reflect.Value, raw []byte) (err error) {
	defer recoverUser(&err)
	return v.Addr().Interface().(json.Unmarshaler).UnmarshalJSON(raw)
}

// recoverUser turns a panic in a function of the user into an error. Bad input must not end a server.
func recoverUser(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("panic: %v", p)
	}
}

// lostText returns the name of a string or []byte field that v has and that its decoded copy has not, or "".
// A marshaler that hides a secret loses it. Other fields may differ: 1.50 and 1.5 are the same decimal.
func lostText(v, decoded reflect.Value) string {
	if v.Kind() != reflect.Struct {
		return ""
	}
	for i := range v.NumField() {
		f := v.Type().Field(i)
		a, b := reflect.Indirect(v.Field(i)), reflect.Indirect(decoded.Field(i))
		switch {
		case jsonwire.Omitted(f) || !a.IsValid():
		case a.Kind() == reflect.String && a.Len() > 0:
			if !b.IsValid() || a.String() != b.String() {
				return f.Name
			}
		case isBytes(a.Type()) && a.Len() > 0:
			if !b.IsValid() || !bytes.Equal(a.Bytes(), b.Bytes()) {
				return f.Name
			}
		case f.Type.Kind() == reflect.Struct:
			if inner := lostText(a, b); inner != "" {
				return f.Name + "." + inner
			}
		}
	}
	return ""
}
