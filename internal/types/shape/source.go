package shape

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// TypeSource is what the source code says about a type beyond its encoding. Only schema files have it: records and
// the shapes of calls are released formats.
type TypeSource struct {
	// Go is the name of a defined type or of a byte slice. A struct has none, because its fields describe it.
	Go string `json:"go,omitempty"`
	// Marshals is the kind of JSON of the type's marshaling methods, or "" if the APIs use its plain form.
	Marshals string `json:"marshals,omitempty"`
}

// The values of TypeSource.Marshals.
const (
	marshalsString = "string"
	marshalsNumber = "number"
	marshalsOther  = "json"
)

// FieldSource is like TypeSource, for a field. The record of a table or index has Hidden and Embedded too.
//
// Stored(v0.6.0): a record of that release has neither.
type FieldSource struct {
	// Neither a Hidden nor an Embedded field is a member in JSON, but the fields of an embedded struct are.
	Hidden   bool `json:"hidden,omitempty"`
	Embedded bool `json:"embedded,omitempty"`
	// Pointer is true for an argument whose pointer the shape omits.
	Pointer bool `json:"pointer,omitempty"`
}

// newField returns the shape of a field whose type has the shape t.
func newField(f reflect.StructField, name string, t *Type) Field {
	return Field{Name: name, JSON: jsonwire.FieldName(f), Type: t, source: FieldSource{
		Hidden: f.Tag.Get("json") == "-", Embedded: jsonwire.Embedded(f), Pointer: f.Type.Kind() == reflect.Pointer && t.Kind != Pointer,
	}}
}

// WithSource returns a copy of the schema that this program declares, with each TypeSource and FieldSource set.
func (s *Schema) WithSource() *Schema {
	c := *s
	c.Tables, c.Indexes, c.Operations = maps.Clone(s.Tables), maps.Clone(s.Indexes), maps.Clone(s.Operations)
	for name, t := range c.Tables {
		c.Tables[name] = t.withSource()
	}
	for name, x := range c.Indexes {
		x.Key = x.Key.withSource(false)
		c.Indexes[name] = x
	}
	for name, op := range c.Operations {
		op.Arguments, op.Result = op.Arguments.withSource(true), op.Result.withSource(false)
		c.Operations[name] = op
	}
	return &c
}

func (t Table) withSource() Table {
	t.Key, t.Row, t.Older = t.Key.withSource(false), t.Row.withSource(false), slices.Clone(t.Older)
	for i, row := range t.Older {
		t.Older[i] = row.withSource(false)
	}
	return t
}

// withSource is WithSource for a type, which may be nil. input is true for a type that the APIs only parse.
func (t *Type) withSource(input bool) *Type {
	if t == nil {
		return nil
	}
	c := *t
	if t.source != nil {
		c.TypeSource = TypeSource{Go: goName(t.source), Marshals: marshals(t.source, input)}
	}
	c.Key, c.Elem, c.Fields = t.Key.withSource(input), t.Elem.withSource(input), slices.Clone(t.Fields)
	for i, f := range c.Fields {
		c.Fields[i].FieldSource = f.source
		c.Fields[i].Type = f.Type.withSource(input)
	}
	return &c
}

func goName(t reflect.Type) string {
	switch class := gotype.ClassOf(t); {
	case class == gotype.Struct, class == gotype.Value, t == reflect.TypeFor[time.Time]():
	case t == gotype.RawMessage: // an alias of jsontext.Value, but schema files have this name
		return "json.RawMessage"
	case t.PkgPath() != "":
		return t.String()
	case class == gotype.Bytes:
		return strings.Replace(t.String(), "[]uint8", "[]byte", 1)
	}
	return ""
}

func marshals(t reflect.Type, input bool) string {
	own := gotype.Of(t)
	switch {
	case input && own.Unmarshaler != nil && own.Unmarshaler.IsText():
		return marshalsString
	case own.Methods == nil || input && !own.Readable():
		return "" // nothing tells which JSON an UnmarshalJSON alone reads
	case own.Methods.PrefersString():
		return marshalsString
	case jsonwire.IsNumber(own.Methods.Zero()):
		return marshalsNumber
	}
	return marshalsOther
}
