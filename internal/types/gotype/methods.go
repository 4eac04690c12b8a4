package gotype

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Methods converts a type with a marshaler to the JSON and the text of the APIs, as encoding/json would: MarshalJSON
// comes before MarshalText.
//
// The text of a value, for the Redis protocol and the command line, is the content of its JSON if that is a
// string, and otherwise its JSON.
type Methods struct {
	typ        reflect.Type
	json, text coding
	hasTimes   bool
}

// RawMessage is the type whose text is always its JSON.
var RawMessage = reflect.TypeFor[json.RawMessage]()

// EmptyIsNil reports whether a type of bytes is never decoded as empty, but as nil. That is so if it has a marshaler,
// which may refuse the empty value, as with RawMessage.
func EmptyIsNil(t reflect.Type) bool { return Of(t).Methods != nil }

// methods returns nil for a type that has no marshaler.
func (c codings) methods(t reflect.Type) *Methods {
	if c.json.marshal == nil && c.text.marshal == nil {
		return nil
	}
	return &Methods{typ: t, json: c.json, text: c.text}
}

// IsText reports whether the JSON of each value is a string from MarshalText.
func (m *Methods) IsText() bool { return m.json.marshal == nil }

// Zero returns the JSON of the zero value, or nil if its marshaler fails. It is not cached: types are described while
// packages are initialized, when a marshaler may still lack its table of names.
func (m *Methods) Zero() []byte {
	zero, _ := m.JSON(reflect.Zero(m.typ))
	return bytes.TrimSpace(zero)
}

// Nullable reports whether the zero value is shown as null.
func (m *Methods) Nullable() bool { return !m.IsText() && string(m.Zero()) == "null" }

// PrefersString reports whether the JSON of the type is usually a string.
func (m *Methods) PrefersString() bool { return m.IsText() || bytes.HasPrefix(m.Zero(), []byte{'"'}) }

// JSON returns valid JSON for v.
func (m *Methods) JSON(v reflect.Value) ([]byte, error) {
	if v.Kind() == reflect.Slice && v.Len() == 0 {
		v = reflect.Zero(v.Type()) // storage does not distinguish them
	}
	c := m.json
	if m.IsText() {
		c = m.text
	}
	data, err := c.encode(v)
	switch {
	case err != nil:
	case !utf8.Valid(data):
		err = errors.New("its marshaler returns invalid UTF-8")
	case m.IsText():
		return jsonwire.AppendQuoted(nil, string(data)), nil
	case !json.Valid(data):
		err = errors.New("its marshaler returns invalid JSON")
	default:
		return data, nil
	}
	return nil, fmt.Errorf("a %s cannot be written as JSON: %w", m.typ, err)
}

// Reread returns what the methods read from the JSON that they write for v. If either fails, it returns the zero value
// and false.
func (m *Methods) Reread(v reflect.Value) (_ reflect.Value, ok bool) {
	again := reflect.New(m.typ).Elem()
	text, err := m.JSON(v)
	if u := Of(m.typ).Unmarshaler; err != nil || u == nil || u.ReadJSON(again, bytes.Trim(text, jsonwire.Space)) != nil {
		return reflect.Zero(m.typ), false
	}
	return again, true
}

// NamesKeys reports whether the keys of a map that have the type are named by its text methods, in every form of the map.
func (t *Type) NamesKeys() bool { return t.namesKeys }

// ShowsKeys is NamesKeys for the APIs, where an integer needs no unmarshaler for that.
func (t *Type) ShowsKeys() bool {
	return t.namesKeys || t.Class.IsInteger() && t.Methods != nil && t.Methods.text.marshal != nil
}

// Name returns the name of a key of a map. See NamesKeys.
func (m *Methods) Name(key reflect.Value) (string, error) {
	text, err := m.text.encode(key)
	if err != nil {
		return "", Errorf("a %s cannot be the key of a map: %w", m.typ, err)
	}
	return string(text), nil
}

// ReadName is the reverse of Name.
func (m *Methods) ReadName(key reflect.Value, name string) error {
	return m.text.decode(key, []byte(name))
}

// invalid returns an error that continues the name of a value. It bounds the cause, which may quote the input.
func invalid(t reflect.Type, err error) error { return fmt.Errorf("is not a valid %s: %.200w", t, err) }
