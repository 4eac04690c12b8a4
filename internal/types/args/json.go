package args

import (
	"encoding/json"
	"errors"
	"reflect"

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
	args, err := c.readMembers(operation, object, c.argOf)
	if err != nil {
		return nil, err
	}
	return trim(args), nil
}

// argOf returns the argument for the JSON of the field at a position.
func (c *StructCodec) argOf(position int, value jsonwire.Value) ([]byte, error) {
	return c.fields[position].codec.fromJSON(value)
}

// readMembers returns an argument, or nil, for each field. argOf converts the member of each field that is in no group.
func (c *StructCodec) readMembers(operation string, object jsonwire.Value, argOf func(int, jsonwire.Value) ([]byte, error)) ([][]byte, error) {
	given := c.newMembers(make([]jsonwire.Value, len(c.fields)), true)
	if err := given.addAll(object); err != nil {
		return nil, objectError(err)
	}
	args := make([][]byte, len(c.fields))
	for _, i := range c.shown {
		f := &c.fields[i]
		if f.grouped {
			continue
		}
		value, err := f.member(given.fields[i])
		switch {
		case err != nil:
		case value.Raw != nil:
			args[i], err = argOf(i, value)
		case f.optional:
		case f.omittable:
			args[i], err = f.codec.tryFormat(reflect.New(f.typ).Elem())
		default:
			return nil, errorf(f.name, "field %q is missing: %s takes %s", f.name, operation, c.Usage())
		}
		if err != nil {
			return nil, fieldError(atPath(f.name, err))
		}
	}
	if len(c.groups) > 0 {
		err := c.readGroups(given.others, object.Raw, false, func(g *group, v reflect.Value) error { return c.formatGroup(args, g, v) })
		if err != nil {
			return nil, bodyError(err)
		}
	}
	if name, found := given.firstOther(); found {
		return nil, errorf(name, "field %.64q is not known: %s takes %s", name, operation, c.Usage())
	}
	return args, nil
}

// ReadJSON sets the fields of a command or query from a JSON object, and then its defaults. The fields that JSON can set must
// be zero: see FirstSet.
func (c *StructCodec) ReadJSON(operation reflect.Value, body []byte) error {
	object, err := jsonwire.ParseObject(body)
	if err != nil {
		return objectError(err)
	}
	defer object.Release()
	given := c.newMembers(make([]jsonwire.Value, len(c.fields)), true)
	if err := given.addAll(object); err != nil {
		return objectError(err)
	}
	if err := new(jsonDecoder).decodeFields(&given, operation, object.Raw); err != nil {
		return bodyError(err)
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
// if they have a default.
func (c *StructCodec) ReadStored(v reflect.Value, given map[string]json.RawMessage, origin Origin) error {
	d := jsonDecoder{stored: true, origin: origin}
	members := c.newMembers(make([]jsonwire.Value, len(c.fields)), d.readsGroups(c))
	for name, raw := range given {
		members.add([]byte(name), jsonwire.Value{Raw: raw})
	}
	return bodyError(d.decodeFields(&members, v, nil))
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
