// Package keyjson converts the keys of tables to JSON and back. Every program needs that, to name a row in a message. Package
// rowjson has the rest of a line, which only the tools of operators need.
package keyjson

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/values"
)

// Codec converts the keys of one type. The zero Codec is for keys of an unknown type, and can only append them.
type Codec struct {
	typ  reflect.Type
	plan codec.Key
	// field is a struct with a key as its only field, as package args needs it.
	field reflect.Type
}

// New returns the Codec for keys that are stored by a plan.
func New(keyType reflect.Type, plan codec.Key) Codec {
	return Codec{keyType, plan, reflect.StructOf([]reflect.StructField{{Name: "Key", Type: keyType}})}
}

// AppendKey appends the field of a key in a line, with a comma before it: "key", or stored_key if no JSON is read back as the key.
func (t Codec) AppendKey(dst, key []byte, p Purpose) []byte {
	if t.typ == nil {
		return fmt.Appendf(dst, `,"stored_key":%q`, base64.StdEncoding.EncodeToString(key))
	}
	k := reflect.New(t.typ).Elem()
	_, readable := t.plan.Read(k, key)
	mayHide := p == ForDisplay && !gotype.ShownAsStored(t.typ)
	var text []byte
	exact := false
	if readable {
		text, exact = ChooseForm(k, key, p, t.writtenKey)
	}
	switch {
	case exact, mayHide && text != nil:
		return append(append(dst, `,"key":`...), text...)
	case mayHide:
		return append(dst, `,"key":null`...)
	}
	return Codec{}.AppendKey(dst, key, p)
}

// ParseKey refuses a key that lacks a field: with a zero in its place, it would name another row. The key is compared
// with the forms in which it is written, so each exported key is accepted, whatever its marshaling methods omit.
func (t Codec) ParseKey(raw json.RawMessage, origin args.Origin) ([]byte, error) {
	key, value, err := t.decodeKey(raw, origin)
	if err != nil || raw[0] != '{' && raw[0] != 'n' {
		return key, err
	}
	if err := CheckComplete("key", raw, value); err != nil {
		return nil, err
	}
	return key, nil
}

// CheckComplete returns an error if JSON, from which a key or a part of one has been read, lacks a field.
func CheckComplete(path string, given json.RawMessage, value reflect.Value) error {
	return checkComplete(path, given, writtenForms(value))
}

// writtenForms returns each JSON in which a key, or a part of one, may be written.
func writtenForms(value reflect.Value) (forms []json.RawMessage) {
	for _, write := range []func([]byte, any) ([]byte, error){appendShown, appendExported, appendPlain} {
		if text, err := write(nil, value.Interface()); err == nil {
			forms = append(forms, text)
		}
	}
	return forms
}

func appendPlain(dst []byte, value any) ([]byte, error) {
	exact, err := values.Of(value)
	if err != nil {
		return nil, err
	}
	return exact.AppendJSON(dst)
}

// writtenKey is ParseKey for JSON that AppendKey has written, which is complete.
func (t Codec) writtenKey(raw json.RawMessage, origin args.Origin) ([]byte, error) {
	key, _, err := t.decodeKey(raw, origin)
	return key, err
}

func (t Codec) decodeKey(raw json.RawMessage, origin args.Origin) (key []byte, value reflect.Value, err error) {
	if value, err = FromJSON(t.field, "key", raw, origin); err != nil {
		return nil, value, err
	}
	defer gotype.Recover(&err)
	return t.plan.Append(nil, value), value, nil
}

// checkComplete returns an error unless a part of a key has all members of one of the forms of that part.
func checkComplete(path string, given json.RawMessage, forms []json.RawMessage) error {
	isNull := func(raw json.RawMessage) bool { return string(raw) == "null" }
	if isNull(given) && !slices.ContainsFunc(forms, isNull) {
		return fmt.Errorf("field %q is null: a key needs all of its values", path)
	}
	members, err := jsonwire.Object(given)
	if err != nil {
		return nil // it has no parts
	}
	var lacking []string // a name for each form that has more members
	parts, complete := make(map[string][]json.RawMessage), false
	for _, form := range forms {
		written, err := jsonwire.Object(form)
		if err != nil {
			continue
		}
		for name, part := range written {
			parts[name] = append(parts[name], part)
		}
		maps.DeleteFunc(written, func(name string, _ json.RawMessage) bool { return members[name] != nil })
		if len(written) == 0 {
			complete = true
		} else {
			lacking = append(lacking, slices.Min(slices.Collect(maps.Keys(written))))
		}
	}
	if !complete && len(lacking) > 0 {
		return fmt.Errorf("field %q is missing: a key needs all of its values", path+"."+lacking[0])
	}
	for _, name := range slices.Sorted(maps.Keys(parts)) {
		if err := checkComplete(path+"."+name, members[name], parts[name]); err != nil {
			return err
		}
	}
	return nil
}
