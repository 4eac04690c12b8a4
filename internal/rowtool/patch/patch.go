// Package patch changes and compares parts of Go values, as the JSON of an operator names them.
package patch

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// A patch is JSON that is read as an argument, but over an existing Go value. What it does not name is never converted, so it
// stays exactly as it is, also if JSON hides it or cannot express it.
//
//	struct, map             an object changes the members that it names
//	entry of a map          null removes it; a new entry begins as zero
//	pointer, list, map      null clears it
//	list, and all others    the value is replaced whole, and must be complete
//
// A type that reads its own JSON is patched through that JSON: see methods.go.
//
// A condition has the form of a patch, and holds if that patch would change nothing. So the two cannot disagree about
// what a name or a value means. There are two exceptions, with which an operator can expect what JSON has shown. An empty object,
// which would always hold, expects a value that is shown so. For a field with omitempty or omitzero, null expects that JSON omits it.

// Difference describes what a patch has changed. Before and After are nil if that is nothing.
type Difference struct {
	// Before is a patch with the previous values, and After a condition for the new values.
	Before, After json.RawMessage
	// Loose means that After may hold although Before would undo a later change, such as a further key in a new map.
	Loose bool
}

// Apply changes the parts of v that a patch names. Errors call v by a name, and leave it partly changed.
func Apply(name string, v reflect.Value, patch json.RawMessage) (Difference, error) {
	return new(patcher).run(name, v, patch)
}

// Compare returns what v has in place of the values that a condition expects, or nil if the condition holds. It may change v.
func Compare(name string, v reflect.Value, condition json.RawMessage) (found json.RawMessage, err error) {
	difference, err := (&patcher{compares: true}).run(name, v, condition)
	return difference.Before, err
}

type patcher struct {
	// compares is true for a condition. Only Difference.Before matters then.
	compares bool
}

func (p *patcher) run(name string, v reflect.Value, raw json.RawMessage) (_ Difference, err error) {
	defer gotype.Recover(&err)
	difference, err := p.merge(v, raw)
	if err != nil {
		return Difference{}, args.FieldError(args.AtPath(name, err))
	}
	return difference, nil
}

func (p *patcher) merge(v reflect.Value, raw json.RawMessage) (Difference, error) {
	switch class := gotype.ClassOf(v.Type()); {
	case !isObject(raw):
	case class == gotype.Pointer && !v.IsNil():
		return p.merge(v.Elem(), raw)
	case class == gotype.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return p.create(v.Elem(), raw)
	case readsItself(v.Type()) && !sparesEmbedded(v.Type(), raw):
		return p.mergeThroughMethods(v, raw)
	case class == gotype.Struct:
		return p.mergeFields(v, raw)
	case class == gotype.Map:
		return p.mergeMap(v, raw)
	}
	return p.replace(v, raw)
}

// create is merge for a zero value that takes the place of nothing.
func (p *patcher) create(v reflect.Value, raw json.RawMessage) (Difference, error) {
	if _, err := p.merge(v, raw); err != nil {
		return Difference{}, err
	}
	after, exact := inputOf(v)
	return Difference{Before: null, After: after, Loose: !exact || !isPinned(v.Type(), after)}, nil
}

// differences collects those of the members of an object.
type differences struct {
	before, after map[string]json.RawMessage
	loose         bool
}

func (all *differences) add(name string, d Difference) {
	if d.Before == nil {
		return
	}
	if all.before == nil {
		all.before, all.after = make(map[string]json.RawMessage), make(map[string]json.RawMessage)
	}
	all.before[name], all.after[name], all.loose = d.Before, d.After, all.loose || d.Loose
}

func (all *differences) join() Difference {
	return Difference{objectOrNil(all.before), objectOrNil(all.after), all.loose}
}

func (p *patcher) mergeFields(v reflect.Value, raw json.RawMessage) (Difference, error) {
	c, err := args.CodecOf(v.Type())
	if err != nil {
		return Difference{}, err
	}
	given, err := args.Members(raw)
	if err != nil {
		return Difference{}, err
	}
	if p.compares && len(given) == 0 { // all fields were omitted as empty
		return Difference{Before: CompareJSON(shownJSON(v), raw), After: raw}, nil
	}
	var all differences
	shown := gotype.Of(v.Type()).Shown
	for _, name := range slices.Sorted(maps.Keys(given)) {
		at := slices.IndexFunc(shown, func(f jsonwire.Field) bool { return f.JSON == name })
		if at < 0 {
			return Difference{}, args.AtPath(name, fmt.Errorf("is not known: the object takes %s", c.Usage()))
		}
		f := &shown[at]
		if p.compares && (f.OmitEmpty || f.OmitZero) && isNull(given[name]) {
			// Without members, a marshaler has failed, and the absence of the field would prove nothing.
			if members := membersOf(shownJSON(v)); members != nil {
				all.add(name, Difference{Before: CompareJSON(members[name], null), After: null})
				continue
			}
		}
		d, err := p.mergeField(f, v.FieldByIndex(f.Index), given[name])
		if err != nil {
			return Difference{}, args.AtPath(name, err)
		}
		all.add(name, d)
	}
	return all.join(), nil
}

// mergeField is merge with the option string.
func (p *patcher) mergeField(f *jsonwire.Field, v reflect.Value, raw json.RawMessage) (d Difference, err error) {
	if !f.Quoted {
		return p.merge(v, raw)
	}
	if !isNull(raw) {
		t := f.Type
		if t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		if raw, err = args.Unquote(t, raw); err != nil {
			return d, err
		}
	}
	d, err = p.merge(v, raw)
	for _, text := range []*json.RawMessage{&d.Before, &d.After} {
		if *text != nil && !isNull(*text) {
			*text = jsonwire.AppendQuoted(nil, string(*text))
		}
	}
	return d, err
}

func (p *patcher) mergeMap(v reflect.Value, raw json.RawMessage) (Difference, error) {
	given, err := args.Members(raw)
	if err != nil {
		return Difference{}, err
	}
	if p.compares && len(given) == 0 { // the operator has seen an empty map, and must not get a condition that always holds
		return p.replace(v, null)
	}
	if v.IsNil() {
		v.Set(reflect.MakeMap(v.Type()))
	}
	// Keys that are stored alike may differ for Go, such as times, so they are found by their encoding.
	keys, named := make(map[string]reflect.Value), make(map[string]bool)
	for _, key := range v.MapKeys() {
		keys[encodingOf(key)] = key
	}
	var all differences
	for _, name := range slices.Sorted(maps.Keys(given)) {
		key, err := keyOfName(v.Type().Key(), name)
		if err != nil {
			return Difference{}, err
		}
		encoded := encodingOf(key)
		if named[encoded] { // such as 1 and 01
			return Difference{}, args.AtPath(name, args.ErrDuplicate)
		}
		named[encoded] = true
		if existing, found := keys[encoded]; found {
			key = existing
		}
		d, err := p.mergeEntry(v, key, given[name])
		if err != nil {
			return Difference{}, args.AtPath(name, err)
		}
		all.add(name, d)
	}
	return all.join(), nil
}

// keyOfName returns the key of a map that the name of a member stands for.
func keyOfName(t reflect.Type, name string) (reflect.Value, error) {
	set := reflect.New(reflect.MapOf(t, reflect.TypeFor[struct{}]())).Elem()
	if err := args.ReadTyped(set, args.ObjectOf(map[string]json.RawMessage{name: null})); err != nil {
		return reflect.Value{}, err
	}
	return set.MapKeys()[0], nil
}

func (p *patcher) mergeEntry(m, key reflect.Value, raw json.RawMessage) (d Difference, err error) {
	old, element := m.MapIndex(key), reflect.New(m.Type().Elem()).Elem()
	switch {
	case isNull(raw) && !old.IsValid():
		return d, nil
	case isNull(raw):
		element.Set(old)
		before, _ := inputOf(element)
		if p.compares && isNull(before) { // the entry is shown as null
			return d, nil
		}
		m.SetMapIndex(key, reflect.Value{})
		return Difference{Before: before, After: null}, nil
	case old.IsValid():
		element.Set(old)
		d, err = p.merge(element, raw)
	default:
		d, err = p.create(element, raw)
	}
	m.SetMapIndex(key, element)
	return d, err
}

var errNull = errors.New("is null, which only removes the key of a map, or clears a pointer, a list or a map: give a value")

// replace is merge for a value that is given whole.
func (p *patcher) replace(v reflect.Value, raw json.RawMessage) (Difference, error) {
	t := v.Type()
	next := reflect.New(t).Elem()
	err := decodeWhole(next, raw)
	// An operator can expect only what JSON has shown, although an unmarshaler may refuse or change that.
	if p.compares && (err != nil || gotype.CallsUser(t) || gotype.HasHidden(t)) && EqualJSON(shownJSON(v), raw) {
		return Difference{}, nil
	}
	if err == nil && !p.compares {
		err = cmp.Or(checkComplete(next, reflect.Value{}, raw), keepHidden(v, next))
	}
	if err != nil || encodingOf(v) == encodingOf(next) {
		return Difference{}, err
	}
	before, _ := inputOf(v)
	after, exact := inputOf(next)
	v.Set(next)
	return Difference{Before: before, After: after, Loose: !exact || !isPinned(t, after)}, nil
}

// decodeWhole is decode, for which null is the zero of the types that args.IsNullable accepts.
func decodeWhole(v reflect.Value, raw json.RawMessage) error {
	switch {
	case !isNull(raw):
	case !args.IsNullable(v.Type()):
		return errNull
	case gotype.Of(v.Type()).Unmarshaler == nil:
		return nil
	}
	return args.ReadTyped(v, raw)
}

// isPinned reports whether the JSON of a value holds, as a condition, for that value alone. It does not if the JSON leaves something
// out, or if a map may gain a key.
func isPinned(t reflect.Type, text json.RawMessage) bool {
	switch own := gotype.Of(t); {
	case isNull(text):
		return true
	case gotype.HasHidden(t):
		return false
	case !isObject(text):
		return true
	case own.Class == gotype.Pointer:
		return isPinned(t.Elem(), text)
	case own.Class != gotype.Struct || readsItself(t):
		return false
	default:
		members := membersOf(text)
		return !slices.ContainsFunc(own.Shown, func(f jsonwire.Field) bool {
			return members[f.JSON] == nil || !isPinned(f.Type, members[f.JSON])
		})
	}
}
