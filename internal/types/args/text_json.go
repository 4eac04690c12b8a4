package args

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/quorate/quorate/internal/text/notation"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/values"
)

// AppendTextJSON appends what a person typed for a value of a type as JSON. A Value that reads as an integer is one. quoted
// is the option string of the field. It does not check the text.
func AppendTextJSON(dst []byte, t reflect.Type, quoted bool, text string) []byte {
	if quoted {
		return appendQuoted(dst, string(AppendTextJSON(nil, t, false, text)))
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch own := gotype.Of(t); {
	case own.Unmarshaler != nil:
		if own.Unmarshaler.PrefersString() || !json.Valid([]byte(text)) {
			return appendQuoted(dst, text)
		}
	case own.Adapter != nil:
		return AppendTextJSON(dst, own.Adapter.Stored, false, text)
	case own.Class == gotype.Value:
		if _, isInteger := canonicalInt([]byte(text)); !isInteger {
			return appendQuoted(dst, text)
		}
	case own.Class == gotype.Duration, own.Class == gotype.Time, own.Class == gotype.String, own.Class == gotype.Bytes && !IsReadAsList(t):
		return appendQuoted(dst, text)
	case own.Class == gotype.Bool:
		if b, err := notation.Bool(text); err == nil {
			return strconv.AppendBool(dst, b)
		}
	case own.Class.IsScalar() && !json.Valid([]byte(text)): // a number such as 01
		if arg, err := plainCodec(t).fromText([]byte(text)); err == nil {
			return append(dst, arg...)
		}
	}
	return append(dst, text...)
}

func appendQuoted(dst []byte, text string) []byte {
	dst, _ = values.Bytes(text).AppendJSON(dst) // every string has a form in JSON
	return dst
}

// jsonOfWords returns valid JSON for the field from the words that begin at its position, or nil if it is left out.
func (f *field) jsonOfWords(text [][]byte) json.RawMessage {
	if f.element == nil {
		if len(text) == 0 || text[0] == nil {
			return nil
		}
		return jsonOfWord(f.typ, f.quoted, text[0])
	}
	text = withoutNil(text)
	switch u := gotype.Of(f.typ).Unmarshaler; {
	case len(text) == 0:
		return nil
	case len(text) == 1 && u != nil && u.PrefersString():
		return jsonOfWord(f.typ, false, text[0])
	}
	return listOfWords(f.typ.Elem(), text)
}

func withoutNil(text [][]byte) [][]byte {
	return slices.DeleteFunc(slices.Clone(text), func(word []byte) bool { return word == nil })
}

// listOfWords returns a JSON list with one element for each word.
func listOfWords(element reflect.Type, text [][]byte) json.RawMessage {
	list := make([]json.RawMessage, len(text))
	for i, word := range text {
		list[i] = jsonOfWord(element, false, word)
	}
	return listOf(list)
}

// jsonOfWord is AppendTextJSON for an unmarshaler, which must get exactly one valid value. Any other text becomes a string.
func jsonOfWord(t reflect.Type, quoted bool, word []byte) json.RawMessage {
	raw := AppendTextJSON(nil, t, quoted, string(word))
	if !json.Valid(raw) {
		return appendQuoted(nil, string(word))
	}
	return bytes.Trim(raw, jsonwire.Space)
}

// listOf returns the JSON list with the given elements.
func listOf(elements []json.RawMessage) json.RawMessage {
	list := []byte{'['}
	for i, element := range elements {
		if i > 0 {
			list = append(list, ',')
		}
		list = append(list, element...)
	}
	return append(list, ']')
}

// ObjectOf returns the JSON object with the given members.
func ObjectOf(members map[string]json.RawMessage) json.RawMessage {
	object := []byte{'{'}
	for i, name := range slices.Sorted(maps.Keys(members)) {
		if i > 0 {
			object = append(object, ',')
		}
		object = append(append(appendQuoted(object, name), ':'), members[name]...)
	}
	return append(object, '}')
}
