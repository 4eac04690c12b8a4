package keyjson

import (
	"bytes"
	"encoding/json"
	"reflect"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
)

// This file chooses among the forms of JSON that a value has. Package rowjson does that for rows in the same way.

// Purpose says what a line is for.
type Purpose uint8

// The purposes of a line.
const (
	// ForExport loses nothing.
	ForExport Purpose = iota
	// ForDisplay omits what marshalers and tags hide.
	ForDisplay
	// ForInput loses nothing, whether the line is restored or its JSON is typed again.
	ForInput
	// ForExportOfParts is ForExport for the rows in which the library keeps a part of a key, such as a large collection. They have
	// no fields that a reader could use, so they get no JSON beside their stored bytes.
	ForExportOfParts
)

// FromJSON returns the only field of a struct from JSON, as for an argument of an operation, but missing fields are zero.
func FromJSON(arguments reflect.Type, name string, raw json.RawMessage, origin args.Origin) (reflect.Value, error) {
	return FromCompleteJSON(arguments, name, raw, origin, nil)
}

// FromCompleteJSON is FromJSON with the checks of gaps, unless that is nil.
func FromCompleteJSON(arguments reflect.Type, name string, raw json.RawMessage, origin args.Origin, gaps *args.Gaps) (reflect.Value, error) {
	c, err := args.CodecOf(arguments)
	if err != nil {
		return reflect.Value{}, err
	}
	value := reflect.New(arguments).Elem()
	return value.Field(0), c.ReadStored(value, map[string]json.RawMessage{name: raw}, origin, gaps)
}

// ChooseForm returns the first JSON of a value that parse reads as exactly what is stored. Failing that, it returns the first
// JSON that the value has, or nil. The display of a type that may hide something is never exact.
func ChooseForm(v reflect.Value, stored []byte, p Purpose, parse func(json.RawMessage, args.Origin) ([]byte, error)) (text []byte, exact bool) {
	mayHide := p == ForDisplay && !gotype.ShownAsStored(v.Type())
	readsBack := func(text []byte, origin args.Origin) bool {
		again, err := parse(text, origin)
		return err == nil && bytes.Equal(again, stored)
	}
	for _, write := range formsFor[p] {
		form, err := write(nil, v.Interface())
		if err != nil {
			continue
		}
		if !mayHide && readsBack(form, args.FromExport) && (p != ForInput || readsBack(form, args.FromCaller)) {
			return form, true
		}
		if text == nil {
			text = form
		}
	}
	return text, false
}

// formsFor has the forms of JSON that a purpose tries.
var formsFor = [...][]func(dst []byte, value any) ([]byte, error){
	ForExport:        {appendExported},
	ForExportOfParts: {appendExported},
	ForDisplay:       {appendShown},
	ForInput:         {appendShown, appendExported},
}

func appendExported(dst []byte, value any) ([]byte, error) {
	return gotype.Hooks.AppendExported(dst, value)
}

func appendShown(dst []byte, value any) ([]byte, error) {
	return gotype.Hooks.AppendLossless(dst, value)
}

// Append appends the first form of JSON that the purpose tries for a value.
func (p Purpose) Append(dst []byte, value any) ([]byte, error) { return formsFor[p][0](dst, value) }
