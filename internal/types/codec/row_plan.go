package codec

import (
	"reflect"
	"slices"
	"sync"
	"unsafe"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// plan says how one type in a row is encoded and decoded. It is made once, and is immutable from then on. row_read.go and
// row_append.go carry it out, and row.go describes the format.
type plan struct {
	variableType
	// textFollows is true if a string may follow the value in its row.
	textFollows bool
	// hasText is true if the value may contain a string.
	hasText bool
	// hasMaps is true if the zero value contains a map, which must be made if the value is missing.
	hasMaps bool

	// element is the plan for the elements of a list or map, the target of a pointer, or what an adapter stores.
	element *plan
	length  int             // of an array
	fields  Row             // of a struct
	adapter *gotype.Adapter // of an adapted type
	entries *entryPlan      // of a map
}

// entryPlan is the part of a plan that only maps have.
type entryPlan struct {
	key *plan
	// byBytes is true if the keys are ordered by their encoding, and not by their value.
	byBytes bool
	// pool holds *entry.
	pool sync.Pool
}

// entry is the variables through which the entries of a map pass, since those have no address. All are zero in the pool.
type entry struct {
	key, element, lastKey reflect.Value
	keyAt, elementAt      unsafe.Pointer
}

// rowField is a field of a struct, or the whole row if it is not a struct.
type rowField struct {
	plan
	offset uintptr
	name   string       // empty for the whole row
	owner  reflect.Type // of the struct, or of the whole row
}

// rowOf is RowOf for a type that values.CheckType accepts.
func rowOf(t reflect.Type) Row {
	p := planOf(t, false)
	if p.class == gotype.Struct {
		return p.fields
	}
	return Row{{plan: *p, owner: t}}
}

func planOf(t reflect.Type, textFollows bool) *plan {
	p := &plan{variableType: variableTypeOf(t), textFollows: textFollows}
	switch p.class {
	case gotype.String, gotype.Value:
		p.hasText = true
	case gotype.Struct:
		p.planFields()
	case gotype.Adapted:
		p.adapter = gotype.Keeping(t)
		p.element = planOf(p.adapter.Stored, textFollows)
	case gotype.Pointer:
		p.element = planOf(t.Elem(), textFollows)
	case gotype.Slice:
		p.element = planOf(t.Elem(), true)
	case gotype.Array:
		p.element, p.length = planOf(t.Elem(), true), t.Len()
		p.hasMaps = p.element.hasMaps
	case gotype.Map:
		p.element, p.entries = planOf(t.Elem(), true), entryPlanOf(t)
		p.hasMaps, p.hasText = true, p.entries.key.hasText
	}
	if p.element != nil && p.element.hasText {
		p.hasText = true
	}
	return p
}

// planFields plans the stored fields of a struct. It begins with the last, to know what follows each.
func (p *plan) planFields() {
	for i := p.typ.NumField() - 1; i >= 0; i-- {
		f := p.typ.Field(i)
		if !jsonwire.Stored(f) {
			continue
		}
		field := planOf(f.Type, p.textFollows || p.hasText)
		p.hasText = p.hasText || field.hasText
		p.hasMaps = p.hasMaps || field.hasMaps
		p.fields = append(p.fields, rowField{plan: *field, offset: f.Offset, name: f.Name, owner: p.typ})
	}
	slices.Reverse(p.fields)
}

func entryPlanOf(t reflect.Type) *entryPlan {
	key := planOf(t.Key(), true)
	entries := &entryPlan{key: key, byBytes: key.class != gotype.String && !key.class.IsInteger()}
	entries.pool.New = func() any {
		key, element := reflect.New(t.Key()), reflect.New(t.Elem())
		return &entry{
			key: key.Elem(), element: element.Elem(), lastKey: reflect.New(t.Key()).Elem(),
			keyAt: key.UnsafePointer(), elementAt: element.UnsafePointer(),
		}
	}
	return entries
}

func (p *entryPlan) take() *entry { return p.pool.Get().(*entry) }

func (p *entryPlan) release(e *entry) {
	e.key.SetZero()
	e.element.SetZero()
	e.lastKey.SetZero()
	p.pool.Put(e)
}
