package args

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Partial is the codec of an operation whose caller gives only some of the fields in JSON. The others are reserved: they come
// from the path of a request, or a function of the application sets them.
//
// A reserved field never gets a value from the JSON, under any spelling. To Read, Usage and Members it is like a
// hidden field.
type Partial struct {
	// StructCodec describes the fields that are left for the JSON. Never call its FromJSON, which lets an unmarshaler set
	// a reserved field: use Read.
	*StructCodec
	// Path reads the fields that come from the path, with FromText, in the order of their names in NewPartial.
	Path *StructCodec
	// Unused has the wildcards that supply no field, except those with the name of a field that the application sets.
	Unused []string

	typ   reflect.Type
	whole *StructCodec
	// set is true at the position of each field that the application sets, as a whole or in part.
	set []bool
	// inPlace has the encoding of each field that stays in the struct of a draft as it was decoded, by its position. See Draft.keep.
	inPlace map[int]codec.Value
	// withheld has the positions of the reserved fields that an unmarshaler can reach.
	withheld []int
}

// NewPartial returns the partial codec of the struct type t. set names the fields that the application sets, as Go
// does: Tenant or Key.Env. A wildcard of the path supplies the field with that name in JSON, if there is one and it is not set.
func NewPartial(whole *StructCodec, t reflect.Type, set, wildcards []string) (*Partial, error) {
	p := &Partial{StructCodec: whole.clone(), typ: t, whole: whole, set: make([]bool, len(whole.fields))}
	for _, name := range set {
		index, err := indexOf(t, name)
		if err == nil {
			err = p.reserve(index)
		}
		if err != nil {
			return nil, fmt.Errorf("field %q: %w", name, err)
		}
		for i := range whole.fields {
			p.set[i] = p.set[i] || hasPrefix(whole.fields[i].index, index) || hasPrefix(index, whole.fields[i].index)
		}
	}
	if err := p.checkGroups(); err != nil {
		return nil, err
	}
	p.Path = &StructCodec{fields: whole.fields}
	for _, name := range wildcards {
		at := slices.IndexFunc(p.shown, func(i int) bool { return p.fields[i].name == name })
		if at < 0 {
			if !p.isSet(name) {
				p.Unused = append(p.Unused, name)
			}
			continue
		}
		position := p.shown[at]
		if f := &p.fields[position]; f.grouped || f.collection || !isWord(f.typ) {
			return nil, fmt.Errorf("field %s cannot be read from the wildcard {%s}: set it in the function, and name it after the function", f.goName, name)
		}
		p.Path.shown = append(p.Path.shown, position)
		p.hide(position)
	}
	p.inPlace = make(map[int]codec.Value)
	for _, i := range p.shown {
		if f := &p.fields[i]; f.isPlain() {
			p.inPlace[i] = codec.ValueOf(f.plan.typ)
		}
	}
	return p, nil
}

// isPlain reports whether a field is encoded as it was decoded: neither a default nor the
// user's code can change it in between, and no part of it is reserved.
func (f *field) isPlain() bool {
	hasDefaults := f.defaultArg != nil || f.applyDefaults != nil
	return !hasDefaults && !gotype.CallsUser(f.typ) && f.partial == nil
}

// isSet reports whether the application sets all of the field with a name in JSON.
func (p *Partial) isSet(name string) bool {
	for i := range p.fields {
		if f := &p.fields[i]; f.name == name && f.hidden && p.set[i] {
			return true
		}
	}
	return false
}

// indexOf returns the index, for reflect.Value.FieldByIndex, of the field with a name such as Key.Env.
func indexOf(t reflect.Type, name string) (index []int, err error) {
	for step := range strings.SplitSeq(name, ".") {
		if t.Kind() != reflect.Struct {
			return nil, fmt.Errorf("%s is not a struct: name the whole field of that type", t)
		}
		f, found := t.FieldByName(step)
		if !found {
			var names []string
			for _, f := range reflect.VisibleFields(t) {
				if f.IsExported() {
					names = append(names, f.Name)
				}
			}
			return nil, fmt.Errorf("%s has no field %s: use a name as Go writes it, one of %q", t, step, names)
		}
		index, t = append(index, f.Index...), f.Type
	}
	return index, nil
}

func hasPrefix(index, prefix []int) bool {
	return len(prefix) <= len(index) && slices.Equal(index[:len(prefix)], prefix)
}

// clone returns a copy of the codec that reserve may change.
func (c *StructCodec) clone() *StructCodec {
	copied := *c
	copied.fields, copied.shown, copied.groups = slices.Clone(c.fields), slices.Clone(c.shown), slices.Clone(c.groups)
	return &copied
}

// hide takes the field at a position away from JSON.
func (c *StructCodec) hide(position int) {
	c.fields[position].hidden = true
	c.shown = slices.DeleteFunc(c.shown, func(i int) bool { return i == position })
}

// reserve hides the field with an index, the fields of the embedded struct with that index, or a part of a field.
func (c *StructCodec) reserve(index []int) error {
	found := false
	for i := range c.fields {
		switch f := &c.fields[i]; {
		case hasPrefix(f.index, index):
			c.hide(i)
			found = true
		case hasPrefix(index, f.index) && f.hidden:
			return nil
		case hasPrefix(index, f.index):
			return c.reserveInside(i, index[len(f.index):])
		}
	}
	if !found {
		return errors.New("it is not an argument: export it")
	}
	return nil
}

// reserveInside hides a part of the field at a position, which is a struct.
func (c *StructCodec) reserveInside(position int, index []int) error {
	f := &c.fields[position]
	errWhole := fmt.Errorf("%s is read as a whole: name all of %[1]s, or make that part a field of the operation", f.goName)
	own := gotype.Of(f.typ)
	if f.pointer || f.grouped || own.Class != gotype.Struct || own.Unmarshaler != nil || own.Methods != nil {
		return errWhole
	}
	if f.partial == nil {
		inner, err := CodecOf(f.typ)
		if err != nil {
			return err
		}
		f.partial = inner.clone()
	}
	inner := f.partial
	// The struct is encoded before the application sets its part, so that part must be valid while it is zero.
	part := reflect.New(f.typ.FieldByIndex(index).Type).Elem()
	if check := checkKinds.visitor(part.Type()); len(inner.groups) > 0 || check != nil && check(part) != nil {
		return errWhole
	}
	if err := inner.reserve(index); err != nil {
		return err
	}
	if len(inner.shown) == 0 {
		c.hide(position)
		return nil
	}
	f.omittable = f.omittable || !slices.ContainsFunc(inner.shown, func(i int) bool { return inner.fields[i].isRequired() })
	reserved := *f
	f.codec.fromText = func(text []byte) ([]byte, error) {
		if !json.Valid(text) {
			return nil, fmt.Errorf("is %.40q, not an object in JSON", text)
		}
		return reserved.fromJSON(bytes.Trim(text, jsonwire.Space))
	}
	return nil
}

// fromJSON returns the argument for valid JSON of the field's type.
func (f *field) fromJSON(raw []byte) ([]byte, error) {
	if f.partial == nil {
		return f.codec.fromJSON(jsonDecoder{}, f.typ, raw)
	}
	v := reflect.New(f.typ).Elem()
	if err := new(jsonDecoder).decodeStruct(f.partial, v, jsonwire.Value{Raw: raw}); err != nil {
		return nil, err
	}
	return f.codec.tryFormat(v)
}

func (f *field) isRequired() bool { return !f.optional && !f.omittable }

// RequiresJSON reports whether the JSON must have a field. An unmarshaler may require any.
func (p *Partial) RequiresJSON() bool {
	return slices.ContainsFunc(p.shown, func(i int) bool { return p.fields[i].grouped || p.fields[i].isRequired() })
}

// checkGroups finds the reserved fields in groups. It drops the groups of which nothing is left.
func (p *Partial) checkGroups() error {
	var kept []group
	for _, g := range p.groups {
		var reserved []int
		left := false
		for i := g.first; i < g.end; i++ {
			if p.set[i] {
				reserved = append(reserved, i)
			}
			left = left || !p.fields[i].hidden
		}
		if len(reserved) > 0 && !left {
			continue
		}
		if len(reserved) > 0 && (g.isMember() || OwnSchema(g.typ) != nil) {
			return fmt.Errorf("field %s is part of the JSON that %s defines for itself: move the field out of that type",
				p.fields[reserved[0]].goName, g.typ)
		}
		kept, p.withheld = append(kept, g), append(p.withheld, reserved...)
	}
	p.groups = kept
	return nil
}

// TakesNothing reports whether some fields are reserved, and none is left for the JSON.
func (p *Partial) TakesNothing() bool {
	hasReserved := len(p.Path.shown) > 0 || slices.Contains(p.set, true)
	return hasReserved && len(p.shown) == 0
}

// checkWithheld refuses a member that names a reserved field which an unmarshaler can reach.
func (p *Partial) checkWithheld(operation string, object jsonwire.Value) error {
	if len(p.withheld) == 0 {
		return nil
	}
	given, err := object.Fields()
	if err != nil {
		return objectError(err)
	}
	// An unmarshaler gets all members that no other field takes, and encoding/json ignores case.
	for _, name := range slices.Sorted(maps.Keys(given)) {
		namesField := func(i int) bool {
			return strings.EqualFold(name, p.fields[i].name) || strings.EqualFold(name, p.fields[i].standardName)
		}
		if slices.ContainsFunc(p.withheld, namesField) && !slices.ContainsFunc(p.shown, namesField) {
			return errorf(name, "field %.64q is not known: %s takes %s", name, operation, p.Usage())
		}
	}
	return nil
}

// padded returns a copy of arguments with one element for each field.
func (p *Partial) padded(list [][]byte) [][]byte {
	all := make([][]byte, len(p.fields))
	copy(all, withoutMark(list))
	return all
}
