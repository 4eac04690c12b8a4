package jsonwire

import (
	"reflect"
	"strings"
	"sync"
	"unicode"
)

// Field is a field of a struct and its name in JSON.
type Field struct {
	reflect.StructField        // Index starts at the outermost struct
	JSON                string // its name in JSON
}

// fields caches the fields of each type. Concurrent writers store equal entries.
var fields sync.Map // reflect.Type to []Field

// Fields returns the fields of a struct type that are stored and shown, in their order.
// Those of an embedded struct are among them, as in encoding/json.
func Fields(t reflect.Type) []Field {
	if known, ok := fields.Load(t); ok {
		return known.([]Field)
	}
	var all []Field
	for i := range t.NumField() {
		f := t.Field(i)
		switch {
		case !Stored(f):
		case Embedded(f):
			for _, inner := range Fields(f.Type) {
				inner.Index = append([]int{i}, inner.Index...)
				all = append(all, inner)
			}
		default:
			all = append(all, Field{f, FieldName(f)})
		}
	}
	fields.Store(t, all)
	return all
}

// Stored reports whether a field of a struct is stored and shown: it is exported, or an
// embedded struct with such fields, and not tagged json:"-".
func Stored(f reflect.StructField) bool {
	return f.Tag.Get("json") != "-" && (f.IsExported() || Embedded(f))
}

// Embedded reports whether the fields of f are promoted to the struct around it.
func Embedded(f reflect.StructField) bool {
	return f.Anonymous && f.Type.Kind() == reflect.Struct && tagName(f) == "" && len(Fields(f.Type)) > 0
}

func tagName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}

// FieldName returns the name in the json tag of a field, or its Go name in snake case.
func FieldName(f reflect.StructField) string {
	if tag := tagName(f); tag != "" {
		return tag
	}
	var name strings.Builder
	for i, r := range f.Name {
		if unicode.IsUpper(r) && i > 0 && !unicode.IsUpper(rune(f.Name[i-1])) {
			name.WriteByte('_')
		}
		name.WriteRune(unicode.ToLower(r))
	}
	return name.String()
}
