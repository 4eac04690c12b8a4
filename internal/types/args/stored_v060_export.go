package args

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Stored(v0.6.0): this file reads exported rows as the releases up to that one wrote them, and as exports still have them.
//
// A row is stored data, which its unmarshaler may refuse or change. So an export uses the methods of a type only if the type
// has a marshaler too, and has the plain form, which the type would have without methods, if they fail.
//
// Stored(v0.2.0): that release had only the plain form. It comes first in its exports, and in a default tag.

// decodeExported is decodeAs for JSON that is not from a caller.
func (d *jsonDecoder) decodeExported(p *jsonPlan, v reflect.Value, value jsonwire.Value) error {
	t, own, raw := p.typ, p.own, value.Raw
	switch {
	case own.Export.Readable():
		err := own.Export.ReadJSON(v, raw)
		if err == nil && d.origin == FromExport {
			err = checkRead(v, raw) // it passes all that the marshaler has written
		}
		if err = d.choose(v, raw, err, func(to reflect.Value) error { return d.decodePlain(p, to, value) }); err != nil {
			return err
		}
		return d.checkDates(v)
	case p.mayBeList && raw[0] == '[':
		return d.decodeList(p, v, value)
	}
	err := d.decodePlain(p, v, value)
	if err == nil || own.Unmarshaler == nil && (own.Class != gotype.Struct || len(embeddedGroups(t)) == 0) {
		return err
	}
	// No export has such JSON. It is from rows get, or a person has written it as an argument.
	v.SetZero()
	asArgument := jsonDecoder{elements: d.elements, stored: d.stored, gaps: d.gaps}
	if asArgument.decodeAs(p, v, value) != nil {
		return err
	}
	d.elements = asArgument.elements
	return nil
}

// exportedMember is field.member for JSON that is not from a caller. Exports ignore the option string, but rows get
// follows it. Both forms are accepted where no value has the same JSON in one form as another value in the other.
func (f *field) exportedMember(value jsonwire.Value) (jsonwire.Value, error) {
	own := gotype.Of(f.typ)
	if value.IsNull() && (f.optional || !own.Export.Readable() || !own.Export.Nullable()) {
		return jsonwire.Value{}, nil
	}
	hasMethods := own.Methods != nil || own.Unmarshaler != nil
	if f.quoted && len(value.Raw) > 0 && value.Raw[0] == '"' && own.Class != gotype.String && !hasMethods {
		inner, err := Unquote(f.typ, value.Raw)
		return jsonwire.Value{Raw: inner}, err
	}
	return value, nil
}

// checkDates spares a default, whose error would keep a released program from starting.
func (d *jsonDecoder) checkDates(v reflect.Value) error {
	if d.origin == FromPlainExport && !d.stored {
		return nil
	}
	return checkDates(v)
}

// choose leaves the value that the methods have read into v with the given error, or replaces it by the plain form of the
// same input.
func (d *jsonDecoder) choose(v reflect.Value, input []byte, err error, readPlain func(to reflect.Value) error) error {
	own, plainFirst := gotype.Of(v.Type()), d.origin == FromPlainExport
	if own.Adapter != nil || err == nil && !plainFirst {
		return err
	}
	plain := reflect.New(v.Type()).Elem()
	if readPlain(plain) != nil {
		return err
	}
	written, failure := own.Export.JSON(plain)
	switch {
	case plainFirst && err == nil && failure != nil:
		return nil // such as the nine bytes of 127.0.0.1
	case !plainFirst && !wasExportedPlain(plain, input, written, failure):
		return err
	}
	v.Set(plain)
	return nil
}

// wasExportedPlain reports whether an export has input for v, which is its plain form. written and failure are the results of
// the marshaler for v. Any other input is a mistake of whoever has edited the export.
func wasExportedPlain(v reflect.Value, input, written []byte, failure error) bool {
	class := gotype.ClassOf(v.Type())
	switch {
	case !class.IsScalar():
		return failure != nil && v.IsZero()
	case failure == nil && !equalScalars(input, bytes.Trim(written, jsonwire.Space)):
		return false
	case input[0] == '"' && class == gotype.String:
		return v.Len() == 0
	case input[0] == '"' && class == gotype.Bytes: // the word "nope" is four bytes, but not meant as an IPv4 address
		return slices.ContainsFunc(v.Bytes(), func(b byte) bool { return b < ' ' || b > '~' })
	}
	return true
}

// equalScalars compares two JSON values, however they are spelled.
func equalScalars(a, b []byte) bool {
	x, errX := new(jsonDecoder).anyValue(a, 0)
	y, errY := new(jsonDecoder).anyValue(b, 0)
	return errX == nil && errY == nil && x.Equal(y)
}

// setExportedKey is setKey for JSON that is not from a caller.
func (d *jsonDecoder) setExportedKey(key reflect.Value, name string) error {
	own := gotype.Of(key.Type())
	if !own.NamesKeys() {
		return gotype.SetKey(key, name)
	}
	err := own.Methods.ReadName(key, name)
	if own.Adapter != nil || !gotype.IsBasicKey(key) || err == nil && d.origin == FromExport {
		return err
	}
	plain := reflect.New(key.Type()).Elem()
	if gotype.SetKey(plain, name) != nil {
		return err
	}
	_, failure := own.Export.JSON(plain)
	switch {
	case d.origin == FromPlainExport && err == nil && failure != nil:
		return nil
	case d.origin == FromExport && key.Kind() == reflect.String && name != "":
		return err
	}
	key.Set(plain)
	return nil
}

// defaultReader returns typeCodec.fromDefault for a type with methods. plain is its codec without them, and fromText reads
// what a caller has typed.
func defaultReader(t reflect.Type, plain typeCodec, fromText func([]byte) ([]byte, error)) func([]byte) ([]byte, error) {
	own := gotype.Of(t)
	return func(text []byte) ([]byte, error) {
		arg, errPlain := plain.fromDefault(text)
		if !own.Export.Readable() || own.Unmarshaler == nil {
			if errPlain == nil {
				return arg, nil
			}
			return fromText(text)
		}
		d, v := jsonDecoder{origin: FromPlainExport}, reflect.New(t).Elem()
		err := own.Unmarshaler.ReadText(v, text, own.Export.ReadJSON)
		err = d.choose(v, text, err, func(to reflect.Value) error {
			if errPlain != nil {
				return errPlain
			}
			return plain.parse(refTo(to), arg, nil)
		})
		if err != nil {
			return nil, err
		}
		return plain.tryFormat(v)
	}
}
