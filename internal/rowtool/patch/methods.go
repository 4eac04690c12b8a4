package patch

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
)

// readsItself reports whether a type is read by an unmarshaler, its own or an embedded one, or through an adapter. Setting its
// fields one by one would bypass their checks.
func readsItself(t reflect.Type) bool {
	own := gotype.Of(t)
	return own.Unmarshaler != nil || own.Adapter != nil || own.Class == gotype.Struct && args.EmbedsUnmarshaler(t)
}

// sparesEmbedded reports whether only the embedded structs of a type have unmarshalers, and a patch names none of their fields.
func sparesEmbedded(t reflect.Type, patch json.RawMessage) bool {
	if own := gotype.Of(t); own.Class != gotype.Struct || own.Unmarshaler != nil && !own.Unmarshaler.Promoted {
		return false
	}
	others := membersOf(patch)
	for _, f := range gotype.Of(t).Shown {
		if gotype.ReadingPath(t, f) == nil {
			delete(others, f.JSON)
		}
	}
	return args.EmbedsUnmarshaler(t) && len(others) == 0
}

// mergeThroughMethods merges an object into the JSON of v, and reads the result. That keeps the other members only if the
// JSON reads back as v. Otherwise the patch must name them all.
func (p *patcher) mergeThroughMethods(v reflect.Value, raw json.RawMessage) (Difference, error) {
	if _, err := args.Members(raw); err != nil {
		return Difference{}, err
	}
	old, exact := inputOf(v)
	switch {
	case !isObject(old) && v.Type() == gotype.RawMessage && !p.compares:
		return p.replace(v, MergeJSON(old, raw))
	case !isObject(old):
		return p.replace(v, raw)
	case p.compares:
		return Difference{Before: CompareJSON(old, raw), After: raw}, nil
	case !exact && v.IsZero(): // there is nothing to lose
		return p.replace(v, raw)
	case !exact:
		if err := checkMembers(raw, old, false); err != nil {
			return Difference{}, fmt.Errorf("cannot be changed in part, because %s does not read its own JSON back: give all of its members", v.Type())
		}
		return p.replace(v, raw)
	}
	next := reflect.New(v.Type()).Elem()
	if err := args.ReadTyped(next, MergeJSON(old, raw)); err != nil {
		return Difference{}, err
	}
	now, exact := inputOf(next)
	if err := cmp.Or(checkApplied(raw, old, now), keepHidden(v, next)); err != nil {
		return Difference{}, err
	}
	v.Set(next)
	before := DiffJSON(now, old)
	after := DiffJSON(old, now)
	return Difference{Before: before, After: after, Loose: !exact || removesObject(before, after)}, nil
}

// checkApplied returns an error unless each member of a patch has had its effect on the JSON of a type. Most unmarshalers skip
// an unknown name, and take a missing field for zero.
func checkApplied(patch, old, now json.RawMessage) error {
	changes, before, after := membersOf(patch), membersOf(old), membersOf(now)
	switch {
	case isNull(patch) && now != nil && !slices.Contains([]string{"null", "[]", "{}"}, string(now)):
		return errNull
	case DiffJSON(old, now) == nil && (changes == nil || before == nil) && DiffJSON(old, patch) != nil:
		return errors.New("has no effect: the unmarshaler does not read it, or it has this value already")
	case changes == nil || before == nil:
		return checkMembers(patch, now, true)
	}
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		if err := checkApplied(changes[name], before[name], after[name]); err != nil {
			return args.AtPath(name, err)
		}
	}
	return nil
}

// removesObject reports whether a patch has null where a condition has an object, which may have gained members.
func removesObject(patch, condition json.RawMessage) bool {
	expected := membersOf(condition)
	for name, change := range membersOf(patch) {
		if removesObject(change, expected[name]) {
			return true
		}
	}
	return !isObject(patch) && isObject(condition)
}

// shownJSON returns nil if a marshaler fails.
func shownJSON(v reflect.Value) json.RawMessage {
	text, err := gotype.Hooks.AppendLossless(nil, v.Interface())
	if err != nil {
		return nil
	}
	return text
}

// inputOf returns the JSON of a value. exact means that it is read back as that value, apart from hidden fields.
func inputOf(v reflect.Value) (text json.RawMessage, exact bool) {
	visible := encodingOf(withoutHidden(v))
	readsBack := func(text json.RawMessage) bool {
		again := reflect.New(v.Type()).Elem()
		return text != nil && decodeWhole(again, text) == nil && encodingOf(again) == visible
	}
	shown := shownJSON(v)
	if readsBack(shown) {
		return shown, true
	}
	if exported, err := gotype.Hooks.AppendExported(nil, v.Interface()); err == nil && readsBack(exported) {
		return exported, true
	}
	return orNullJSON(shown), false
}

// encodingOf returns the bytes by which a value is stored. It panics with a *gotype.Error if an adapter fails.
func encodingOf(v reflect.Value) string {
	return string(storedCodecOf(v.Type()).Append(nil, gotype.Addressable(v)))
}

// withoutHidden returns v, or a copy of it whose hidden fields are zero. It panics as encodingOf does.
func withoutHidden(v reflect.Value) reflect.Value {
	if !gotype.HasHidden(v.Type()) {
		return v
	}
	visible := reflect.New(v.Type()).Elem()
	if err := cmp.Or(storedCodecOf(v.Type()).Read([]byte(encodingOf(v)), visible, 0), gotype.ClearHidden(visible)); err != nil {
		panic(gotype.Errorf("a value %w", err))
	}
	return visible
}

var errHidden = errors.New("has fields that JSON does not show, and that a new value would lose: use rows put with the option overwrite to discard them")

// keepHidden gives a value that was read from JSON the hidden fields of the value that it replaces. Nothing says which element
// of a list is which, so a list that has such fields can only stay or be cleared.
func keepHidden(old, next reflect.Value) error {
	t := old.Type()
	if !gotype.HasHidden(t) {
		return nil
	}
	switch own := gotype.Of(t); own.Class {
	case gotype.Struct:
		for _, f := range own.Hidden {
			next.FieldByIndex(f.Index).Set(old.FieldByIndex(f.Index))
		}
		for _, f := range own.Shown {
			if err := keepHidden(old.FieldByIndex(f.Index), next.FieldByIndex(f.Index)); err != nil {
				return args.AtPath(f.JSON, err)
			}
		}
		return nil
	case gotype.Pointer:
		if old.IsNil() || next.IsNil() {
			return nil
		}
		return keepHidden(old.Elem(), next.Elem())
	case gotype.Slice, gotype.Map:
		if next.Len() == 0 {
			return nil
		}
	}
	switch encodingOf(withoutHidden(old)) {
	case encodingOf(old): // its hidden fields are zero
	case encodingOf(next):
		next.Set(old)
	default:
		return errHidden
	}
	return nil
}

// storedCodecs caches the results of storedCodecOf.
var storedCodecs sync.Map // reflect.Type to codec.Value

func storedCodecOf(t reflect.Type) codec.Value {
	known, ok := storedCodecs.Load(t)
	if !ok {
		known, _ = storedCodecs.LoadOrStore(t, codec.ValueOf(t))
	}
	return known.(codec.Value)
}
