package gotype

import (
	"reflect"
	"sync"

	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Constants are looked for among these numbers. An enum begins near zero, and an inserted constant moves all later ones, so a
// longer enum is protected up to this size. A longer name is no name of a constant, and would only enlarge the record.
const (
	constantMin, constantMax = -8, 127
	constantBytesMax         = 128
)

// constants caches the results of Constants.
var constants sync.Map // reflect.Type to map[string]int64

// Constants returns the names that the marshaler of an integer type gives to small numbers, or nil. For a slice or array of
// bytes, it returns the names of the elements. It leaves out a name that several numbers have, such as "unknown". The map must not be
// modified.
//
// This is the one place where a method of the user gets numbers that no caller has sent and no row has. It must not be called while
// packages are initialized, when a marshaler may still lack its table of names.
func Constants(t reflect.Type) map[string]int64 {
	if class := ClassOf(t); class == Bytes || class == ByteArray {
		t = t.Elem()
	}
	own := Of(t)
	if !own.Class.IsInteger() || own.Methods == nil {
		return nil
	}
	if known, ok := constants.Load(t); ok {
		return known.(map[string]int64)
	}
	numbers := make(map[string][]int64)
	for n := int64(constantMin); n <= constantMax; n++ {
		v := reflect.ValueOf(n).Convert(t)
		// A text that differs from call to call, as an encrypted id does, is no name.
		if name := own.Methods.constant(v); (n >= 0 || v.CanInt()) && name != "" && name == own.Methods.constant(v) {
			numbers[name] = append(numbers[name], n)
		}
	}
	var names map[string]int64
	for name, all := range numbers {
		if len(all) > 1 {
			continue
		}
		if names == nil {
			names = make(map[string]int64)
		}
		names[name] = all[0]
	}
	constants.Store(t, names)
	return names
}

// constant returns the name of a number: its text, or else its JSON if that is a string. It returns "" if the number has none.
func (m *Methods) constant(v reflect.Value) string {
	named := *m
	if m.text.marshal != nil {
		named.json = coding{}
	}
	text, _ := named.JSON(v)       // nil if it fails
	name, _ := jsonwire.Text(text) // "" unless it is a string
	if len(name) > constantBytesMax {
		return ""
	}
	return name
}
