package args

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/gotype"
	"github.com/quorate/quorate/internal/jsonwire"
	"github.com/quorate/quorate/values"
)

// A type with a marshaler and an unmarshaler is read by its methods. If it is stored by its structure, it also has a plain
// form, the only one that release 6dd6c22 knew: the number of a constant, or the 16 numbers of a UUID. That form is
// accepted where the methods refuse the input, unless it would turn bad input into a value.
//
// A default tag and an export of 6dd6c22 must keep their meaning, so there the plain form comes first.

// withMethods returns the codec of a type from the one that it has without a marshaler.
func withMethods(t reflect.Type, plain typeCodec) typeCodec {
	own, c := gotype.Of(t), plain
	if !own.Readable() && !isNamedBytes(t) {
		return c
	}
	c.fromJSON = func(raw json.RawMessage) ([]byte, error) {
		v := reflect.New(t).Elem()
		if err := new(jsonDecoder).decode(v, raw); err != nil {
			return nil, err
		}
		return plain.tryFormat(v)
	}
	if !own.Readable() {
		c.schema = Schema{"type", "array", "items", methodsSchema(t.Elem(), gotype.Of(t.Elem()).Methods), "maxItems", CountMax}
		c.fromText = func(text []byte) ([]byte, error) {
			if bytes.HasPrefix(text, []byte("[")) && json.Valid(text) {
				return c.fromJSON(bytes.Trim(text, jsonwire.Space))
			}
			return plain.fromText(text)
		}
		return c
	}
	c.methods, c.schema, c.word = own.Methods, methodsSchema(t, own.Methods), t.String()
	read := func(text []byte, plainFirst bool, fromText func([]byte) ([]byte, error)) ([]byte, error) {
		v := reflect.New(t).Elem()
		err := choose(v, text, plainFirst, own.Methods.ReadText(v, text), func(to reflect.Value) bool {
			arg, err := fromText(text)
			return err == nil && plain.parse(refTo(to), arg, nil) == nil && (plainFirst || acceptsPlainText(to, text))
		})
		if err != nil {
			return nil, err
		}
		return plain.tryFormat(v)
	}
	c.fromText = func(text []byte) ([]byte, error) { return read(text, false, plain.fromText) }
	c.fromDefault = func(text []byte) ([]byte, error) { return read(text, true, plain.fromDefault) }
	return c
}

// isNamedBytes reports whether a type is a slice of one-byte constants that have names. It is stored as bytes, and shown
// as a list.
func isNamedBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && gotype.Of(t.Elem()).Methods != nil
}

// decodeByMethods is decode for a type that is readable by its methods.
func (d *jsonDecoder) decodeByMethods(v reflect.Value, raw json.RawMessage) error {
	return choose(v, raw, d.plainFirst, gotype.Of(v.Type()).Methods.ReadJSON(v, raw), func(to reflect.Value) bool {
		return d.decodePlain(to, raw) == nil && (d.plainFirst || raw[0] != '"' || acceptsPlainString(to))
	})
}

// choose leaves the value that the methods have read into v with the given error, or replaces it by the plain form of the
// same input. readPlain reports whether there is such a form.
func choose(v reflect.Value, input []byte, plainFirst bool, err error, readPlain func(to reflect.Value) bool) error {
	own := gotype.Of(v.Type())
	if own.Adapter != nil || err == nil && !plainFirst && !ignoresMembers(v, own.Methods, input) {
		return err
	}
	plain := reflect.New(v.Type()).Elem()
	if !readPlain(plain) {
		return err
	}
	if _, invalid := own.Methods.JSON(plain); err != nil || invalid == nil {
		v.Set(plain)
	}
	return nil
}

// ignoresMembers reports whether input is an object with a member, not zero, that the JSON of the struct v lacks.
// Most unmarshalers skip unknown members, such as the snake case names of the plain form.
func ignoresMembers(v reflect.Value, m *gotype.Methods, input []byte) bool {
	if v.Kind() != reflect.Struct {
		return false
	}
	given, err := jsonwire.Object(input)
	if err != nil {
		return false
	}
	text, _ := m.JSON(v)
	shown, _ := jsonwire.Object(text) // nil after either error
	for name, raw := range given {
		if _, ok := shown[name]; !ok && !slices.Contains([]string{"null", "false", "0", `""`, "[]", "{}"}, string(raw)) {
			return true
		}
	}
	return false
}

// readOwnJSON returns the operation in a body that has exactly the members which its own marshaler writes. A struct may be
// both an operation and a result, and its methods may use other names or units than its fields. ok is false for any other
// body, which is read field by field.
func (c *StructCodec) readOwnJSON(body []byte, given map[string]json.RawMessage) (operation reflect.Value, ok bool) {
	if c.ownJSON == nil {
		return operation, false
	}
	operation, m := reflect.New(c.ownJSON).Elem(), gotype.Of(c.ownJSON).Methods
	if m.ReadJSON(operation, bytes.Trim(body, jsonwire.Space)) != nil {
		return operation, false
	}
	text, _ := m.JSON(operation)
	shown, err := jsonwire.Object(text) // fails if the marshaler has failed
	return operation, err == nil && maps.EqualFunc(given, shown, func(_, _ json.RawMessage) bool { return true })
}

// acceptsPlainText reports whether v, the plain form of text, may replace what its methods have refused.
func acceptsPlainText(v reflect.Value, text []byte) bool {
	m := gotype.Of(v.Type()).Methods
	if jsonwire.IsNumber(text) && jsonwire.IsNumber(m.Zero()) || v.Type() == gotype.RawMessage {
		return false // the methods have understood it, and a plain number may have another unit
	}
	return acceptsPlainString(v)
}

// acceptsPlainString is acceptsPlainText for a JSON string. Any text is the plain form of a string or of bytes, so it
// counts only if it is a value of the type. The word "nope" is four bytes, but not meant as an IPv4 address.
func acceptsPlainString(v reflect.Value) bool {
	switch {
	case v.Kind() == reflect.String:
		m, again := gotype.Of(v.Type()).Methods, reflect.New(v.Type()).Elem()
		text, err := m.JSON(v)
		survives := err == nil && m.ReadJSON(again, bytes.TrimSpace(text)) == nil && again.String() == v.String()
		return survives || v.Len() == 0 && m.IsText() // answers contain the zero value
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return slices.ContainsFunc(v.Bytes(), func(b byte) bool { return b < ' ' || b > '~' })
	}
	return true
}

// setKey sets the key of a map from its name.
func (d *jsonDecoder) setKey(key reflect.Value, name string) error {
	own := gotype.Of(key.Type())
	if !own.NamesKeys() {
		return values.SetKey(key, name)
	}
	return choose(key, nil, d.plainFirst, own.Methods.ReadName(key, name), func(to reflect.Value) bool {
		return values.SetKey(to, name) == nil && (d.plainFirst || acceptsPlainString(to))
	})
}
