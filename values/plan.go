package values

import (
	"reflect"
	"slices"
	"sync"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// plan is what encoding and decoding need to know about a type. It is made once for the type, and is immutable from then on.
type plan struct {
	typ   reflect.Type
	class gotype.Class
	// shown is set in the plans of Show, and exported in those for exports, which are shown too. They only encode.
	shown, exported bool
	// marshaled is set in a plan of Show if the type has a marshaler.
	marshaled bool
	// isText is set for a string that JSON must write as a string, even if it is not UTF-8.
	isText bool
	// element is the plan of what a pointer points to, of the elements of a slice, array or map, or of what an adapter stores.
	element *plan
	adapter *gotype.Adapter
	// fields and hidden are the stored fields of a struct. The hidden ones are tagged quorate:"store", and Show has none.
	fields, hidden []fieldPlan
	// embedsMarshaler is set in a plan of Show if the marshaler of an embedded struct may replace some fields.
	embedsMarshaler bool
	// hasOptions is set in a plan of Show if a field may be omitted or is quoted.
	hasOptions bool
	// fixedBytes bounds the size of every value of the type. It is 0 if the size varies.
	fixedBytes int
}

// fieldPlan is a field of a struct.
type fieldPlan struct {
	*plan
	index []int
	name  string
	// encodedName is the name as an element.
	encodedName string
	// jsonPrefix is what precedes the value in JSON, if the field has the same position there.
	jsonPrefix string
	// quoted is the option string. omits is nil unless the plan is of Show, and the field has omitempty or omitzero.
	quoted bool
	omits  func(reflect.Value) bool
}

// These maps cache plans.
var exactPlans, shownPlans, losslessPlans, exportPlans sync.Map // reflect.Type to *plan

// planOf returns the plan of a type for Show if shown is true, and otherwise for Of and Into.
func planOf(t reflect.Type, shown bool) *plan {
	if shown {
		return planner{shown: true}.cached(&shownPlans, t)
	}
	return planner{}.cached(&exactPlans, t)
}

func (m planner) cached(plans *sync.Map, t reflect.Type) *plan {
	if known, ok := plans.Load(t); ok {
		return known.(*plan)
	}
	m.begun = make(map[reflect.Type]*plan)
	known, _ := plans.LoadOrStore(t, m.plan(t))
	return known.(*plan)
}

// appendJSON appends the JSON of a Go value by a plan of m, which is cached in plans.
func (m planner) appendJSON(dst []byte, plans *sync.Map, value any) ([]byte, error) {
	r := reflect.ValueOf(value)
	v, err := m.cached(plans, r.Type()).pack(r)
	if err != nil {
		return nil, err
	}
	return v.AppendJSON(dst)
}

// planner makes the plans of a type and of the types in it.
type planner struct {
	shown, exported bool
	// lossless writes a string that is not UTF-8 in base64.
	lossless bool
	// begun lets a type contain itself. CheckType refuses such a type, but Of and Into do not.
	begun map[reflect.Type]*plan
}

func (m planner) plan(t reflect.Type) *plan {
	if p, ok := m.begun[t]; ok {
		return p
	}
	class, own := gotype.Classify(t)
	p := &plan{typ: t, class: class, shown: m.shown, exported: m.exported, fixedBytes: scalarBytes[class]}
	p.marshaled = m.shown && gotype.Of(t).Methods != nil && (!m.exported || exportsByMethods(t))
	p.isText = !m.lossless && gotype.IsText(t)
	m.begun[t] = p
	switch class {
	case gotype.Adapted:
		p.adapter = own.Adapter
		p.element = m.plan(own.Adapter.Stored)
		if p.element.isText { // it may be the output of MarshalBinary
			binary := *p.element
			binary.isText, p.element = false, &binary
		}
	case gotype.Pointer, gotype.Bytes, gotype.Slice, gotype.Array, gotype.ByteArray, gotype.Map:
		p.element = m.plan(t.Elem())
	case gotype.Struct:
		p.fields = m.fields(own.Shown)
		if m.shown {
			p.embedsMarshaler = slices.ContainsFunc(own.Shown, func(f jsonwire.Field) bool { return gotype.HidingPath(t, f) != nil })
			p.hasOptions = slices.ContainsFunc(p.fields, func(f fieldPlan) bool { return f.quoted || f.omits != nil })
		} else {
			p.hidden = m.fields(own.Hidden)
		}
	}
	return p
}

func (m planner) fields(fields []jsonwire.Field) []fieldPlan {
	plans := make([]fieldPlan, len(fields))
	for i, f := range fields {
		name := append(appendHead(nil, KindBytes, len(f.JSON)), f.JSON...)
		plans[i] = fieldPlan{plan: m.plan(f.Type), index: f.Index, name: f.JSON, encodedName: string(name)}
		plans[i].jsonPrefix = string(appendMemberPrefix(nil, i, f.JSON))
		plans[i].quoted = !m.exported && gotype.WritesQuoted(f)
		if m.shown && !m.exported {
			plans[i].omits = gotype.Omitter(f)
		}
	}
	return plans
}

// stored returns the plan of what a pointer points to or an adapter stores, at any depth, and otherwise p, which may be nil.
func (p *plan) stored() *plan {
	for p != nil && (p.class == gotype.Pointer || p.class == gotype.Adapted) {
		p = p.element
	}
	return p
}

// part returns the plan of the element at a position of a list or map that has the plan p, and with a name if it is a map. Both
// plans may be nil.
func (p *plan) part(position int, name string) *plan {
	switch p = p.stored(); {
	case p == nil:
		return nil
	case p.class != gotype.Struct:
		return p.element
	case position < len(p.fields) && p.fields[position].name == name:
		return p.fields[position].plan
	}
	if at := slices.IndexFunc(p.fields, func(f fieldPlan) bool { return f.name == name }); at >= 0 {
		return p.fields[at].plan
	}
	return nil // the result is from another release
}

// wantsText reports whether a value with the plan p, which may be nil, is a string in JSON whatever its bytes are.
func (p *plan) wantsText() bool {
	for p != nil && p.class == gotype.Pointer {
		p = p.element
	}
	return p != nil && p.isText
}
