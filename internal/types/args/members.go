package args

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// members has the members of one JSON object, sorted by the fields of the struct that is read from it.
type members struct {
	codec *StructCodec
	// withGroups means that the codec has groups, and that their unmarshalers read their fields.
	withGroups bool
	// fields has the member at the position of each field that is read by itself. It is zero if the object has none.
	fields []jsonwire.Value
	// others has all other members. It is nil if there are none.
	others map[string]json.RawMessage
	// expected is the position after the field that has got the newest member.
	expected int
	// operation is "" unless the object is the body of a call.
	operation string
}

// newMembers returns an object without members. room has a zero element for each field.
func (c *StructCodec) newMembers(room []jsonwire.Value, readGroups bool) members {
	return members{codec: c, fields: room, withGroups: readGroups && len(c.groups) > 0}
}

// addAll adds the members of an object. Its errors are those of jsonwire.Value.Fields.
func (m *members) addAll(object jsonwire.Value) error {
	parts, err := object.Members()
	if err != nil {
		return err
	}
	for range parts.Len {
		name, value, err := parts.NextMember()
		if err != nil {
			return err
		}
		if !m.add(name, value) {
			return &jsonwire.DuplicateFieldError{Name: string(name)}
		}
	}
	return nil
}

// add adds a member, and reports whether its name is new.
func (m *members) add(name []byte, value jsonwire.Value) bool {
	fields := m.codec.fields
	// Most encoders write the fields in their order, which saves the lookup. A hidden field may have the name of another field.
	at, found := m.expected, true
	if at == len(fields) || fields[at].hidden || fields[at].name != string(name) {
		at, found = m.codec.positions[string(name)]
	}
	if found && !fields[at].hidden && !(fields[at].grouped && m.withGroups) {
		isNew := m.fields[at].Raw == nil
		m.fields[at] = value
		m.expected = at + 1
		return isNew
	}
	if m.others == nil {
		m.others = make(map[string]json.RawMessage)
	}
	_, twice := m.others[string(name)]
	m.others[string(name)] = value.Raw
	return !twice
}

// usage says what the object takes.
func (m *members) usage() string {
	return cmp.Or(m.operation, "the object") + " takes " + m.codec.Usage()
}

// firstOther returns the smallest name in m.others.
func (m *members) firstOther() (name string, found bool) {
	if len(m.others) == 0 {
		return "", false
	}
	return slices.Min(slices.Collect(maps.Keys(m.others))), true
}

// member returns the JSON that the type of the field reads from the field's member in an object. value is zero if the object
// has no such member, and so is the result if the member means the same.
func (f *field) member(value jsonwire.Value) (jsonwire.Value, error) {
	if value.Raw != nil && f.quoted && !value.IsNull() {
		inner, err := Unquote(f.typ, value.Raw)
		if err != nil {
			return jsonwire.Value{}, err
		}
		value = jsonwire.Value{Raw: inner}
	}
	if !value.IsNull() {
		return value, nil
	}
	if isValue, err := f.takesNull(); !isValue {
		return jsonwire.Value{}, err
	}
	return value, nil
}

// takesNull reports whether null is a value of the field. UnmarshalJSON gets null, as in encoding/json, and may refuse it.
// If the result is zero, null counts as missing, unless the field is required and a result shows its zero as null.
func (f *field) takesNull() (bool, error) {
	own := gotype.Of(f.typ)
	if f.pointer || own.Unmarshaler == nil {
		return false, nil
	}
	v := reflect.New(f.typ).Elem()
	if !own.Unmarshaler.IsText() {
		if err := own.Unmarshaler.ReadJSON(v, []byte("null")); err != nil {
			return false, err
		}
	}
	return !v.IsZero() || !f.optional && own.Methods != nil && own.Methods.Nullable(), nil
}

// Unquote returns the JSON in the string that a field with the option string must have. t is its type without the pointer.
func Unquote(t reflect.Type, raw json.RawMessage) (json.RawMessage, error) {
	if raw[0] != '"' {
		return nil, fmt.Errorf("is %s, not a string: its json tag has the option string", jsonwire.Describe(raw))
	}
	text, err := jsonwire.Text(raw)
	if err != nil {
		return nil, err
	}
	inner, own := json.RawMessage(text), gotype.Of(t)
	if own.Unmarshaler != nil && !own.Unmarshaler.IsText() && len(inner) > 0 {
		return inner, nil // encoding/json leaves the rest to UnmarshalJSON
	}
	isOneValue := json.Valid(inner) && len(bytes.Trim(inner, jsonwire.Space)) == len(inner)
	if !isOneValue || own.Class.IsInteger() && hasFraction(inner) {
		return nil, fmt.Errorf("is %.40q, which does not contain the JSON of a value of type %s", text, t)
	}
	return inner, nil
}
