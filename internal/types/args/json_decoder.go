package args

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// jsonPlan is what the decoder must know of a Go type. It is made once for the type, so a value costs no lookup. It is immutable.
type jsonPlan struct {
	typ reflect.Type
	own *gotype.Type
	// inner is the plan of the stored type of an adapter, or of the elements of a pointer, list or map.
	inner *jsonPlan
	// scalar is nil unless the type is a scalar, and fields unless it is a struct.
	scalar *typeCodec
	fields *StructCodec
	// err is the error of the codec of such a type.
	err error
	// mustBeList and mayBeList are for a slice of bytes: see IsReadAsList and IsNamedBytes.
	mustBeList, mayBeList bool
	// declaresHidden is gotype.DeclaresHidden of a type with an adapter.
	declaresHidden bool
	// lacksTags means that lacksTag holds for a stored field at any depth.
	lacksTags bool
}

// jsonPlans caches the plan of each type, as structCodecs does.
var jsonPlans sync.Map // reflect.Type to *jsonPlan

// jsonPlanOf returns the plan of a type that values.CheckType accepts. No such type contains itself.
func jsonPlanOf(t reflect.Type) *jsonPlan {
	if cached, ok := jsonPlans.Load(t); ok {
		return cached.(*jsonPlan)
	}
	p := &jsonPlan{typ: t, own: gotype.Of(t), mustBeList: IsReadAsList(t)}
	p.lacksTags = p.own.Adapter == nil && gotype.DeclaresField(t, lacksTag)
	p.mayBeList = p.mustBeList || IsNamedBytes(t)
	switch class := p.own.Class; {
	case class == gotype.Adapted:
		p.inner, p.declaresHidden = jsonPlanOf(p.own.Adapter.Stored), gotype.DeclaresHidden(t)
	case class == gotype.Struct:
		p.fields, p.err = CodecOf(t)
	case class.IsScalar():
		p.scalar = new(typeCodec)
		*p.scalar, p.err = typeCodecOf(t)
		if p.mayBeList {
			p.inner = jsonPlanOf(t.Elem())
		}
	default:
		p.inner = jsonPlanOf(t.Elem())
	}
	jsonPlans.Store(t, p)
	return p
}

// jsonDecoder sets Go values from JSON. It refuses what it does not understand.
type jsonDecoder struct {
	elements int  // those of all lists and maps, up to CountMax
	stored   bool // no field is required
	compares bool // the value is what a condition expects
	origin   Origin
	gaps     *Gaps // nil unless a row must be complete
	// arena is nil until there are enough elements to fill it with strings.
	arena *stringArena
	// room has the members of the structs that are being read, from the outermost to the innermost.
	room []jsonwire.Value
}

// arenaElementsMin is the number of elements from which a decoder takes strings from an arena.
const arenaElementsMin = 32

// decode sets v, which is zero.
func (d *jsonDecoder) decode(v reflect.Value, value jsonwire.Value) error {
	return d.decodeAs(jsonPlanOf(v.Type()), v, value)
}

// decodeAs is decode with the plan of the type of v.
func (d *jsonDecoder) decodeAs(p *jsonPlan, v reflect.Value, value jsonwire.Value) error {
	switch {
	case d.origin != FromCaller:
		return d.decodeExported(p, v, value)
	case p.own.Unmarshaler != nil:
		return unmarshal(v, value.Raw)
	case p.mustBeList, p.mayBeList && value.Raw[0] == '[':
		return d.decodeList(p, v, value)
	case p.own.Methods != nil:
		return d.decodeDespiteMarshaler(p, v, value)
	}
	return d.decodePlain(p, v, value)
}

// decodePlain is decodeAs without the unmarshaler of the type of v.
func (d *jsonDecoder) decodePlain(p *jsonPlan, v reflect.Value, value jsonwire.Value) error {
	if p.err != nil {
		return p.err
	}
	switch p.own.Class {
	case gotype.Adapted:
		stored := reflect.New(p.inner.typ).Elem()
		if err := d.decodeAs(p.inner, stored, value); err != nil {
			return err
		}
		if err := p.own.Adapter.From(stored, v); err != nil || d.stored || !p.declaresHidden {
			return err
		}
		if name := gotype.SetHidden(v); name != "" { // the stored form has no fields that JSON could omit
			return errSetsHidden(name)
		}
		return nil
	case gotype.Pointer:
		if value.IsNull() {
			return nil
		}
		v.Set(reflect.New(p.inner.typ))
		return d.decodeAs(p.inner, v.Elem(), value)
	case gotype.Slice, gotype.Array, gotype.ByteArray:
		return d.decodeList(p, v, value)
	case gotype.Map:
		return d.decodeMap(p, v, value)
	case gotype.Struct:
		if value.IsNull() && IsEmptyStruct(p.typ) {
			return nil
		}
		return d.decodeStruct(p.fields, v, value)
	}
	if d.stored && p.typ == hardwareAddrType {
		// Stored(v0.5.0): that release may have stored the text of an address. Its export must restore the same row
		// and key.
		return setBytes(v, value, d.arena)
	}
	return p.scalar.setJSON(v, value, d.arena)
}

// IsEmptyStruct reports whether a type is a struct without fields. Such a result is null in JSON,
// so an argument may be null too.
func IsEmptyStruct(t reflect.Type) bool { return t.Kind() == reflect.Struct && t.NumField() == 0 }

// nestedObjectError returns the error of a value whose members cannot be read.
func nestedObjectError(value jsonwire.Value, err error) error {
	if len(value.Raw) == 0 || value.Raw[0] != '{' {
		return fmt.Errorf("is %s, not an object", jsonwire.Describe(value.Raw))
	}
	if duplicate, ok := errors.AsType[*jsonwire.DuplicateFieldError](err); ok {
		return AtPath(duplicate.Name, ErrDuplicate)
	}
	if errors.Is(err, jsonwire.ErrCount) {
		return err
	}
	return fmt.Errorf("is not understood: %w", err)
}

// ErrDuplicate continues the name of a member that an object has twice.
var ErrDuplicate = errors.New("is given twice")

// count refuses more elements than an argument may have.
func (d *jsonDecoder) count(more int) error {
	if d.elements += more; d.elements > CountMax {
		return jsonwire.ErrCount
	}
	if d.arena == nil && d.elements >= arenaElementsMin {
		d.arena = new(stringArena)
	}
	return nil
}

func (d *jsonDecoder) decodeList(p *jsonPlan, v reflect.Value, value jsonwire.Value) error {
	elements, err := value.Elements()
	if err != nil {
		return err
	}
	switch {
	case v.Kind() == reflect.Array:
		if v.Len() != elements.Len {
			return fmt.Errorf("has %d elements, not %d", elements.Len, v.Len())
		}
	case elements.Len == 0:
		v.Set(reflect.MakeSlice(p.typ, 0, 0))
	default:
		if err := d.count(elements.Len); err != nil {
			return err
		}
		// Unlike MakeSlice, Grow allocates only the elements.
		v.SetZero()
		v.Grow(elements.Len)
		v.SetLen(elements.Len)
	}
	for i := range elements.Len {
		if err := d.decodeAs(p.inner, v.Index(i), elements.Next()); err != nil {
			return AtPath(fmt.Sprintf("[%d]", i), err)
		}
	}
	return nil
}

func (d *jsonDecoder) decodeMap(p *jsonPlan, v reflect.Value, value jsonwire.Value) error {
	given, err := value.Fields()
	if err != nil {
		return nestedObjectError(value, err)
	}
	if err := d.count(len(given)); err != nil {
		return err
	}
	v.Set(reflect.MakeMapWithSize(p.typ, len(given)))
	key, element := reflect.New(p.typ.Key()).Elem(), reflect.New(p.inner.typ).Elem()
	namesKeys := gotype.Of(key.Type()).NamesKeys()
	for _, name := range slices.Sorted(maps.Keys(given)) { // of several errors always the same one
		key.SetZero()
		element.SetZero()
		if err := d.setKey(key, jsonwire.KeyOfName(name)); err != nil {
			return fmt.Errorf("has the key %.40q, which is not a valid %s", name, key.Type())
		}
		if namesKeys {
			if err := d.checkDates(key); err != nil {
				return AtPath(name, err)
			}
		}
		if v.MapIndex(key).IsValid() { // such as 1 and 01
			return AtPath(name, ErrDuplicate)
		}
		if err := d.decodeAs(p.inner, element, given[name]); err != nil {
			return AtPath(name, err)
		}
		v.SetMapIndex(key, element)
	}
	return nil
}

// decodeStruct sets a struct inside an argument or a row.
func (d *jsonDecoder) decodeStruct(c *StructCodec, v reflect.Value, value jsonwire.Value) error {
	outer := len(d.room)
	d.room = append(d.room, make([]jsonwire.Value, len(c.fields))...)
	defer func() { d.room = d.room[:outer] }()
	// An inner struct may move d.room. That is harmless, because given is complete by then.
	given := c.newMembers(d.room[outer:], d.readsGroups(c))
	if err := given.addAll(value); err != nil {
		return nestedObjectError(value, err)
	}
	return d.decodeFields(&given, v, nil)
}

// readsGroups reports whether unmarshalers read the groups of a struct that is no body. Such a struct gets here only without
// its own unmarshaler, so that leaves the unmarshalers of embedded structs.
func (d *jsonDecoder) readsGroups(c *StructCodec) bool {
	return d.origin == FromCaller && len(c.groups) > 0 && c.groups[0].name != ""
}

// decodeFields sets the fields of a struct. body is nil, or the object that has the given members, and that the struct's own
// unmarshaler reads.
func (d *jsonDecoder) decodeFields(given *members, v reflect.Value, body []byte) error {
	c := given.codec
	if d.gaps != nil {
		if err := d.gaps.check(given); err != nil {
			return err
		}
	}
	for _, i := range c.shown {
		f := &c.fields[i]
		if f.grouped && given.withGroups {
			continue
		}
		if given.operation != "" {
			d.elements = 0 // each argument has its own limit
		}
		if err := d.decodeField(f, v.FieldByIndex(f.index), &given.fields[i]); err == errMissing {
			return AtPath(f.name, fmt.Errorf("is missing: %s", given.usage()))
		} else if err != nil {
			return AtPath(f.name, err)
		}
	}
	if given.withGroups {
		if err := c.readGroups(v, given.others, body, d.stored); err != nil {
			return err
		}
	}
	if name, found := given.firstOther(); found {
		err := fmt.Errorf("is not known: %s", given.usage())
		if d.stored {
			err = fmt.Errorf("%w; if the field was renamed, tag it `json:%.64q`, or rename it in the file", err, name)
		}
		return AtPath(name, err)
	}
	return nil
}

// errMissing means that an object lacks a required field.
var errMissing = errors.New("is missing")

// decodeField sets a field from its member, which may be missing. It sets the member to zero if it means the same as a missing one.
func (d *jsonDecoder) decodeField(f *field, to reflect.Value, member *jsonwire.Value) (err error) {
	if d.origin == FromCaller {
		*member, err = f.member(*member)
	} else {
		*member, err = f.exportedMember(*member)
	}
	switch value := *member; {
	case err != nil:
		return err
	case value.Raw != nil && f.partial != nil:
		return d.decodeStruct(f.partial, to, value)
	case value.Raw != nil:
		return d.decodeAs(f.plan, to, value)
	case f.isRequired() && !d.stored:
		return errMissing
	}
	return nil
}
