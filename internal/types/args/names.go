package args

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Results, schemas and messages name a field in snake case. Most unmarshalers call encoding/json, which expects the Go name and
// skips unknown members, so they would lose first_name in silence. A tag gives the field one name for both.

// lacksTag reports whether encoding/json would not match the name that a field has here.
func lacksTag(f reflect.StructField) bool {
	own := jsonwire.Field{StructField: f}
	return f.Tag.Get("json") != "-" && !jsonwire.Embedded(f) && !strings.EqualFold(jsonwire.FieldName(f), own.StandardName())
}

// CheckNames refuses a field in the struct of an operation that lacks its tag, if an unmarshaler gets the field under the name that
// this package gives it. A type with a marshaler chooses its own names, unless its fields are the words of the call.
func CheckNames(t reflect.Type) error {
	c, err := CodecOf(t)
	if err != nil {
		return err
	}
	if len(c.groups) == 1 && c.groups[0].name == "" {
		return checkFieldNames(t, t, true)
	}
	return checkFieldNames(t, nil, true)
}

// checkFieldNames is CheckNames for the fields of a struct. reader is the enclosing type with an unmarshaler, or nil.
func checkFieldNames(t, reader reflect.Type, areWords bool) error {
	for f := range t.Fields() {
		if !jsonwire.Stored(f) || f.Tag.Get("json") == "-" {
			continue
		}
		if reader != nil && lacksTag(f) {
			return fmt.Errorf("field %s of %s is %q here, which encoding/json in the unmarshaler of %s would skip: "+
				"tag it with the name that the method reads, such as `json:%[3]q`", f.Name, t, jsonwire.FieldName(f), reader)
		}
		if err := checkNamesIn(f.Type, reader, areWords && jsonwire.Embedded(f)); err != nil {
			return err
		}
	}
	return nil
}

func checkNamesIn(t, reader reflect.Type, areWords bool) error {
	own := gotype.Of(t)
	if u := own.Unmarshaler; u != nil {
		if u.IsText() || own.Adapter != nil || own.Methods != nil && (!areWords || isNeverObject(t)) {
			return nil
		}
		reader = t
	}
	switch own.Class {
	case gotype.Struct:
		return checkFieldNames(t, reader, areWords)
	case gotype.Pointer, gotype.Slice, gotype.Array, gotype.Map:
		return checkNamesIn(t.Elem(), reader, false)
	case gotype.Adapted:
		if reader == nil {
			return checkNamesIn(own.Adapter.Stored, nil, false)
		}
	}
	return nil
}

// checkRead returns an error if the unmarshaler that has read v from some JSON has left a field zero that lacks its tag, although
// the JSON has a value under the field's name. It covers what CheckNames exempts: a type with a marshaler, and the rows of tables,
// where a tag could change how exports are read.
func checkRead(v reflect.Value, raw []byte) error {
	t := v.Type()
	if !jsonPlanOf(t).lacksTags {
		return nil
	}
	plain := reflect.New(t).Elem()
	_ = (&jsonDecoder{stored: true, origin: FromPlainExport}).decodePlain(jsonPlanOf(t), plain, jsonwire.Value{Raw: raw}) // as far as it fits
	var shown []byte
	if m := gotype.Of(t).Methods; m != nil {
		shown, _ = m.JSON(v) // nil if it fails
	}
	name := gotype.LostField(plain, v, func(f reflect.StructField) bool {
		// A caller may send back a member that is only for output.
		return lacksTag(f) && !bytes.Contains(shown, append(appendQuoted(nil, jsonwire.FieldName(f)), ':'))
	})
	if name != "" {
		return fmt.Errorf("has a value for the field %s, which is ignored by the unmarshaler of %s: use the name that the method reads", name, t)
	}
	return nil
}
