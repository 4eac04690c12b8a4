package gotype

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/jsonwire"
)

// IsTime reports whether a type is time.Time or a type defined from it.
func IsTime(t reflect.Type) bool { return StructureOf(t) == Time }

// Check implements values.CheckType.
func Check(t reflect.Type) error { return checkType(t, nil) }

// checkType is Check for a type nested in others.
func checkType(t reflect.Type, within []reflect.Type) error {
	if Of(t).Class == Adapted {
		return nil
	}
	return checkStructure(t, within)
}

// checkStructure is checkType for a type without an adapter.
func checkStructure(t reflect.Type, within []reflect.Type) error {
	if slices.Contains(within, t) {
		return fmt.Errorf("%s contains itself: store the inner values as rows of a table, and only their keys here", t)
	}
	within = append(slices.Clip(within), t)
	switch StructureOf(t) {
	case Unsupported:
		return unsupported(t)
	case Pointer:
		if t.Elem().Kind() == reflect.Pointer {
			return fmt.Errorf("%s is a pointer to a pointer: one * is enough", t)
		}
		return checkType(t.Elem(), within)
	case Slice, Array, Bytes, ByteArray:
		if t.Kind() == reflect.Array && t.Len() == 0 {
			return fmt.Errorf("%s cannot hold anything: use a slice", t)
		}
		return checkType(t.Elem(), within)
	case Map:
		if key := Of(t.Key()); !key.NamesKeys() && key.Class != String && !key.Class.IsInteger() {
			return unsupportedKeys(t)
		}
		if err := checkType(t.Key(), within); err != nil {
			return err
		}
		return checkType(t.Elem(), within)
	case Struct:
		return checkFields(t, within)
	}
	return nil
}

func unsupported(t reflect.Type) error {
	switch {
	case t == reflect.TypeFor[error]():
		return errors.New("an error cannot be stored: return it as the second result, or use a string")
	case t.Kind() == reflect.Interface:
		return fmt.Errorf("%s can hold a value of any type, which could not be read back: use a concrete type, or quorate.Value", interfaceName(t))
	case t.Kind() == reflect.Uintptr:
		return errors.New("a uintptr differs between machines: use a uint64")
	case t.Kind() == reflect.Complex64 || t.Kind() == reflect.Complex128:
		return fmt.Errorf("a %s cannot be written in JSON: use a struct of two floats", t)
	}
	return fmt.Errorf("a %s cannot be stored or sent to another node: remove it, or tag its field `quorate:\"-\"`", t)
}

func unsupportedKeys(t reflect.Type) error {
	const advice = "use a slice of structs, or a map whose keys are strings or integers"
	switch key := t.Key(); {
	case key.Kind() == reflect.Pointer:
		return fmt.Errorf("%s has keys of type %s, which are compared by address: %s", t, key, advice)
	case reaches(key, structuralParts, make(map[reflect.Type]bool), IsTime):
		return fmt.Errorf("%s has keys of type %s, in which == compares a time zone that is not stored: %s, such as the result of UnixNano", t, key, advice)
	}
	return fmt.Errorf("%s has keys of type %s: %s, or have MarshalText and UnmarshalText", t, t.Key(), advice)
}

func interfaceName(t reflect.Type) string {
	if t.NumMethod() == 0 && t.Name() == "" {
		return "any"
	}
	return t.String()
}

func checkFields(t reflect.Type, within []reflect.Type) error {
	stored := jsonwire.StoredFields(t)
	for i := range t.NumField() {
		f := t.Field(i)
		switch {
		case jsonwire.Omitted(f):
			continue
		case f.Tag.Get("quorate") == "store" && !jsonwire.Stored(f):
			return fmt.Errorf("field %s of %s is tagged `quorate:\"store\"` but is not exported: begin its name with a capital letter", f.Name, t)
		case jsonwire.Embedded(f) && Of(f.Type).Adapter != nil:
			return fmt.Errorf("%s embeds %s, which is not stored by its fields: give the field a name", t, f.Type)
		case f.Anonymous && f.Type.Kind() == reflect.Pointer:
			return fmt.Errorf("%s embeds a pointer: embed %s itself", t, f.Type.Elem())
		case !jsonwire.Stored(f) && len(stored) > 0:
			return fmt.Errorf("field %s of %s is not exported and would be lost: begin its name with a capital letter, or tag it `json:\"-\"`%s", f.Name, t, OrAdapt)
		case !jsonwire.Stored(f):
			return errHidden(t)
		}
		if err := checkType(f.Type, within); err != nil {
			return fmt.Errorf("field %s: %w", f.Name, err)
		}
	}
	if t.NumField() > 0 && len(stored) == 0 {
		return errHidden(t)
	}
	named := make(map[string]bool)
	for _, f := range jsonwire.Fields(t) {
		if named[f.JSON] {
			return fmt.Errorf("two fields of %s are %q in JSON: rename one, or tag it `json:\"another\"`", t, f.JSON)
		}
		named[f.JSON] = true
	}
	return nil
}

func errHidden(t reflect.Type) error {
	return fmt.Errorf("%s has no exported fields: export the fields to store, or use another type, such as a string%s", t, OrAdapt)
}

// OrAdapt is the advice for a type of another package.
const OrAdapt = "; or give the type MarshalText and UnmarshalText, or an adapter with values.Register (" + registerFirst + ")"
