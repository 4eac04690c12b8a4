package args

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// referenceDecoder is a plain and slow form of jsonDecoder. It has no plans and no index: encoding/json splits the text again at each
// level, and each scalar becomes an argument first. It knows neither exports nor partial structs.
type referenceDecoder struct{}

func (d referenceDecoder) readJSON(v reflect.Value, body []byte) error {
	body = bytes.Trim(body, jsonwire.Space)
	switch errSyntax := json.Unmarshal(body, new(json.RawMessage)); {
	case len(body) == 0:
		return errorf("", "the body is empty: send a JSON object")
	case !utf8.Valid(body):
		return errorf("", "the body is not valid UTF-8")
	case errSyntax != nil:
		return errorf("", "the body is not JSON: %v", errSyntax)
	case body[0] != '{':
		return errorf("", "the body is not a JSON object")
	}
	given, err := referenceSplit(body)
	if err != nil {
		return objectError(err)
	}
	if err := d.decodeFields(v, given); err != nil {
		return bodyError(err)
	}
	return applyDefaults.visitor(v.Type())(v)
}

func referenceSplit(object []byte) (map[string]json.RawMessage, error) {
	given, decoder := make(map[string]json.RawMessage), json.NewDecoder(bytes.NewReader(object))
	for _, _ = decoder.Token(); decoder.More(); {
		from := decoder.InputOffset()
		token, _ := decoder.Token()
		if _, err := jsonwire.Text(bytes.TrimLeft(object[from:decoder.InputOffset()], jsonwire.Space+",")); err != nil {
			return nil, fmt.Errorf("the name of a field %v", err)
		}
		name := token.(string)
		if given[name] != nil {
			return nil, &jsonwire.DuplicateFieldError{Name: name}
		}
		var raw json.RawMessage
		_ = decoder.Decode(&raw) // the object is valid
		given[name] = raw
	}
	return given, nil
}

func (d referenceDecoder) decode(v reflect.Value, raw json.RawMessage) error {
	t, own := v.Type(), gotype.Of(v.Type())
	switch {
	case own.Unmarshaler != nil:
		return unmarshal(v, raw)
	case own.Class.IsScalar():
		c, _ := typeCodecOf(t)
		arg, err := c.fromJSON(jsonDecoder{}, t, raw)
		if err != nil {
			return err
		}
		return c.parse(refTo(v), arg, nil)
	case string(raw) == "null" && (own.Class == gotype.Pointer || IsEmptyStruct(t)):
		return nil
	case own.Class == gotype.Pointer:
		v.Set(reflect.New(t.Elem()))
		return d.decode(v.Elem(), raw)
	case own.Class != gotype.Map && own.Class != gotype.Struct:
		return d.decodeList(v, raw)
	case raw[0] != '{':
		return fmt.Errorf("is %s, not an object", jsonwire.Describe(raw))
	}
	given, err := referenceSplit(raw)
	switch duplicate, isDuplicate := err.(*jsonwire.DuplicateFieldError); {
	case isDuplicate:
		return AtPath(duplicate.Name, ErrDuplicate)
	case err != nil:
		return fmt.Errorf("is not understood: %w", err)
	case own.Class == gotype.Map:
		return d.decodeMap(v, given)
	}
	return d.decodeFields(v, given)
}

func (d referenceDecoder) decodeList(v reflect.Value, raw json.RawMessage) error {
	var list []json.RawMessage
	if raw[0] != '[' || json.Unmarshal(raw, &list) != nil {
		return fmt.Errorf("is %s, not a list", jsonwire.Describe(raw))
	}
	if v.Kind() == reflect.Slice {
		v.Set(reflect.MakeSlice(v.Type(), len(list), len(list)))
	} else if v.Len() != len(list) {
		return fmt.Errorf("has %d elements, not %d", len(list), v.Len())
	}
	for i, element := range list {
		if err := d.decode(v.Index(i), element); err != nil {
			return AtPath(fmt.Sprintf("[%d]", i), err)
		}
	}
	return nil
}

func (d referenceDecoder) decodeMap(v reflect.Value, given map[string]json.RawMessage) error {
	v.Set(reflect.MakeMap(v.Type()))
	for _, name := range slices.Sorted(maps.Keys(given)) {
		key, element := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		if new(jsonDecoder).setKey(key, jsonwire.KeyOfName(name)) != nil {
			return fmt.Errorf("has the key %.40q, which is not a valid %s", name, key.Type())
		}
		if v.MapIndex(key).IsValid() {
			return AtPath(name, ErrDuplicate)
		}
		if err := d.decode(element, given[name]); err != nil {
			return AtPath(name, err)
		}
		v.SetMapIndex(key, element)
	}
	return nil
}

func (d referenceDecoder) decodeFields(v reflect.Value, given map[string]json.RawMessage) error {
	c, _ := CodecOf(v.Type())
	for _, i := range c.shown {
		f := &c.fields[i]
		if f.grouped {
			continue
		}
		value, err := f.member(jsonwire.Value{Raw: given[f.name]})
		delete(given, f.name)
		if err == nil && value.Raw != nil {
			err = d.decode(v.FieldByIndex(f.index), value.Raw)
		} else if err == nil && f.isRequired() {
			err = fmt.Errorf("is missing: the object takes %s", c.Usage())
		}
		if err != nil {
			return AtPath(f.name, err)
		}
	}
	err := c.readGroups(v, given, nil, false)
	if err == nil && len(given) > 0 {
		return AtPath(slices.Min(slices.Collect(maps.Keys(given))), fmt.Errorf("is not known: the object takes %s", c.Usage()))
	}
	return err
}
