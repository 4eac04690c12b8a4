// Package shape describes the types of a service as far as their encoding depends on them, and decides
// whether one release reads the bytes of another as they were meant.
//
// Rows, keys and arguments are encoded by position, so a changed type would misread them without any
// error. This package compares descriptions only. Package schema keeps them in the state.
package shape

import (
	"reflect"
	"slices"
	"strconv"
	"sync"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Kind names an encoding. Its text is stored, and never changes.
type Kind string

// The kinds of types.
const (
	Bool    Kind = "bool"
	Int     Kind = "int"
	Uint    Kind = "uint"
	Float   Kind = "float"
	Text    Kind = "string" // also a []byte
	Bytes   Kind = "bytes"  // an array of bytes
	Time    Kind = "time"
	Value   Kind = "value"
	Pointer Kind = "pointer"
	Slice   Kind = "slice"
	Array   Kind = "array"
	Map     Kind = "map"
	Struct  Kind = "struct"
	Adapted Kind = "adapted" // Elem is what is stored
)

// Type is the shape of a Go type. It is immutable.
type Type struct {
	Kind Kind `json:"kind"`
	// Bits is the width of a number. In a record it is the widest that any release has used, and
	// Narrowest the narrowest, if that differs.
	Bits      int    `json:"bits,omitempty"`
	Narrowest int    `json:"narrowest,omitempty"`
	Len       int    `json:"len,omitempty"` // of an array
	Key       *Type  `json:"key,omitempty"` // of a map
	Elem      *Type  `json:"elem,omitempty"`
	Form      string `json:"form,omitempty"` // of an adapted type: see gotype.Adapter
	// Means occurs only in the record of a table or index, for an integer, a string, a struct or an adapted type. It is the name
	// of the type if that is one of fixedMeanings, and otherwise plainMeaning.
	Means string `json:"means,omitempty"`
	// CheckedDate occurs only in a record. It marks a date whose values have been checked since it came into its table.
	CheckedDate bool `json:"checked_date,omitempty"`
	// Constants occurs only in the record or the schema file of a table or index. See constants.go.
	Constants map[string]int64 `json:"constants,omitempty"`
	TypeSource
	Fields []Field `json:"fields,omitempty"`
	// Removed occurs only in a result. It has the sorted names in JSON that quorate.RemovedField declares for a struct.
	Removed []string `json:"removed,omitempty"`

	source reflect.Type // for WithSource; nil in a decoded shape
	// unchecked is set by Merge for a date whose record lacks CheckedDate.
	unchecked bool
}

// Field is a stored field of a struct.
type Field struct {
	Name string `json:"name"`
	JSON string `json:"json,omitempty"`
	Type *Type  `json:"type"`
	// Former and Absent occur only in a record. Former has the earlier names of the field. Absent is true if
	// the release that led last ends before the field, which rows may still hold.
	Former []string `json:"former,omitempty"`
	Absent bool     `json:"absent,omitempty"`
	FieldSource

	source FieldSource // for WithSource
}

// String returns the type as a Go programmer would name it.
func (t *Type) String() string {
	name := t.encoding()
	if t.Go == "[]byte" {
		name = t.Go
	} else if t.Go != "" {
		name = t.Go + " (" + name + ")"
	}
	if t.Marshals != "" {
		name += " marshaled as " + t.Marshals
	}
	return name
}

func (t *Type) encoding() string {
	switch t.Kind {
	case Int, Uint, Float:
		return string(t.Kind) + strconv.Itoa(t.Bits)
	case Bytes:
		return "[" + strconv.Itoa(t.Len) + "]byte"
	case Time:
		return "time.Time"
	case Value:
		return "quorate.Value"
	case Pointer:
		return "*" + t.Elem.String()
	case Slice:
		return "[]" + t.Elem.String()
	case Array:
		return "[" + strconv.Itoa(t.Len) + "]" + t.Elem.String()
	case Adapted:
		return t.Elem.String() + " (" + t.Form + ")"
	case Map:
		return "map[" + t.Key.String() + "]" + t.Elem.String()
	}
	return string(t.Kind)
}

// shapes caches the results of Of, and keyShapes those of OfKey. The same pointer spares a comparison: see Calls.WatchConflict.
var shapes, keyShapes sync.Map // reflect.Type to *Type

// Of returns the shape of a type that values.CheckType accepts.
func Of(t reflect.Type) *Type {
	if known, ok := shapes.Load(t); ok {
		return known.(*Type)
	}
	s := describe(t)
	shapes.Store(t, s)
	return s
}

// OfKey is Of for the key of a table or index, in which some types have another adapter.
func OfKey(t reflect.Type) *Type {
	known, ok := keyShapes.Load(t)
	if !ok {
		known, _ = keyShapes.LoadOrStore(t, describeKey(t))
	}
	return known.(*Type)
}

func describeKey(t reflect.Type) *Type {
	if adapter := gotype.KeyAdapter(t); adapter != nil {
		return &Type{Kind: Adapted, Form: adapter.Form(), Elem: OfKey(adapter.Stored), source: t}
	}
	s := *Of(t)
	s.Fields = slices.Clone(s.Fields)
	for i := range s.Fields {
		s.Fields[i].Type = OfKey(t.Field(i).Type) // all fields of a key are stored
	}
	return &s
}

// kinds has the encoding of each class.
var kinds = map[gotype.Class]Kind{
	gotype.Bool: Bool, gotype.Int: Int, gotype.Duration: Int, gotype.Uint: Uint, gotype.Float: Float, gotype.String: Text,
	gotype.Bytes: Text, gotype.Time: Time, gotype.Value: Value, gotype.ByteArray: Bytes, gotype.Array: Array,
	gotype.Slice: Slice, gotype.Map: Map, gotype.Pointer: Pointer, gotype.Struct: Struct, gotype.Adapted: Adapted,
}

func describe(t reflect.Type) *Type {
	own := gotype.Of(t)
	s := &Type{Kind: kinds[own.Class], source: t}
	switch s.Kind {
	case Adapted:
		s.Form, s.Elem = own.Adapter.Form(), Of(own.Adapter.Stored)
	case Int, Uint, Float:
		s.Bits = gotype.Bits(t)
	case Bytes:
		s.Len = t.Len()
	case Array:
		s.Len, s.Elem = t.Len(), Of(t.Elem())
	case Slice, Pointer:
		s.Elem = Of(t.Elem())
	case Map:
		s.Key, s.Elem = Of(t.Key()), Of(t.Elem())
	case Struct:
		for f := range t.Fields() {
			if jsonwire.Stored(f) {
				s.Fields = append(s.Fields, newField(f, f.Name, Of(f.Type)))
			}
		}
	}
	return s
}

// Arguments returns the shape of the arguments of an operation. The fields of an embedded struct are
// arguments of their own, and a pointer only makes an argument optional.
func Arguments(t reflect.Type) *Type {
	s, fields := &Type{Kind: Struct}, jsonwire.StoredFields(t)
	uses := make(map[string]int)
	for _, f := range fields {
		uses[f.Name]++
	}
	for _, f := range fields {
		name := f.Name
		if uses[name] > 1 { // in several embedded structs, so only JSON tells them apart
			name = f.JSON
		}
		s.Fields = append(s.Fields, newField(f.StructField, name, Of(f.Type).target()))
	}
	return s
}
