package sqlscript

import (
	"math/big"
	"reflect"
	"strconv"
	"time"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
	"github.com/quorate/quorate/values"
)

// column is a column of a table. append appends its literal for a value, and panics with a *gotype.Error if a method of that fails.
type column struct {
	name, sqlType string
	append        func(dst []byte, v reflect.Value) []byte
}

// partColumns returns a column for each field of a key or a row, or the columns of its whole value under a name.
func partColumns(name string, t reflect.Type) (columns []column) {
	own := gotype.Of(t)
	switch {
	case own.Class == gotype.Pointer:
		return through(partColumns(name, t.Elem()), reflect.Value.Elem)
	case !rowjson.ShowsFields(t) || isNullable(t) || wrapsTime(t):
		return columnsOf(name, t)
	}
	for _, f := range own.Shown {
		columns = append(columns, through(columnsOf(f.JSON, f.Type), func(v reflect.Value) reflect.Value { return v.FieldByIndex(f.Index) })...)
	}
	return columns
}

// through returns the columns of a part of a value. part returns the zero Value for NULL.
func through(columns []column, part func(reflect.Value) reflect.Value) []column {
	for i, c := range columns {
		columns[i].append = func(dst []byte, v reflect.Value) []byte {
			if v = part(v); !v.IsValid() {
				return append(dst, "NULL"...)
			}
			return c.append(dst, v)
		}
	}
	return columns
}

// columnsOf returns the column of a value. A value that is both a text and a number has two.
func columnsOf(name string, t reflect.Type) []column {
	own := gotype.Of(t)
	isNumber := own.Class.IsInteger() || own.Class == gotype.Float
	switch {
	case own.Class == gotype.Pointer:
		return through(columnsOf(name, t.Elem()), reflect.Value.Elem)
	case isNullable(t):
		return through(columnsOf(name, t.Field(0).Type), validPart)
	case own.Class == gotype.Time, wrapsTime(t):
		return []column{{name, "timestamptz", func(dst []byte, v reflect.Value) []byte { return appendText(dst, timeText(timeOf(v))) }}}
	case t == gotype.Number, t == reflect.TypeFor[big.Int]():
		return []column{{name, "numeric", func(dst []byte, v reflect.Value) []byte { return append(dst, marshaled(v)...) }}}
	case own.Class == gotype.Value:
		return []column{{name, "text", appendValueText}, {name + "_number", "numeric", appendValueNumber}}
	case own.Methods != nil && isNumber && own.Methods.IsText():
		return []column{{name, "text", appendMarshaled}, plainColumn(name+"_number", t)}
	case own.Methods != nil && (isNumber || own.Class == gotype.Bool):
		return []column{plainColumn(name, t), {name + "_text", "text", appendMarshaled}}
	case own.Methods != nil && (own.Methods.IsText() || own.Class.IsScalar() || own.Adapter != nil) && t != gotype.RawMessage:
		return []column{{name, "text", appendMarshaled}}
	case own.Methods != nil:
		return []column{{name, "jsonb", appendDocument}}
	case own.Adapter != nil:
		return through(columnsOf(name, own.Adapter.Stored), own.Adapter.MustTo)
	}
	return []column{plainColumn(name, t)}
}

// plainColumn returns the column of a type by its structure.
func plainColumn(name string, t reflect.Type) column {
	switch gotype.ClassOf(t) {
	case gotype.Bool:
		return column{name, "boolean", func(dst []byte, v reflect.Value) []byte { return strconv.AppendBool(dst, v.Bool()) }}
	case gotype.Int:
		return column{name, "bigint", func(dst []byte, v reflect.Value) []byte { return strconv.AppendInt(dst, v.Int(), 10) }}
	case gotype.Uint:
		if gotype.Bits(t) < 64 {
			return column{name, "bigint", appendUint}
		}
		return column{name, either("", "numeric(20)"), appendUint} // with a type, SQLite would round the large ones
	case gotype.Duration:
		return column{name, "numeric", func(dst []byte, v reflect.Value) []byte { return appendSeconds(dst, time.Duration(v.Int())) }}
	case gotype.Float:
		return column{name, "double precision", func(dst []byte, v reflect.Value) []byte { return appendFloat(dst, v.Float(), v.Type().Bits()) }}
	case gotype.String:
		return column{name, "text", func(dst []byte, v reflect.Value) []byte { return appendText(dst, v.String()) }}
	case gotype.Bytes, gotype.ByteArray:
		if !args.IsNamedBytes(t) {
			return column{name, "bytea", func(dst []byte, v reflect.Value) []byte { return appendBytes(dst, gotype.Addressable(v).Bytes()) }}
		}
	}
	return column{name, "jsonb", appendDocument}
}

// isNullable reports whether a type is one of sql.Null, sql.NullString and their like.
func isNullable(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.PkgPath() == "database/sql" && t.NumField() == 2 && t.Field(1).Name == "Valid"
}

// validPart returns the value in a nullable type, or the zero Value.
func validPart(v reflect.Value) reflect.Value {
	if !v.Field(1).Bool() {
		return reflect.Value{}
	}
	return v.Field(0)
}

var timeType = reflect.TypeFor[time.Time]()

// wrapsTime reports whether a type is defined as a time, or only embeds one, whatever its methods.
func wrapsTime(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && (t.ConvertibleTo(timeType) || t.NumField() == 1 && t.Field(0).Anonymous && t.Field(0).Type == timeType)
}

func timeOf(v reflect.Value) time.Time {
	if !v.CanConvert(timeType) {
		v = v.Field(0)
	}
	return v.Convert(timeType).Interface().(time.Time)
}

// marshaled returns the JSON that the marshaler of a value writes, or that a Value has.
func marshaled(v reflect.Value) []byte {
	text, err := gotype.Hooks.AppendLossless(nil, v.Interface())
	if err != nil {
		panic(gotype.Errorf("a value of type %s: %w", v.Type(), err))
	}
	return text
}

// appendMarshaled appends the JSON of a value as text, in which a string has no quotes.
func appendMarshaled(dst []byte, v reflect.Value) []byte {
	raw := marshaled(v)
	if string(raw) == "null" {
		return append(dst, "NULL"...)
	}
	if text, err := jsonwire.Bytes(raw, "a string"); err == nil {
		return appendText(dst, text)
	}
	return appendText(dst, string(raw))
}

func appendValueText(dst []byte, v reflect.Value) []byte {
	if value := v.Interface().(values.Value); value.Kind() == values.KindBytes {
		return appendText(dst, value.Text())
	}
	return appendMarshaled(dst, v)
}

func appendValueNumber(dst []byte, v reflect.Value) []byte {
	if v.Interface().(values.Value).Kind() != values.KindBytes {
		if raw := marshaled(v); jsonwire.IsNumber(raw) {
			return append(dst, raw...)
		}
	}
	return append(dst, "NULL"...)
}

// recordColumns returns the columns of a key of package kv, which is its revision and its value. A collection has the JSON of its
// line, and a large one has NULL.
func recordColumns() []column {
	revision := func(dst []byte, v reflect.Value) []byte { return appendValueNumber(dst, v.Index(0)) }
	number := func(dst []byte, v reflect.Value) []byte { return appendValueNumber(dst, v.Index(1)) }
	text := func(dst []byte, v reflect.Value) []byte {
		if kind := v.Index(1).Interface().(values.Value).Kind(); kind != values.KindList && kind != values.KindMap {
			return appendValueText(dst, v.Index(1))
		}
		members, err := jsonwire.Object(v.Addr().Interface().(core.TextRow).FormatRow())
		if err != nil {
			return append(dst, "NULL"...)
		}
		delete(members, "revision")
		return appendText(dst, string(args.ObjectOf(members)))
	}
	return []column{{"revision", "bigint", revision}, {"value", "text", text}, {"value_number", "numeric", number}}
}
