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
	// shown is set in the plans of Show. They only encode.
	shown bool
	// marshaled is set in a plan of Show if the type has marshaling methods.
	marshaled bool
	// element is the plan of what a pointer points to, of the elements of a slice, array or map, or of what an adapter stores.
	element *plan
	adapter *gotype.Adapter
	// fields and hidden are the stored fields of a struct. The hidden ones are tagged quorate:"store", and Show has none.
	fields, hidden []fieldPlan
	// embedsMarshaler is set in a plan of Show if the marshaler of an embedded struct may replace some fields.
	embedsMarshaler bool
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
}

// exactPlans and shownPlans cache the results of planOf.
var exactPlans, shownPlans sync.Map // reflect.Type to *plan

// planOf returns the plan of a type for Show if shown is true, and otherwise for Of and Into.
func planOf(t reflect.Type, shown bool) *plan {
	plans := &exactPlans
	if shown {
		plans = &shownPlans
	}
	if known, ok := plans.Load(t); ok {
		return known.(*plan)
	}
	known, _ := plans.LoadOrStore(t, planner{shown, make(map[reflect.Type]*plan)}.plan(t))
	return known.(*plan)
}

// planner makes the plans of a type and of the types in it.
type planner struct {
	shown bool
	// begun lets a type contain itself. CheckType refuses such a type, but Of and Into do not.
	begun map[reflect.Type]*plan
}

func (m planner) plan(t reflect.Type) *plan {
	if p, ok := m.begun[t]; ok {
		return p
	}
	class, own := gotype.Classify(t)
	p := &plan{typ: t, class: class, shown: m.shown, marshaled: m.shown && gotype.Of(t).Methods != nil, fixedBytes: scalarBytes[class]}
	m.begun[t] = p
	switch class {
	case gotype.Adapted:
		p.adapter = own.Adapter
		p.element = m.plan(own.Adapter.Stored)
	case gotype.Pointer, gotype.Bytes, gotype.Slice, gotype.Array, gotype.ByteArray, gotype.Map:
		p.element = m.plan(t.Elem())
	case gotype.Struct:
		p.fields = m.fields(own.Shown)
		if m.shown {
			p.embedsMarshaler = slices.ContainsFunc(own.Shown, func(f jsonwire.Field) bool { return gotype.HidingPath(t, f) != nil })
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
	}
	return plans
}
