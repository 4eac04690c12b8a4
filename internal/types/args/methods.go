package args

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// A type with an unmarshaler is read only by that method, in JSON and in text. Any other type is read by its structure, also
// if it has a marshaler.

// withMethods returns the codec of a type from the one that it has without methods.
func withMethods(t reflect.Type, plain typeCodec) typeCodec {
	own, c := gotype.Of(t), plain
	if own.Methods == nil && own.Unmarshaler == nil && !IsNamedBytes(t) && !IsReadAsList(t) {
		return c
	}
	switch {
	case own.Unmarshaler != nil:
		c.unmarshals, c.word = true, t.String()
		c.fromText = func(text []byte) ([]byte, error) {
			v := reflect.New(t).Elem()
			if err := unmarshalText(v, text); err != nil {
				return nil, err
			}
			return plain.tryFormat(v)
		}
	case IsNamedBytes(t) || IsReadAsList(t):
		c.fromText = func(text []byte) ([]byte, error) {
			switch {
			case bytes.HasPrefix(text, []byte("[")) && json.Valid(text):
				return plain.fromJSON(jsonDecoder{}, t, text)
			case IsReadAsList(t):
				return nil, fmt.Errorf("is %.40q, not a list in JSON", text)
			}
			return plain.fromText(text)
		}
	}
	c.fromDefault = defaultReader(t, plain, c.fromText)
	return c
}

// IsNamedBytes reports whether a type is a slice of one-byte constants that have a marshaler. It is stored as bytes, and
// shown as a list.
func IsNamedBytes(t reflect.Type) bool {
	return gotype.ClassOf(t) == gotype.Bytes && gotype.Of(t.Elem()).Methods != nil
}

// IsReadAsList reports whether a type is a slice of one-byte constants that have an unmarshaler, which a string would bypass.
func IsReadAsList(t reflect.Type) bool {
	return gotype.ClassOf(t) == gotype.Bytes && gotype.Of(t.Elem()).Unmarshaler != nil
}

// unmarshal replaces v by what the unmarshaler of its type reads from JSON.
func unmarshal(v reflect.Value, raw []byte) error {
	if err := gotype.Of(v.Type()).Unmarshaler.ReadJSON(v, raw); err != nil {
		return err
	}
	return cmp.Or(checkRead(v, raw), checkDates(v))
}

// checkDates is gotype.CheckDates with an error that continues the name of the value.
func checkDates(v reflect.Value) error {
	if err := gotype.CheckDates(v); err != nil {
		return fmt.Errorf("is not valid: %w", err)
	}
	return nil
}

// unmarshalText is unmarshal for what a person typed.
func unmarshalText(v reflect.Value, text []byte) error {
	return gotype.Of(v.Type()).Unmarshaler.ReadText(v, text, unmarshal)
}

// decodeDespiteMarshaler is decodeAs for a type that has only a marshaler. That may write 1200 as 12.00, which must not come back
// as 12. So an integer has no fraction and no exponent here, as in encoding/json.
func (d *jsonDecoder) decodeDespiteMarshaler(p *jsonPlan, v reflect.Value, value jsonwire.Value) error {
	raw := value.Raw
	if p.own.Class.IsInteger() && hasFraction(raw) {
		return fmt.Errorf("is %s, not an integer: %s has a marshaler but no unmarshaler", jsonwire.Describe(raw), v.Type())
	}
	if err := d.decodePlain(p, v, value); err != nil || !d.compares {
		return err
	}
	return checkComparable(v, raw)
}

// hasFraction reports whether JSON is a number with a point or an exponent.
func hasFraction(raw json.RawMessage) bool {
	return jsonwire.IsNumber(raw) && bytes.ContainsAny(raw, ".eE")
}

// checkComparable refuses the number that a condition expects if v, which has been read from it without an unmarshaler, is
// shown as another number. The caller may have meant either.
func checkComparable(v reflect.Value, raw json.RawMessage) error {
	if !jsonwire.IsNumber(raw) {
		return nil
	}
	text, _ := gotype.Of(v.Type()).Methods.JSON(v) // nil if it fails
	shown, errShown := parseAnyNumber(bytes.Trim(text, jsonwire.Space))
	given, errGiven := parseAnyNumber(raw)
	if errShown == nil && errGiven == nil && !shown.Equal(given) {
		return fmt.Errorf("is %s, which a result shows as %.40s: give %s an unmarshaler", jsonwire.Describe(raw), text, v.Type())
	}
	return nil
}

// setKey sets the key of a map from its name.
func (d *jsonDecoder) setKey(key reflect.Value, name string) error {
	u := gotype.Of(key.Type()).Unmarshaler
	switch {
	case d.origin != FromCaller:
		return d.setExportedKey(key, name)
	case u == nil || !u.ReadsKeys():
		return gotype.SetKey(key, name)
	case u.IsText():
		return u.ReadName(key, name)
	}
	return u.ReadJSON(key, appendQuoted(nil, name)) // encoding/json prefers UnmarshalJSON for a key too
}
