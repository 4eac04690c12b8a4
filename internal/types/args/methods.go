package args

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/values"
)

// A type with a marshaler and an unmarshaler is read by its methods. If it is stored by its structure, it also has a plain
// form, the only one that release v0.2.0 knew: the number of a constant, or the 16 numbers of a UUID. That form is
// accepted where the methods refuse the input, unless it would turn bad input into a value. It never replaces what
// the methods have read.
//
// Stored(v0.2.0): a default tag and an export of that release must keep their meaning, so there the plain form comes
// first.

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
		if err == nil && !plainFirst {
			err = checkZone(v)
		}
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
	return gotype.ClassOf(t) == gotype.Bytes && gotype.Of(t.Elem()).Methods != nil
}

// decodeByMethods is decode for a type that is readable by its methods.
func (d *jsonDecoder) decodeByMethods(v reflect.Value, raw json.RawMessage) error {
	err := choose(v, raw, d.plainFirst, gotype.Of(v.Type()).Methods.ReadJSON(v, raw), func(to reflect.Value) bool {
		return d.decodePlain(to, raw) == nil && (d.plainFirst || raw[0] != '"' || acceptsPlainString(to))
	})
	if err != nil {
		return err
	}
	return d.checkZone(v)
}

// checkZone spares a default, whose error would keep a released program from starting.
func (d *jsonDecoder) checkZone(v reflect.Value) error {
	if d.plainFirst && !d.stored {
		return nil
	}
	return checkZone(v)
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
	switch {
	case plainFirst:
		if _, invalid := own.Methods.JSON(plain); err == nil && invalid != nil {
			return nil
		}
	case err == nil:
		return addIgnored(v, plain, input)
	case !acceptsPlainParts(plain, input):
		return err
	}
	v.Set(plain)
	return nil
}

// acceptsPlainParts reports whether v, the plain form of input, may replace what its methods have refused. A struct, list
// or map must be a value that the methods read back, in JSON that cannot have been meant for them.
func acceptsPlainParts(v reflect.Value, input []byte) bool {
	if gotype.ClassOf(v.Type()).IsScalar() {
		return true
	}
	m := gotype.Of(v.Type()).Methods
	text, err := m.JSON(v)
	if err != nil {
		return v.IsZero() // answers contain it in the plain form
	}
	if bytes.HasPrefix(bytes.TrimSpace(input), bytes.TrimSpace(text)[:1]) && !ignoresMembers(v, m, input) {
		return false
	}
	again, ok := m.Reread(v)
	return ok && same(again, v) || (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0
}

// addIgnored completes the struct v, which its methods have read from input, with the fields of the plain form whose
// members they have skipped. It adds only values that the methods read back.
func addIgnored(v, plain reflect.Value, input []byte) error {
	own := gotype.Of(v.Type())
	given, _ := jsonwire.Object(input) // the plain form was read from it
	read, shown := reflect.ValueOf(v.Interface()), membersOf(v, own.Methods)
	for _, f := range own.Shown {
		to, from := v.FieldByIndex(f.Index), plain.FieldByIndex(f.Index)
		if given[f.JSON] == nil || shown[f.JSON] != nil || from.IsZero() || same(to, from) {
			continue
		}
		others, without := maps.Clone(given), reflect.New(v.Type()).Elem()
		delete(others, f.JSON)
		text, err := json.Marshal(others)
		if err != nil || own.Methods.ReadJSON(without, text) != nil || !same(without.FieldByIndex(f.Index), to) {
			continue // the unmarshaler reads the member
		}
		to.Set(from)
		if again, _ := own.Methods.Reread(v); same(again.FieldByIndex(f.Index), from) {
			continue
		}
		if same(without, read) {
			return atPath(f.JSON, fmt.Errorf("is ignored by the unmarshaler of %s", v.Type()))
		}
		to.Set(read.FieldByIndex(f.Index)) // the unmarshaler has put the member into another field
	}
	return nil
}

// same reports whether two values of a type are stored alike.
func same(a, b reflect.Value) bool {
	x, errX := values.Of(a.Interface())
	y, errY := values.Of(b.Interface())
	return errX == nil && errY == nil && x.Equal(y)
}

// membersOf returns the members of the JSON of v; nil if that is not an object.
func membersOf(v reflect.Value, m *gotype.Methods) map[string]json.RawMessage {
	text, _ := m.JSON(v)
	members, _ := jsonwire.Object(text) // nil after either error
	return members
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
	shown := membersOf(v, m)
	for name, raw := range given {
		if _, ok := shown[name]; !ok && !slices.Contains([]string{"null", "false", "0", `""`, "[]", "{}"}, string(raw)) {
			return true
		}
	}
	return false
}

// readOwnJSON returns the operation that its own unmarshaler reads from a body. A struct may be both an operation and a
// result, and its methods may use other names or units than its fields. preset, if valid, has the fields that are set
// already: see ReadJSON. Without an error, ok is false if the body is to be read field by field: that has the same
// result, or finds a missing or unknown member.
func (c *StructCodec) readOwnJSON(preset reflect.Value, body []byte, given map[string]json.RawMessage) (own reflect.Value, ok bool, err error) {
	if c.ownJSON == nil {
		return own, false, nil
	}
	own, plain, m := reflect.New(c.ownJSON).Elem(), reflect.New(c.ownJSON).Elem(), gotype.Of(c.ownJSON).Methods
	if preset.IsValid() {
		plain.Set(preset)
	}
	if err = m.ReadJSON(own, bytes.Trim(body, jsonwire.Space)); err == nil {
		if err := checkZone(own); err != nil {
			return own, false, errorf("", "the body %v", err)
		}
	}
	if err == nil && maps.EqualFunc(given, membersOf(own, m), func(_, _ json.RawMessage) bool { return true }) {
		return own, true, nil
	}
	if m.IsText() || new(jsonDecoder).decodeFields(c, plain, maps.Clone(given)) != nil {
		return own, false, nil
	}
	err = choose(own, body, false, err, func(to reflect.Value) bool {
		to.Set(plain)
		return true
	})
	if inner, ok := errors.AsType[*pathError](err); ok {
		return own, false, fieldError(inner)
	}
	if err != nil {
		return own, false, errorf("", "the body %v", err)
	}
	return own, !same(own, plain), nil
}

// adopt sets an operation to own, except for the fields that are set already. own must not have other values for them.
func (c *StructCodec) adopt(operation, own reflect.Value) error {
	for i := range c.fields {
		switch set, to := operation.FieldByIndex(c.fields[i].index), own.FieldByIndex(c.fields[i].index); {
		case set.IsZero():
		case to.IsZero():
			to.Set(set)
		case !same(to, set):
			return atPath(c.fields[i].name, errOtherThanPath)
		}
	}
	operation.Set(own)
	return nil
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
	switch gotype.ClassOf(v.Type()) {
	case gotype.String:
		m := gotype.Of(v.Type()).Methods
		again, ok := m.Reread(v)
		return ok && again.String() == v.String() || v.Len() == 0 && m.IsText() // answers contain the zero value
	case gotype.Bytes:
		return slices.ContainsFunc(v.Bytes(), func(b byte) bool { return b < ' ' || b > '~' })
	}
	return true
}

// setKey sets the key of a map from its name.
func (d *jsonDecoder) setKey(key reflect.Value, name string) error {
	own := gotype.Of(key.Type())
	if !own.NamesKeys() {
		return gotype.SetKey(key, name)
	}
	return choose(key, nil, d.plainFirst, own.Methods.ReadName(key, name), func(to reflect.Value) bool {
		return gotype.SetKey(to, name) == nil && (d.plainFirst || acceptsPlainString(to))
	})
}
