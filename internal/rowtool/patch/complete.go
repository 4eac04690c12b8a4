package patch

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

var errOmitted = errors.New("is missing, and would become zero")

// CheckComplete returns an error if JSON, from which v has been read, omits a field at any depth. old is the value that v
// replaces, or the zero Value. A field with omitempty or omitzero may be left out, unless old has a value there.
func CheckComplete(name string, v, old reflect.Value, raw json.RawMessage) (err error) {
	defer gotype.Recover(&err)
	if err := checkComplete(v, old, raw); err != nil {
		return args.FieldError(args.AtPath(name, err))
	}
	return nil
}

func checkComplete(v, old reflect.Value, raw json.RawMessage) error {
	switch class := gotype.ClassOf(v.Type()); {
	case raw[0] != '{' && raw[0] != '[':
	case class == gotype.Pointer:
		return checkComplete(v.Elem(), reflect.Indirect(old), raw)
	case readsItself(v.Type()):
		shown := shownJSON(v)
		if err := checkMembers(raw, shown, true); err != nil || !old.IsValid() || old.Kind() != reflect.Struct {
			return err
		}
		return checkMembers(raw, shownJSON(old), false) // the marshaler may omit a zero
	case class == gotype.Struct:
		return checkFields(v, old, membersOf(raw))
	case class == gotype.Map:
		return checkEntries(v, old, membersOf(raw))
	case class == gotype.Slice, class == gotype.Array:
		elements, _ := jsonwire.List(raw) // it has been read before
		for i, element := range elements {
			var replaced reflect.Value
			if old.IsValid() && i < old.Len() {
				replaced = old.Index(i)
			}
			if err := checkComplete(v.Index(i), replaced, element); err != nil {
				return args.AtPath(fmt.Sprintf("[%d]", i), err)
			}
		}
	}
	return nil
}

func checkFields(v, old reflect.Value, given map[string]json.RawMessage) error {
	for _, f := range gotype.Of(v.Type()).Shown {
		var replaced reflect.Value
		if old.IsValid() {
			replaced = old.FieldByIndex(f.Index)
		}
		var err error
		if raw := given[f.JSON]; raw != nil && (!isNull(raw) || args.IsNullable(f.Type)) {
			err = checkComplete(v.FieldByIndex(f.Index), replaced, raw)
		} else if hasValue := replaced.IsValid() && !isStoredAsZero(replaced); hasValue || !f.OmitEmpty && !f.OmitZero {
			err = errOmitted
		}
		if err != nil {
			return args.AtPath(f.JSON, err)
		}
	}
	return nil
}

func isStoredAsZero(v reflect.Value) bool {
	return storedCodecOf(v.Type()).IsZero(gotype.Addressable(v))
}

func checkEntries(v, old reflect.Value, given map[string]json.RawMessage) error {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		key, err := keyOfName(v.Type().Key(), name)
		if err != nil {
			return err
		}
		var replaced reflect.Value
		if old.IsValid() {
			replaced = old.MapIndex(key)
		}
		element := v.MapIndex(key)
		if !element.IsValid() { // the key has a pointer, so no second copy of it is equal
			element = reflect.New(v.Type().Elem()).Elem()
			if err := args.ReadTyped(element, given[name]); err != nil {
				return args.AtPath(name, err)
			}
		}
		if err := checkComplete(element, replaced, given[name]); err != nil {
			return args.AtPath(name, err)
		}
	}
	return nil
}

// checkMembers returns an error unless JSON for an unmarshaler has each member of a form, which the marshaler has written. If
// the form is of the value that was read, a null that has become something else counts as missing.
func checkMembers(raw, form json.RawMessage, wasRead bool) error {
	if wasRead && isNull(raw) && form != nil && !slices.Contains([]string{"null", "[]", "{}"}, string(form)) {
		return errOmitted
	}
	elements, _ := jsonwire.List(raw) // nil for anything but a list
	written, _ := jsonwire.List(form)
	for i := range min(len(elements), len(written)) {
		if err := checkMembers(elements[i], written[i], wasRead); err != nil {
			return args.AtPath(fmt.Sprintf("[%d]", i), err)
		}
	}
	if !isObject(raw) {
		return nil
	}
	// A type without a marshaler is shown in snake case, but its unmarshaler may expect the names of Go.
	loosely := func(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }
	given, members := membersOf(raw), membersOf(form)
	spellings := make(map[string]json.RawMessage)
	for _, name := range slices.Sorted(maps.Keys(given)) {
		spellings[loosely(name)] = given[name]
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		member := given[name]
		if member == nil {
			member = spellings[loosely(name)]
		}
		if member == nil {
			return args.AtPath(name, errOmitted)
		}
		if err := checkMembers(member, members[name], wasRead); err != nil {
			return args.AtPath(name, err)
		}
	}
	return nil
}
