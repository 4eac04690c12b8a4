// Package gotype decides how a Go type is stored and how it is shown. The two are independent.
//
// A type is stored by its structure whenever that is possible, whatever methods it has, so adding a
// method never changes stored bytes. Any other type needs an Adapter, which is registered or made of its
// marshaling methods. A type is shown in JSON and as text by its Methods, and read by its Unmarshaler, if it has them.
//
// The package encodes nothing itself: packages values, codec and args do, each by the Class of a type.
package gotype

import (
	"reflect"
	"slices"
	"sync"

	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Type is what is special about a Go type itself, apart from the types inside it. It is immutable.
type Type struct {
	// Class is Adapted exactly if there is an Adapter.
	Class Class
	// Adapter is nil if the type is stored by its structure.
	Adapter *Adapter
	// Methods is nil if the type has no marshaler, and is shown as it is stored.
	Methods *Methods
	// Unmarshaler is nil if the type is read as it is stored.
	Unmarshaler *Unmarshaler
	// Export is nil if exports call no method of the type.
	Export *ExportMethods
	// Shown and Hidden are the stored fields of a struct. The hidden ones are tagged quorate:"store".
	Shown, Hidden []jsonwire.Field

	namesKeys bool
	// wasRefused and namesKeysByAppend are for needsNewerMethods.
	wasRefused, namesKeysByAppend bool
	// keepsText is set by KeepText.
	keepsText bool
}

// types caches the results of Of. A type in it can no longer be registered.
var types sync.Map // reflect.Type to *Type

// Of returns what is special about a type.
func Of(t reflect.Type) *Type {
	if known, ok := types.Load(t); ok {
		return known.(*Type)
	}
	known, _ := types.LoadOrStore(t, describe(t))
	return known.(*Type)
}

func describe(t reflect.Type) *Type {
	own := &Type{Class: StructureOf(t)}
	if t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface || t == timeType || own.Class == Value {
		return own
	}
	r := claimRegistration(t)
	codings := codingsOf(t, r.json)
	own.Adapter = r.adapter
	if own.Adapter == nil {
		own.Adapter = codings.adapter(t, needsNewerMethods)
	}
	own.Export, own.namesKeys = codings.exportMethods(t), codings.text.complete()
	if r.json.marshal == nil {
		own.addNewerMethods(t, codings)
		codings = codings.forAPIs(t)
	}
	own.Methods = codings.methods(t)
	if own.keepsText = r.keepsText; !r.keepsText {
		own.Unmarshaler = codings.unmarshaler(t, own.Methods)
	}
	stored := t
	if own.Adapter != nil {
		own.Class, stored = Adapted, own.Adapter.Stored
	} else if own.Class == Struct {
		own.Shown = jsonwire.Fields(t)
		own.Hidden = slices.DeleteFunc(slices.Clone(jsonwire.StoredFields(t)), func(f jsonwire.Field) bool { return !f.Hidden })
	}
	if own.Methods != nil {
		own.Methods.hasTimes = reaches(stored, structuralParts, make(map[reflect.Type]bool), IsTime)
	}
	return own
}

// Readable reports whether the type has methods that show it and that read it back.
func (t *Type) Readable() bool { return t.Methods != nil && t.Unmarshaler != nil }

// IsEmpty reports whether a type is stored as a struct without fields. If shown is true, it must have no marshaler either.
func IsEmpty(t reflect.Type, shown bool) bool {
	switch own := Of(t); {
	case shown && own.Methods != nil:
		return false
	case own.Adapter != nil:
		return IsEmpty(own.Adapter.Stored, shown)
	}
	return t.Kind() == reflect.Struct && t.NumField() == 0
}

// HidingPath returns the index of the embedded struct from which a field of t is promoted, if that struct has a
// marshaler, which may hide the field. Otherwise it returns nil.
func HidingPath(t reflect.Type, f jsonwire.Field) []int {
	return embeddingPath(t, f, func(own *Type) bool { return own.Methods != nil })
}

// ReadingPath is HidingPath for an embedded struct that has an unmarshaler.
func ReadingPath(t reflect.Type, f jsonwire.Field) []int {
	return embeddingPath(t, f, func(own *Type) bool { return own.Unmarshaler != nil })
}

func embeddingPath(t reflect.Type, f jsonwire.Field, wanted func(*Type) bool) []int {
	for n := 1; n < len(f.Index); n++ {
		if wanted(Of(t.FieldByIndex(f.Index[:n]).Type)) {
			return f.Index[:n]
		}
	}
	return nil
}

// ShownAsStored reports whether neither a type nor any type inside it has a marshaler, hidden fields or options in
// its json tags.
func ShownAsStored(t reflect.Type) bool {
	if known, ok := shownAsStored.Load(t); ok {
		return known.(bool)
	}
	same := !reaches(t, storedParts, make(map[reflect.Type]bool), func(t reflect.Type) bool {
		own := Of(t)
		return own.Methods != nil || len(own.Hidden) > 0 || slices.ContainsFunc(own.Shown, hasOptions)
	})
	shownAsStored.Store(t, same)
	return same
}

// shownAsStored caches the results of ShownAsStored.
var shownAsStored sync.Map // reflect.Type to bool

// HasUnmarshalers reports whether a type, or any type inside it, has an unmarshaler.
func HasUnmarshalers(t reflect.Type) bool {
	if known, ok := withUnmarshalers.Load(t); ok {
		return known.(bool)
	}
	found := reaches(t, storedParts, make(map[reflect.Type]bool), func(t reflect.Type) bool { return Of(t).Unmarshaler != nil })
	withUnmarshalers.Store(t, found)
	return found
}

// withUnmarshalers caches the results of HasUnmarshalers.
var withUnmarshalers sync.Map // reflect.Type to bool

// ShownAsSent is ShownAsStored for a result. Every release sends a float32 as a float64, and conditions compare that form,
// so only the type can tell how many of its digits to show.
func ShownAsSent(t reflect.Type) bool {
	isFloat32 := func(t reflect.Type) bool { return t.Kind() == reflect.Float32 }
	return ShownAsStored(t) && !reaches(t, storedParts, make(map[reflect.Type]bool), isFloat32)
}

// IsText reports whether a type is a string that stands for text. The types of KeepText stand for any bytes.
func IsText(t reflect.Type) bool { return t.Kind() == reflect.String && !Of(t).keepsText }

// HasStrings reports whether IsText holds for a type, or for any type inside it.
func HasStrings(t reflect.Type) bool {
	return reaches(t, storedParts, make(map[reflect.Type]bool), IsText)
}

// reaches reports whether t, or a type that is a part of it at any depth, is wanted.
func reaches(t reflect.Type, parts func(reflect.Type) []reflect.Type, seen map[reflect.Type]bool, wanted func(reflect.Type) bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	return wanted(t) || slices.ContainsFunc(parts(t), func(part reflect.Type) bool { return reaches(part, parts, seen, wanted) })
}

// storedParts returns the types that are stored for a value of a type.
func storedParts(t reflect.Type) []reflect.Type {
	if a := Of(t).Adapter; a != nil {
		return []reflect.Type{a.Stored}
	}
	return structuralParts(t)
}

// structuralParts is storedParts without regard to adapters.
func structuralParts(t reflect.Type) (parts []reflect.Type) {
	switch StructureOf(t) {
	case Map:
		return []reflect.Type{t.Key(), t.Elem()}
	case Pointer, Slice, Array, Bytes, ByteArray:
		return []reflect.Type{t.Elem()}
	case Struct:
		for f := range t.Fields() {
			if jsonwire.Stored(f) {
				parts = append(parts, f.Type)
			}
		}
	}
	return parts
}

// containsItself reports whether a type is recursive.
func containsItself(t reflect.Type) bool {
	seen := make(map[reflect.Type]bool)
	return slices.ContainsFunc(structuralParts(t), func(part reflect.Type) bool {
		return reaches(part, structuralParts, seen, func(inner reflect.Type) bool { return inner == t })
	})
}

// Addressable returns v, or an addressable copy.
func Addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v
	}
	addr := reflect.New(v.Type()).Elem()
	addr.Set(v)
	return addr
}
