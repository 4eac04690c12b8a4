// Package jsonschema describes the JSON of arguments and results: exactly, as JSON Schemas of the edition 2020-12, and plainly, for
// the generators that read an OpenAPI document. Package args reads that JSON, and its tests check that the two agree.
package jsonschema

import (
	"encoding/json"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Schema is a JSON Schema, or an object in one, as alternating names and values. They keep their
// order. The empty one accepts any value.
type Schema []any

// JSON returns the schema as JSON.
func (s Schema) JSON() []byte { return appendSchema(nil, s) }

// Keyword returns the value of a name in the schema, or nil.
func (s Schema) Keyword(name string) any {
	for i := 0; i+1 < len(s); i += 2 {
		if key, _ := s[i].(string); key == name {
			return s[i+1]
		}
	}
	return nil
}

// appendSchema appends a schema, or a value in one, as JSON.
func appendSchema(dst []byte, v any) []byte {
	switch v := v.(type) {
	case Schema:
		dst = append(dst, '{')
		for i := 0; i+1 < len(v); i += 2 {
			if _, hidden := v[i].(hint); hidden {
				continue
			}
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = appendSchema(append(appendSchema(dst, v[i]), ':'), v[i+1])
		}
		return append(dst, '}')
	case []any:
		return appendSchemas(dst, v)
	case []string:
		return appendSchemas(dst, v)
	case json.RawMessage:
		return append(dst, v...)
	case bool:
		return strconv.AppendBool(dst, v)
	case int:
		return strconv.AppendInt(dst, int64(v), 10)
	case string:
		return jsonwire.AppendQuoted(dst, v)
	}
	return append(dst, "null"...) // no schema has other values
}

func appendSchemas[E any](dst []byte, list []E) []byte {
	dst = append(dst, '[')
	for i, element := range list {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendSchema(dst, element)
	}
	return append(dst, ']')
}

// anyOf accepts what one of several schemas accepts.
func anyOf(of ...any) Schema { return Schema{"anyOf", of} }

// orNull accepts null too.
func orNull(s Schema) Schema {
	switch {
	case len(s) == 0: // it accepts anything
		return s
	case s[0] == "anyOf":
		either := slices.Clone(s)
		either[1] = append(slices.Clone(s[1].([]any)), Schema{"type", "null"})
		return either
	case s[0] == "type":
		typed := slices.Clone(s)
		if one, ok := s[1].(string); ok { // else it accepts null already
			typed[1] = []string{one, "null"}
		}
		return typed
	}
	return anyOf(s, Schema{"type", "null"})
}

// base64Pattern matches padded base64 whose unused bits are zero.
const base64Pattern = "^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}[AEIMQUYcgkosw048]=|[A-Za-z0-9+/][AQgw]==)?$"

// stringSchema accepts a Go string: a string, or base64 if it is not UTF-8.
func stringSchema() Schema { return anyOf(Schema{"type", "string"}, base64Schema()) }

// bytesSchema is stringSchema for a byte slice, for which base64 is not rare.
func bytesSchema() Schema {
	return append(stringSchema(), plainForm, stringSchema(), sharedName, "Bytes")
}

func base64Schema() Schema {
	return Schema{
		"type", "object",
		"properties", Schema{"base64", Schema{"type", "string", "contentEncoding", "base64", "pattern", base64Pattern}},
		"required", []string{"base64"},
		"additionalProperties", false,
	}
}

// valueSchema accepts a Value as an argument.
func valueSchema() Schema {
	integer := numberSchema(reflect.TypeFor[int64]())
	plain := anyOf(integer.hint(plainForm), Schema{"type", "string"}, base64Schema())
	return append(anyOf(integer, Schema{"type", "string"}, base64Schema()), plainForm, plain, sharedName, "Value")
}

// durationPattern matches what time.ParseDuration accepts, except that it does not check the range.
const durationPattern = `^[+-]?(?:0|(?:(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:ns|us|µs|μs|ms|s|m|h))+)$`

func durationSchema() Schema { return Schema{"type", "string", "pattern", durationPattern} }

// numberSchema accepts the numbers that fit a type.
func numberSchema(t reflect.Type) Schema {
	switch bits := t.Bits(); gotype.ClassOf(t) {
	case gotype.Float:
		most := math.MaxFloat64
		if bits == 32 {
			most = math.MaxFloat32
		}
		text := strconv.FormatFloat(most, 'g', -1, bits)
		return append(bounded("number", "-"+text, text), plainForm, Schema{"type", "number", "format", "double"})
	case gotype.Uint:
		return integerSchema(bits+1, "0", strconv.FormatUint(math.MaxUint64>>(64-bits), 10))
	default:
		most := int64(math.MaxInt64) >> (64 - bits)
		return integerSchema(bits, strconv.FormatInt(-most-1, 10), strconv.FormatInt(most, 10))
	}
}

// integerSchema accepts a range that takes so many bits with a sign. The plain form of a large one has no bounds, which
// generators would round.
func integerSchema(bits int, least, most string) Schema {
	plain := append(bounded("integer", least, most), "format", "int32")
	switch {
	case bits > 64:
		// Some generators make 32 bits of a format that they do not know, such as uint64.
		plain = Schema{"type", "integer", "format", "int64", "minimum", 0, "x-go-type", "uint64"}
	case bits == 64:
		plain = Schema{"type", "integer", "format", "int64"}
	case bits > 32:
		plain[len(plain)-1] = "int64"
	}
	return append(bounded("integer", least, most), plainForm, plain)
}

func bounded(word, least, most string) Schema {
	return Schema{"type", word, "minimum", json.RawMessage(least), "maximum", json.RawMessage(most)}
}

// customSchema returns the schema of a type with its own UnmarshalJSON: that of its method
// JSONSchema, or one that accepts anything.
func customSchema(t reflect.Type) Schema {
	if own := args.OwnSchema(t); own != nil {
		return anyOf(own)
	}
	return Schema{}
}

// methodsSchema returns the schema of what the marshaler of a type writes.
func methodsSchema(t reflect.Type, m *gotype.Methods) Schema {
	switch custom := customSchema(t); {
	case len(custom) > 0:
		return custom
	case t == gotype.Number:
		return Schema{"type", "number"}
	case m.IsText():
		return Schema{"type", "string"}
	case gotype.WrapsTime(t) && gotype.Of(t).Export == nil: // it has no marshaler of its own
		return Schema{"type", "string", "format", "date-time"}
	}
	return Schema{}
}

// unmarshalerSchema returns the schema of what the unmarshaler of a type reads.
func unmarshalerSchema(t reflect.Type) Schema {
	switch own, custom := gotype.Of(t), customSchema(t); {
	case len(custom) > 0:
		return withPlainString(t, custom)
	case own.Unmarshaler.IsText():
		return Schema{"type", "string"}
	case own.Methods != nil && (!gotype.WrapsTime(t) || own.Unmarshaler.Promoted || own.Export != nil):
		return methodsSchema(t, own.Methods)
	}
	return Schema{}
}

// quotedSchema returns the schema of a type, which is no pointer, under the option string.
func quotedSchema(t reflect.Type) Schema {
	switch own := gotype.Of(t); {
	case own.Unmarshaler != nil:
	case own.Class == gotype.Int:
		return Schema{"type", "string", "pattern", "^-?(?:0|[1-9][0-9]*)$"}
	case own.Class == gotype.Uint:
		return Schema{"type", "string", "pattern", "^(?:0|[1-9][0-9]*)$"}
	case own.Class == gotype.Bool:
		return Schema{"type", "string", "pattern", "^(?:true|false)$"}
	}
	return Schema{"type", "string"}
}

// described returns the schema that accepts any value, with the tag doc of a field.
func described(doc string) Schema {
	if doc == "" {
		return Schema{}
	}
	return Schema{"description", doc}
}

// resultSchema returns the schema of a result of a Go type, as values.Of converts it, or as values.Show does.
func resultSchema(t reflect.Type, shown bool) Schema {
	own := gotype.Of(t)
	switch {
	case shown && own.Methods != nil && own.Methods.IsText() && own.Class.IsInteger() && own.Methods.Zero() == nil:
		return anyOf(methodsSchema(t, own.Methods), numberSchema(t)) // a constant without a name is shown as its number
	case shown && own.Methods != nil:
		return methodsSchema(t, own.Methods)
	}
	switch own.Class {
	case gotype.Adapted:
		return resultSchema(own.Adapter.Stored, shown)
	case gotype.Value:
		return Schema{}
	case gotype.Duration:
		return durationSchema()
	case gotype.Time:
		return Schema{"type", "string", "format", "date-time"}
	case gotype.Bool:
		return Schema{"type", "boolean"}
	case gotype.String:
		return stringSchema()
	case gotype.Float:
		// JSON has no numbers for these.
		return anyOf(Schema{"type", "number", plainForm, Schema{"type", "number", "format", "double"}}, Schema{"enum", []string{"NaN", "+Inf", "-Inf"}})
	case gotype.Pointer:
		if gotype.IsEmpty(t.Elem(), shown) {
			return orNull(Schema{"type", "object", "additionalProperties", false})
		}
		return orNull(resultSchema(t.Elem(), shown))
	case gotype.Slice, gotype.Bytes:
		if own.Class == gotype.Bytes && !(shown && args.IsNamedBytes(t)) {
			return bytesSchema()
		}
		return Schema{"type", "array", "items", resultSchema(t.Elem(), shown)}
	case gotype.Array, gotype.ByteArray:
		return Schema{"type", "array", "items", resultSchema(t.Elem(), shown), "minItems", t.Len(), "maxItems", t.Len()}
	case gotype.Map:
		return Schema{"type", "object", "additionalProperties", resultSchema(t.Elem(), shown)}
	case gotype.Struct:
		return structSchema(t, shown)
	}
	return numberSchema(t)
}

// structSchema returns the schema of a struct as a result, which has each field that no option omits.
func structSchema(t reflect.Type, shown bool) Schema {
	if t.NumField() == 0 {
		return Schema{"type", "null"}
	}
	properties, required := Schema{}, []string{}
	for _, f := range jsonwire.Fields(t) {
		if shown && gotype.HidingPath(t, f) != nil {
			return Schema{"type", "object"} // a marshaler chooses the fields
		}
		value := resultSchema(f.Type, shown)
		switch quoted := shown && gotype.WritesQuoted(f); {
		case quoted && f.Type.Kind() == reflect.Pointer:
			value = orNull(quotedSchema(f.Type.Elem()))
		case quoted:
			value = quotedSchema(f.Type)
		}
		s := append(described(strings.TrimSpace(f.Tag.Get("doc"))), value...)
		properties = append(properties, f.JSON, withUnit(s, f.Tag.Get("unit")))
		if !shown || gotype.Omitter(f) == nil {
			required = append(required, f.JSON)
		}
	}
	return Schema{"type", "object", "properties", properties, "required", required, "additionalProperties", false, typeName, componentName(t)}
}
