package gotype

import (
	"fmt"
	"reflect"
	"sync"
)

// An adapter decides what is stored of its type, whatever the tags of the fields say. The type may belong to another package, so
// CheckTags cannot demand a tag there. This file refuses what an adapter would in fact lose or reveal.

// declaredParts returns the types of the exported fields of a struct, or the type of the elements of another type.
func declaredParts(t reflect.Type) (parts []reflect.Type) {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return []reflect.Type{t.Elem()}
	case reflect.Struct:
		for f := range t.Fields() {
			if (f.IsExported() || f.Anonymous) && f.Tag.Get("quorate") != "-" {
				parts = append(parts, f.Type)
			}
		}
	}
	return parts
}

// findField returns the name of a wanted field in a type, at any depth and without regard to adapters, or "".
func findField(t reflect.Type, wanted func(reflect.StructField) bool) (name string) {
	reaches(t, declaredParts, make(map[reflect.Type]bool), func(t reflect.Type) bool {
		for i := 0; t.Kind() == reflect.Struct && i < t.NumField() && name == ""; i++ {
			if wanted(t.Field(i)) {
				name = t.Field(i).Name
			}
		}
		return name != ""
	})
	return name
}

func isHidden(f reflect.StructField) bool { return isDashed(f) && f.Tag.Get("quorate") == "store" }

// isDashed reports whether a field is omitted from JSON, and no tag allows its loss.
func isDashed(f reflect.StructField) bool {
	return f.IsExported() && f.Tag.Get("json") == "-" && f.Tag.Get("quorate") != "-"
}

// Keeping returns the adapter of a type, which also fails for a value whose field with the tag json:"-" it would lose. A registered
// adapter is written for storage, so it must keep only the hidden fields.
func Keeping(t reflect.Type) *Adapter {
	a, mustKeep := Of(t).Adapter, isDashed
	if a.registered {
		mustKeep = isHidden
	}
	if findField(t, mustKeep) == "" {
		return a
	}
	checked := *a
	checked.to = func(v, stored reflect.Value) error {
		decoded := reflect.New(t).Elem()
		if err := a.to(v, stored); err != nil {
			return err
		}
		if err := a.from(stored, decoded); err != nil {
			return err
		}
		if name := LostField(v, decoded, mustKeep); name != "" {
			return fmt.Errorf("its methods or its adapter lose the field %s: make them keep it, or tag it `quorate:\"-\"`", name)
		}
		return nil
	}
	return &checked
}

// LostField returns the name of a wanted field that v has, and that is empty in another value of its type, or "".
func LostField(v, other reflect.Value, wanted func(reflect.StructField) bool) string {
	return findValue(v, other, findDepthMax, func(f reflect.StructField, a, b reflect.Value) bool {
		return wanted(f) && !isEmptyValue(a) && isEmptyValue(b)
	})
}

func isEmptyValue(v reflect.Value) bool {
	return v.IsZero() || (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0
}

// DeclaresField reports whether a type has a wanted field, at any depth and without regard to adapters.
func DeclaresField(t reflect.Type, wanted func(reflect.StructField) bool) bool {
	return findField(t, wanted) != ""
}

// DeclaresHidden is HasHidden, and also true for a hidden field inside a type with an adapter.
func DeclaresHidden(t reflect.Type) bool { return DeclaresField(t, isHidden) }

// SetHidden returns the name of a hidden field in v that is not zero, at any depth, or "".
func SetHidden(v reflect.Value) string {
	return findValue(v, v, findDepthMax, func(f reflect.StructField, a, _ reflect.Value) bool { return isHidden(f) && !isZeroAsStored(a) })
}

// findDepthMax ends the search in a value that contains itself. No result can be nested deeper.
const findDepthMax = 32

// findValue returns the name of the first field whose values in v and in decoded, which have the same type, are wanted, or "".
func findValue(v, decoded reflect.Value, depth int, wanted func(f reflect.StructField, a, b reflect.Value) bool) (name string) {
	descend := func(a, b reflect.Value) {
		if name == "" && depth > 0 && a.IsValid() && b.IsValid() {
			name = findValue(a, b, depth-1, wanted)
		}
	}
	switch v.Kind() {
	case reflect.Pointer:
		descend(v.Elem(), decoded.Elem())
	case reflect.Slice, reflect.Array:
		for i := 0; i < min(v.Len(), decoded.Len()) && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			descend(v.Index(i), decoded.Index(i))
		}
	case reflect.Map:
		for key, element := range v.Seq2() {
			descend(element, decoded.MapIndex(key))
		}
	case reflect.Struct:
		for f := range v.Type().Fields() {
			a, b := v.FieldByIndex(f.Index), decoded.FieldByIndex(f.Index)
			if wanted(f, a, b) {
				return f.Name
			}
			if (f.IsExported() || f.Anonymous && f.Type.Kind() == reflect.Struct) && f.Tag.Get("quorate") != "-" {
				descend(a, b)
			}
		}
	}
	return name
}

// sealing caches the results of CheckAdapters.
var sealing sync.Map // reflect.Type to error, which may be nil

// CheckAdapters returns an error if an adapter in a type would pass a hidden field to callers, inside what it stores.
func CheckAdapters(t reflect.Type) (err error) {
	if known, ok := sealing.Load(t); ok {
		err, _ = known.(error)
		return err
	}
	reaches(t, shownParts, make(map[reflect.Type]bool), func(part reflect.Type) bool {
		if a := Of(part).Adapter; a != nil && !HasHidden(a.Stored) {
			if name := findField(part, isHidden); name != "" {
				err = fmt.Errorf("a %s is sent as its methods or its adapter store it, so its field %s cannot be hidden: "+
					"move that field out of the type, or give callers a type without it", part, name)
			}
		}
		return err != nil
	})
	sealing.Store(t, err)
	return err
}
