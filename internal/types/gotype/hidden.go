package gotype

import (
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/quorate/quorate/internal/types/jsonwire"
)

// A hidden field is tagged json:"-" quorate:"store". All code in the process of a node has it, and no client does.

// CheckTags returns an error if an exported field in a type is tagged json:"-", and no tag says whether to store it. Check has
// accepted the type. This is no part of Check, which also decides whether a type is stored by its structure or by its methods.
func CheckTags(t reflect.Type) error {
	if Of(t).Class != Struct {
		for _, part := range storedParts(t) {
			if err := CheckTags(part); err != nil {
				return err
			}
		}
		return nil
	}
	for f := range t.Fields() {
		promotes := f.Anonymous && f.Type.Kind() == reflect.Struct && len(jsonwire.StoredFields(f.Type)) > 0
		switch {
		case jsonwire.Stored(f):
			if err := CheckTags(f.Type); err != nil {
				return fmt.Errorf("field %s: %w", f.Name, err)
			}
		case f.Tag.Get("quorate") == "-":
		case f.IsExported() || promotes:
			return fmt.Errorf("field %s of %s is tagged `json:\"-\"`, so its value would be lost: add the tag `quorate:\"-\"` if that is intended, "+
				"or make it the last field and add `quorate:\"store\"`, which stores it and hides it from callers", f.Name, t)
		}
	}
	return nil
}

// withHidden caches the results of HasHidden.
var withHidden sync.Map // reflect.Type to bool

// HasHidden reports whether a type has a hidden field at any depth.
func HasHidden(t reflect.Type) bool {
	if known, ok := withHidden.Load(t); ok {
		return known.(bool)
	}
	found := reaches(t, storedParts, make(map[reflect.Type]bool), func(t reflect.Type) bool { return len(Of(t).Hidden) > 0 })
	withHidden.Store(t, found)
	return found
}

// HasValue reports whether a type has a values.Value at any depth. A Value from values.Of may have hidden fields.
func HasValue(t reflect.Type) bool {
	return reaches(t, storedParts, make(map[reflect.Type]bool), func(t reflect.Type) bool { return Of(t).Class == Value })
}

// ClearHidden sets the hidden fields in v to zero, at every depth. v is addressable, and shares no memory with another value.
// The error is that of an adapter.
func ClearHidden(v reflect.Value) (err error) {
	defer Recover(&err)
	clearHidden(v)
	return nil
}

func clearHidden(v reflect.Value) {
	if !HasHidden(v.Type()) {
		return
	}
	switch own := Of(v.Type()); own.Class {
	case Struct:
		for _, f := range own.Hidden {
			v.FieldByIndex(f.Index).SetZero()
		}
		for _, f := range own.Shown {
			clearHidden(v.FieldByIndex(f.Index))
		}
	case Pointer:
		if !v.IsNil() {
			clearHidden(v.Elem())
		}
	case Slice, Array:
		for i := range v.Len() {
			clearHidden(v.Index(i))
		}
	case Map:
		cleared := reflect.MakeMapWithSize(v.Type(), v.Len())
		for key, element := range v.Seq2() {
			key, element = Addressable(key), Addressable(element)
			clearHidden(key)
			clearHidden(element)
			cleared.SetMapIndex(key, element)
		}
		v.Set(cleared)
	case Adapted:
		stored := own.Adapter.MustTo(v)
		clearHidden(stored)
		if err := own.Adapter.From(stored, v); err != nil {
			panic(Errorf("without its hidden fields, a value %w", err))
		}
	}
}

// MarshalsHidden reports whether the JSON of a type may depend on a hidden field: a marshaler, or the IsZero of a field with the
// option omitzero, gets a value that has one.
func MarshalsHidden(t reflect.Type) bool {
	return HasHidden(t) && reaches(t, shownParts, make(map[reflect.Type]bool), func(part reflect.Type) bool {
		own := Of(part)
		asksHidden := func(f jsonwire.Field) bool { return callsIsZero(f) && HasHidden(f.Type) }
		return own.Methods != nil && HasHidden(part) || slices.ContainsFunc(own.Shown, asksHidden)
	})
}

// shownParts is storedParts without the hidden fields.
func shownParts(t reflect.Type) (parts []reflect.Type) {
	if Of(t).Class != Struct {
		return storedParts(t)
	}
	for f := range t.Fields() {
		if jsonwire.Stored(f) && !isHidden(f) {
			parts = append(parts, f.Type)
		}
	}
	return parts
}
