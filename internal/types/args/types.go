package args

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/text/notation"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/values"
)

var (
	valueType       = reflect.TypeFor[values.Value]()
	unmarshalerType = reflect.TypeFor[json.Unmarshaler]()
)

// typeCodec converts the values of one Go type to arguments and back. The errors of its functions
// continue the name of the argument: "is 7, not a bool".
type typeCodec struct {
	// word names the type in messages.
	word string
	// parse sets a field, which is zero, from an argument.
	parse func(to fieldRef, arg []byte, arena *stringArena) error
	// format returns the argument for a value; never nil.
	format func(v reflect.Value) []byte
	// fromText returns the argument for what a person typed.
	fromText func(text []byte) ([]byte, error)
	// newer reports whether an argument has fields that only a newer release knows; nil if the
	// type has no fields.
	newer func(arg []byte) bool
	// unmarshals is true if the type has an unmarshaler.
	unmarshals bool
	// setJSON sets a scalar, which is zero, from its plain JSON. It is nil for other types.
	setJSON func(to reflect.Value, value jsonwire.Value, arena *stringArena) error
	// fromDefault is fromText for the tag default.
	fromDefault func(text []byte) ([]byte, error)
}

// tryFormat is format with the error of an adapter.
func (c *typeCodec) tryFormat(v reflect.Value) (arg []byte, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("is not valid: %w", err)
		}
	}()
	defer gotype.Recover(&err)
	return c.format(v), nil
}

// fromJSON returns the argument for the JSON of a value of the codec's type, which is t.
func (c *typeCodec) fromJSON(d jsonDecoder, t reflect.Type, raw []byte) ([]byte, error) {
	v := reflect.New(t).Elem()
	if err := d.decode(v, jsonwire.Value{Raw: bytes.Trim(raw, jsonwire.Space)}); err != nil {
		return nil, err
	}
	return c.tryFormat(v)
}

// setFromText sets a value to what a person typed.
func (c *typeCodec) setFromText(v reflect.Value, text []byte) error {
	arg, err := c.fromText(text)
	if err != nil {
		return err
	}
	return c.parse(refTo(v), arg, nil)
}

// typeCodecs caches the codec of each type, as structCodecs does.
var typeCodecs sync.Map // reflect.Type to typeCodec

// typeCodecOf returns the codec of a Go type that values.CheckType accepts. An error is about a
// default inside it.
func typeCodecOf(t reflect.Type) (typeCodec, error) {
	if cached, ok := typeCodecs.Load(t); ok {
		return cached.(typeCodec), nil
	}
	c, err := newTypeCodec(t)
	if err != nil {
		return c, err
	}
	c = withMethods(t, c)
	typeCodecs.Store(t, c)
	return c, nil
}

// newTypeCodec returns the codec that a type has without a marshaler.
func newTypeCodec(t reflect.Type) (typeCodec, error) {
	class := gotype.ClassOf(t)
	if !class.IsScalar() {
		return nestedCodec(t)
	}
	c := plainCodec(t)
	// This serves the types of gotype.KeepText, and exports: each release has called the UnmarshalJSON of a scalar.
	if class != gotype.Value && class != gotype.Time && reflect.PointerTo(t).Implements(unmarshalerType) {
		c.setJSON = func(to reflect.Value, value jsonwire.Value, _ *stringArena) error {
			return gotype.UnmarshalJSON(to, value.Raw)
		}
	}
	c.fromDefault = c.fromText
	if class == gotype.Float {
		c.fromText = withoutNaN(c.fromText)
	}
	return c, nil
}

// withoutNaN makes a conversion of text refuse NaN, which passes each check of a range. A program may still choose NaN
// itself, in Go or as a default.
func withoutNaN(fromText func([]byte) ([]byte, error)) func([]byte) ([]byte, error) {
	return func(text []byte) ([]byte, error) {
		arg, err := fromText(text)
		if string(arg) == "NaN" {
			return nil, fmt.Errorf("is %.40q, not a number", text)
		}
		return arg, err
	}
}

// plainCodec returns the codec of a scalar type.
func plainCodec(t reflect.Type) typeCodec {
	if t == hardwareAddrType {
		return hardwareAddrCodec()
	}
	switch gotype.ClassOf(t) {
	case gotype.Value:
		return valueCodec
	case gotype.Duration:
		return durationCodec
	case gotype.Time:
		return timeCodec(t)
	case gotype.Bool:
		return boolCodec
	case gotype.Int:
		return numberCodec("integer", parseInt, func(v reflect.Value) []byte {
			return strconv.AppendInt([]byte{}, v.Int(), 10)
		}, t)
	case gotype.Uint:
		return numberCodec("unsigned integer", parseUint, func(v reflect.Value) []byte {
			return strconv.AppendUint([]byte{}, v.Uint(), 10)
		}, t)
	case gotype.Float:
		return numberCodec("number", parseFloat, func(v reflect.Value) []byte {
			return strconv.AppendFloat([]byte{}, v.Float(), 'g', -1, 64)
		}, t)
	}
	return bytesCodec
}

// bytesCodec is the codec of strings and byte slices.
var bytesCodec = typeCodec{
	word: "string",
	parse: func(to fieldRef, arg []byte, arena *stringArena) error {
		copyBytes(to.Value, arg, arena)
		return nil
	},
	format: func(v reflect.Value) []byte {
		if v.Kind() == reflect.String {
			return []byte(v.String())
		}
		return append([]byte{}, v.Bytes()...)
	},
	fromText: func(text []byte) ([]byte, error) { return text, nil },
	setJSON:  setBytes,
}

// copyBytes sets a string or a byte slice to a copy of content.
func copyBytes(to reflect.Value, content []byte, arena *stringArena) {
	if to.Kind() == reflect.String {
		to.SetString(arena.string(content))
	} else if len(content) > 0 || !gotype.EmptyIsNil(to.Type()) {
		to.SetBytes(bytes.Clone(content))
	}
}

// setBytes is the setJSON of strings and byte slices.
func setBytes(to reflect.Value, value jsonwire.Value, arena *stringArena) error {
	content, err := contentOf(value)
	if err == nil {
		copyBytes(to, content, arena)
	}
	return err
}

// contentOf returns the bytes that a JSON string or {"base64":"…"} stands for. They may share the memory of the value.
func contentOf(value jsonwire.Value) ([]byte, error) {
	if content, ok := value.Verbatim(); ok {
		return content, nil
	}
	text, err := jsonwire.Bytes(value.Raw, "a string")
	return []byte(text), err
}

var boolCodec = typeCodec{
	word: "bool",
	parse: func(to fieldRef, arg []byte, _ *stringArena) error {
		b, err := strconv.ParseBool(string(arg))
		if err != nil {
			return fmt.Errorf("is %.40q, not a bool", arg)
		}
		to.SetBool(b)
		return nil
	},
	format: func(v reflect.Value) []byte { return boolArg(v.Bool()) },
	fromText: func(text []byte) ([]byte, error) {
		b, err := notation.Bool(string(text))
		if err != nil {
			return nil, fmt.Errorf("is %.40q, not a bool", text)
		}
		return boolArg(b), nil
	},
	setJSON: func(to reflect.Value, value jsonwire.Value, _ *stringArena) error {
		b, err := jsonBool(value.Raw)
		to.SetBool(b)
		return err
	},
}

func jsonBool(raw json.RawMessage) (bool, error) {
	switch string(raw) {
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, fmt.Errorf("is %s, not true or false", jsonwire.Describe(raw))
}

func boolArg(b bool) []byte {
	if b {
		return []byte{'1'}
	}
	return []byte{'0'}
}

// numberCodec returns the codec of a type of numbers. The errors of parse are those of strconv.
func numberCodec(word string, parse func(reflect.Value, []byte) error, format func(reflect.Value) []byte, t reflect.Type) typeCodec {
	setJSON := func(to reflect.Value, value jsonwire.Value, _ *stringArena) error {
		if !jsonwire.IsNumber(value.Raw) {
			return fmt.Errorf("is %s, not %s", jsonwire.Describe(value.Raw), withArticle(word))
		}
		if err := parseJSONNumber(to, value.Raw, parse); err != nil {
			return numberError(err, jsonwire.Describe(value.Raw), withArticle(word), t.Bits())
		}
		return nil
	}
	return typeCodec{
		word:   word,
		format: format,
		parse: func(to fieldRef, arg []byte, _ *stringArena) error {
			if err := parse(to.Value, arg); err != nil {
				return numberError(err, fmt.Sprintf("%.40q", arg), withArticle(word), t.Bits())
			}
			return nil
		},
		fromText: func(text []byte) ([]byte, error) {
			v := reflect.New(t).Elem()
			err := parse(v, bytes.Trim(text, " "))
			// A word may also be an integer as JSON writes it, such as 1e3. For the exception, see decodeDespiteMarshaler.
			if err != nil && gotype.Of(t).Methods == nil && parseJSONNumber(v, text, parse) == nil {
				err = nil
			}
			if err != nil {
				return nil, numberError(err, fmt.Sprintf("%.40q", text), withArticle(word), t.Bits())
			}
			return format(v), nil
		},
		setJSON: setJSON,
	}
}

// numberError explains an error of strconv.
func numberError(err error, given, wanted string, bits int) error {
	if errors.Is(err, strconv.ErrRange) {
		return fmt.Errorf("is %s, which does not fit %s of %d bits", given, wanted, bits)
	}
	return fmt.Errorf("is %s, not %s", given, wanted)
}

func withArticle(word string) string {
	if strings.ContainsRune("aeiou", rune(word[0])) {
		return "an " + word
	}
	return "a " + word
}

// parseJSONNumber sets v to a JSON number. An integer may be written as 1.0 or 1e3.
func parseJSONNumber(v reflect.Value, raw []byte, parse func(reflect.Value, []byte) error) error {
	if v.CanFloat() {
		return parse(v, raw)
	}
	digits, err := jsonwire.Integer(raw)
	if err != nil {
		return err
	}
	return parse(v, digits)
}

func parseInt(v reflect.Value, arg []byte) error {
	n, err := strconv.ParseInt(string(arg), 10, v.Type().Bits())
	v.SetInt(n)
	return err
}

func parseUint(v reflect.Value, arg []byte) error {
	n, err := strconv.ParseUint(string(arg), 10, v.Type().Bits())
	v.SetUint(n)
	return err
}

func parseFloat(v reflect.Value, arg []byte) error {
	n, err := strconv.ParseFloat(string(arg), v.Type().Bits())
	v.SetFloat(n)
	return err
}

// valueCodec is the codec of Values, which are integers or strings as arguments.
var valueCodec = typeCodec{
	word: "integer or string",
	parse: func(to fieldRef, arg []byte, arena *stringArena) error {
		*to.value = parseValue(arg, arena)
		return nil
	},
	format: func(v reflect.Value) []byte { return formatValue(valueIn(v)) },
	fromText: func(text []byte) ([]byte, error) {
		if len(text) > 0 && text[0] == 0 {
			return formatValue(values.Bytes(text)), nil
		}
		return text, nil
	},
	setJSON: func(to reflect.Value, value jsonwire.Value, _ *stringArena) error {
		return to.Addr().Interface().(*values.Value).UnmarshalJSON(value.Raw)
	},
}

// valueIn returns the Value that v is. Interface would allocate a copy.
func valueIn(v reflect.Value) values.Value {
	value, _ := reflect.TypeAssert[values.Value](v)
	return value
}

func parseValue(arg []byte, arena *stringArena) values.Value {
	if len(arg) > 0 && arg[0] == 0 {
		return values.Bytes(arena.string(arg[1:]))
	}
	if n, ok := canonicalInt(arg); ok {
		return values.Int(n)
	}
	return values.Bytes(arena.string(arg))
}

func formatValue(v values.Value) []byte {
	if v.Kind() != values.KindBytes {
		return []byte(v.String())
	}
	arg := []byte(v.Text())
	if _, ok := canonicalInt(arg); ok || len(arg) > 0 && arg[0] == 0 {
		return append([]byte{0}, arg...)
	}
	return arg
}

// canonicalInt returns the integer whose canonical decimal form is text, such as -7 but not 07.
func canonicalInt(text []byte) (int64, bool) {
	const digitsMax = len("-9223372036854775808")
	if len(text) == 0 || len(text) > digitsMax || text[0] != '-' && (text[0] < '0' || text[0] > '9') {
		return 0, false
	}
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil || text[0] == '0' && len(text) > 1 || text[0] == '-' && text[1] == '0' {
		return 0, false
	}
	return n, true
}

// People type durations and times in many ways, and JSON has only the one that its schema describes.

var durationCodec = typeCodec{
	word:   "duration",
	parse:  func(to fieldRef, arg []byte, _ *stringArena) error { return parseInt(to.Value, arg) },
	format: func(v reflect.Value) []byte { return strconv.AppendInt(nil, v.Int(), 10) },
	fromText: func(text []byte) ([]byte, error) {
		d, err := parseDuration(notation.Duration, string(text))
		return strconv.AppendInt(nil, int64(d), 10), err
	},
	setJSON: func(to reflect.Value, value jsonwire.Value, _ *stringArena) error {
		text, err := jsonString(value.Raw, `a duration such as "1m30s"`)
		if err != nil {
			return err
		}
		d, err := parseDuration(time.ParseDuration, text)
		to.SetInt(int64(d))
		return err
	},
}

func parseDuration(parse func(string) (time.Duration, error), text string) (time.Duration, error) {
	d, err := parse(text)
	if err != nil {
		return 0, fmt.Errorf("is %.40q, not a duration such as 1m30s", text)
	}
	return d, nil
}

// timeCodec returns the codec of time.Time, or of a type defined as it.
func timeCodec(t reflect.Type) typeCodec {
	stored := codec.ValueOf(t)
	c := typeCodec{
		word:   "time",
		parse:  func(to fieldRef, arg []byte, _ *stringArena) error { return stored.Read(arg, to.Value, 1) },
		format: func(v reflect.Value) []byte { return stored.Append(nil, gotype.Addressable(v)) },
		setJSON: func(to reflect.Value, value jsonwire.Value, _ *stringArena) error {
			text, err := jsonString(value.Raw, `a time such as "2006-01-02T15:04:05Z"`)
			if err != nil {
				return err
			}
			return setTime(to, notation.RFC3339, text)
		},
	}
	c.fromText = func(text []byte) ([]byte, error) {
		v := reflect.New(t).Elem()
		if err := setTime(v, notation.Time, string(text)); err != nil {
			return nil, err
		}
		return c.format(v), nil
	}
	return c
}

// setTime sets a time to what a parser reads, in UTC.
func setTime(to reflect.Value, parse func(string) (time.Time, error), text string) error {
	parsed, err := parse(text)
	if errors.Is(err, notation.ErrNoZone) {
		return fmt.Errorf("is %.40q, which %w", text, err)
	}
	if err != nil {
		return fmt.Errorf("is %.40q, not a time such as 2006-01-02T15:04:05Z", text)
	}
	to.Set(reflect.ValueOf(parsed.UTC()).Convert(to.Type()))
	return nil
}

// jsonString returns the text of a JSON string. wanted is what the error for other JSON expects.
func jsonString(raw json.RawMessage, wanted string) (string, error) {
	if len(raw) == 0 || raw[0] != '"' {
		return "", fmt.Errorf("is %s, not %s", jsonwire.Describe(raw), wanted)
	}
	return jsonwire.Text(raw)
}
