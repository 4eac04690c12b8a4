package args

import (
	"encoding/json"
	"errors"
	"reflect"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// FromJSON implements Codec.
func (c *StructCodec) FromJSON(operation string, body []byte) ([][]byte, error) {
	object, err := jsonwire.ParseObject(body)
	if err != nil {
		return nil, objectError(err)
	}
	defer object.Release()
	return c.fromObject(operation, object)
}

// fromObject is FromJSON for a body that is parsed.
func (c *StructCodec) fromObject(operation string, object jsonwire.Value) ([][]byte, error) {
	v := reflect.New(c.typ).Elem()
	given, err := c.readBody(operation, v, object)
	if err != nil {
		return nil, err
	}
	args := make([][]byte, len(c.fields))
	for i := range c.fields {
		f := &c.fields[i]
		if args[i], err = f.formatRead(v.FieldByIndex(f.index), given[i].Raw != nil); err != nil {
			return nil, FieldError(AtPath(f.name, err))
		}
	}
	return trim(args), nil
}

// readBody sets the fields of a command or query, which are zero, from the object of a request. It returns the member of each
// field, which is zero if the object gives that field no value. Errors call the operation by its name, unless that is "".
func (c *StructCodec) readBody(operation string, v reflect.Value, object jsonwire.Value) ([]jsonwire.Value, error) {
	given := c.newMembers(make([]jsonwire.Value, len(c.fields)), true)
	if err := given.addAll(object); err != nil {
		return nil, objectError(err)
	}
	given.operation = operation
	return given.fields, bodyError(new(jsonDecoder).decodeFields(&given, v, object.Raw))
}

// formatRead is format for a field that was read from a request, which may have left it out. The bytes define the fingerprint of a
// cached call, so they must not change: a field that is given is sent even if it is zero, and an optional one only then.
func (f *field) formatRead(v reflect.Value, given bool) (_ []byte, err error) {
	switch {
	case f.grouped: // only its unmarshaler knows whether it was given
		defer gotype.Recover(&err)
		return f.format(v)
	case given || !f.optional && !f.hidden:
		return f.codec.tryFormat(reflect.Indirect(v))
	}
	return nil, nil
}

// ReadJSON sets the fields of a command or query from a JSON object, and then its defaults. The fields that JSON can set must
// be zero: see FirstSet.
func (c *StructCodec) ReadJSON(operation reflect.Value, body []byte) error {
	object, err := jsonwire.ParseObject(body)
	if err != nil {
		return objectError(err)
	}
	defer object.Release()
	if _, err := c.readBody("", operation, object); err != nil {
		return err
	}
	if visitor := applyDefaults.visitor(operation.Type()); visitor != nil {
		return visitor(operation)
	}
	return nil
}

// FirstSet returns the Go name of the first field of a struct that JSON can set, and that is not zero; "" if there is none.
func (c *StructCodec) FirstSet(operation reflect.Value) string {
	for _, i := range c.shown {
		if f := &c.fields[i]; !operation.FieldByIndex(f.index).IsZero() {
			return f.goName
		}
	}
	return ""
}

// Origin says who has written JSON, and so how a type with methods is read from it.
type Origin uint8

const (
	// FromCaller is the JSON of an argument.
	FromCaller Origin = iota
	// FromExport is the JSON of an exported row: see stored_v060_export.go.
	FromExport
	// FromPlainExport is FromExport for JSON that was written without marshaling methods.
	FromPlainExport
)

// ReadStored sets the fields of a struct from those of a JSON object, as those of a row: missing ones are zero, also
// if they have a default. gaps may be nil.
func (c *StructCodec) ReadStored(v reflect.Value, given map[string]json.RawMessage, origin Origin, gaps *Gaps) error {
	d := jsonDecoder{stored: true, origin: origin, gaps: gaps}
	members := c.newMembers(make([]jsonwire.Value, len(c.fields)), d.readsGroups(c))
	for name, raw := range given {
		members.add([]byte(name), jsonwire.Value{Raw: raw})
	}
	return bodyError(d.decodeFields(&members, v, nil))
}

// ReadTyped sets v, which is zero, from a part of a row that an operator has typed. Its errors continue the name of v: see AtPath.
func ReadTyped(v reflect.Value, raw json.RawMessage) error {
	return (&jsonDecoder{stored: true}).decode(v, jsonwire.Value{Raw: raw})
}

// Members returns the members of an object, with errors like those of ReadTyped.
func Members(raw json.RawMessage) (map[string]json.RawMessage, error) {
	given, err := jsonwire.Object(raw)
	if err != nil {
		return nil, nestedObjectError(jsonwire.Value{Raw: raw}, err)
	}
	return given, nil
}

// objectError returns the error of a body that is no valid object; nil for nil.
func objectError(err error) error {
	if duplicate, ok := errors.AsType[*jsonwire.DuplicateFieldError](err); ok {
		return errorf(duplicate.Name, "%v", err)
	}
	if errors.Is(err, jsonwire.ErrCount) {
		return errorf("", "the body %v", err)
	}
	if err != nil {
		return errorf("", "%v", err)
	}
	return nil
}
