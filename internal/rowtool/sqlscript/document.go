package sqlscript

import (
	"bytes"
	"encoding/json"
	"math"
	"reflect"
	"strconv"
	"time"

	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// appendDocument appends the literal with the JSON of a nested value. The values in it are as in columns, whatever the options of
// their tags: it has every field that is not hidden, numbers without quotes, and durations in seconds.
func appendDocument(dst []byte, v reflect.Value) []byte {
	return appendText(dst, string(appendJSON(nil, v))) // JSON has no line end, so the literal has no type yet
}

func appendJSON(dst []byte, v reflect.Value) []byte {
	if !v.IsValid() {
		return append(dst, "null"...)
	}
	t := v.Type()
	own := gotype.Of(t)
	isNumber := own.Class.IsInteger() || own.Class == gotype.Float || own.Class == gotype.Bool
	switch {
	case own.Class == gotype.Pointer:
		return appendJSON(dst, v.Elem())
	case isNullable(t):
		return appendJSON(dst, validPart(v))
	case own.Class == gotype.Time, wrapsTime(t):
		return appendString(dst, timeText(timeOf(v)))
	case own.Class == gotype.Value, own.Methods != nil && (!isNumber || own.Methods.IsText()), own.Class == gotype.Struct && !rowjson.ShowsFields(t):
		return appendForeign(dst, marshaled(v))
	}
	switch own.Class {
	case gotype.Adapted:
		return appendJSON(dst, own.Adapter.MustTo(gotype.Addressable(v)))
	case gotype.Bool:
		return strconv.AppendBool(dst, v.Bool())
	case gotype.Int:
		return strconv.AppendInt(dst, v.Int(), 10)
	case gotype.Uint:
		return strconv.AppendUint(dst, v.Uint(), 10)
	case gotype.Duration:
		return appendSeconds(dst, time.Duration(v.Int()))
	case gotype.Float:
		if f := v.Float(); math.IsNaN(f) || math.IsInf(f, 0) {
			return appendString(dst, strconv.FormatFloat(f, 'g', -1, 64))
		}
		return appendFloat(dst, v.Float(), t.Bits())
	case gotype.String:
		return appendString(dst, v.String())
	case gotype.Bytes:
		return appendForeign(dst, marshaled(v))
	case gotype.Map:
		members := make(map[string]json.RawMessage, v.Len())
		for key, element := range v.Seq2() {
			members[nameOf(key)] = appendJSON(nil, element)
		}
		return append(dst, args.ObjectOf(members)...)
	case gotype.Struct:
		dst = append(dst, '{')
		for _, f := range own.Shown {
			dst = append(appendJSON(append(appendString(dst, f.JSON), ':'), v.FieldByIndex(f.Index)), ',')
		}
		return append(bytes.TrimSuffix(dst, []byte(",")), '}')
	}
	dst = append(dst, '[')
	for i := range v.Len() {
		dst = append(appendJSON(dst, v.Index(i)), ',')
	}
	return append(bytes.TrimSuffix(dst, []byte(",")), ']')
}

func appendString(dst []byte, text string) []byte { return jsonwire.AppendQuoted(dst, storable(text)) }

// nameOf returns the name of the member for a key of a map.
func nameOf(key reflect.Value) string {
	raw := appendJSON(nil, key)
	if name, err := jsonwire.Bytes(raw, "a string"); err == nil {
		return name
	}
	return string(raw)
}

// appendForeign appends valid JSON without the escapes that PostgreSQL refuses: \u0000, and half of a surrogate pair.
func appendForeign(dst, raw []byte) []byte {
	for len(raw) > 0 {
		start := bytes.IndexByte(raw, '"')
		if start < 0 {
			start = len(raw)
		}
		dst, raw = append(dst, bytes.Join(bytes.Fields(raw[:start]), nil)...), raw[start:]
		if len(raw) == 0 {
			break
		}
		end := 1
		for ; raw[end] != '"'; end++ {
			if raw[end] == '\\' {
				end++
			}
		}
		var text string
		_ = json.Unmarshal(raw[:end+1], &text) // it replaces what is not Unicode
		dst, raw = appendString(dst, text), raw[end+1:]
	}
	return dst
}
