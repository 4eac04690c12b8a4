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

// Methods converts a type to the JSON and the text of the APIs and back, as encoding/json would: MarshalJSON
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

func (m *Methods) readable() bool { return m.json.unmarshal != nil || m.text.unmarshal != nil }

// HasTimes reports whether a time is stored for a value of the type.
func (m *Methods) HasTimes() bool { return m.hasTimes }

// IsText reports whether the JSON of each value is a string from MarshalText.
func (m *Methods) IsText() bool { return m.json.marshal == nil }

// Zero returns the JSON of the zero value, or nil if its marshaler fails. It is not cached: types are described while
// packages are initialized, when a marshaler may still lack its table of names.
func (m *Methods) Zero() []byte {
	zero, _ := m.JSON(reflect.Zero(m.typ))
	return bytes.TrimSpace(zero)
}

// Nullable reports whether the zero value is shown as null, and null is therefore read as the zero value.
func (m *Methods) Nullable() bool { return !m.IsText() && string(m.Zero()) == "null" }

// PrefersString reports whether text that is also valid JSON, such as 12, is read as a string first.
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
		return jsonwire.AppendQuoted(nil, string(data))
	case !json.Valid(data):
		err = errors.New("its marshaler returns invalid JSON")
	default:
		return data, nil
	}
	return nil, fmt.Errorf("a %s cannot be written as JSON: %w", m.typ, err)
}

// ReadJSON replaces v, which is addressable, by the value of valid JSON. The type is Readable. The error continues
// the name of the value.
func (m *Methods) ReadJSON(v reflect.Value, raw []byte) error {
	if string(raw) == "null" && m.Nullable() {
		v.SetZero()
		return nil
	}
	var err error
	if m.json.unmarshal != nil {
		if err = m.json.decode(v, raw); err == nil {
			return nil
		}
	}
	switch {
	case m.text.unmarshal != nil && raw[0] == '"' && (err == nil || m.IsText()):
		var text string
		if text, err = jsonwire.Text(raw); err != nil {
			return err
		}
		err = m.text.decode(v, []byte(text))
	case err == nil:
		return fmt.Errorf("is %s, not a string", jsonwire.Describe(raw))
	}
	if err != nil {
		return invalid(m.typ, err)
	}
	return nil
}

// Reread returns what the methods read from the JSON that they write for v. If either fails, it returns the zero value
// and false.
func (m *Methods) Reread(v reflect.Value) (_ reflect.Value, ok bool) {
	again := reflect.New(m.typ).Elem()
	text, err := m.JSON(v)
	if err != nil || m.ReadJSON(again, bytes.Trim(text, jsonwire.Space)) != nil {
		return reflect.Zero(m.typ), false
	}
	return again, true
}

// ReadText is ReadJSON for text.
func (m *Methods) ReadText(v reflect.Value, text []byte) error {
	if !utf8.Valid(text) {
		return invalid(m.typ, errors.New("it is not UTF-8"))
	}
	if m.typ == RawMessage {
		if v.SetBytes(bytes.Clone(text)); len(text) > 0 && !json.Valid(text) {
			return fmt.Errorf("is %.40q, not JSON", text)
		}
		return nil
	}
	first, err := jsonwire.AppendQuoted(nil, string(text))
	if err != nil {
		return err
	}
	if !json.Valid(text) {
		return m.ReadJSON(v, first)
	}
	second := bytes.Trim(text, jsonwire.Space)
	if !m.PrefersString() {
		first, second = second, first
	}
	if err = m.ReadJSON(v, first); err != nil && m.ReadJSON(v, second) == nil {
		return nil
	}
	return err
}

// NamesKeys reports whether the keys of a map that have the type are named by its text methods.
func (t *Type) NamesKeys() bool { return t.Methods != nil && t.Methods.text.complete() }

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
