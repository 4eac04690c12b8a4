package codec

import (
	"reflect"
	"time"
	"unsafe"

	"github.com/quorate/quorate/internal/types/gotype"
)

// Normalize changes v to what Read would make of its bytes, without encoding it: empty slices become nil, nil maps become empty,
// and times are in UTC. It leaves adapted values, and fields that are not stored, as they are.
func (f Value) Normalize(v reflect.Value) { f.plan.normalize(addressOf(v, f.plan.typ)) }

func (p *plan) normalize(at unsafe.Pointer) {
	switch p.class {
	case gotype.Bytes:
		if _, length := sliceAt(at); length == 0 {
			*(*[]byte)(at) = nil
		}
	case gotype.Time:
		*(*time.Time)(at) = (*time.Time)(at).UTC()
	case gotype.Struct:
		for i := range p.fields {
			p.fields[i].normalize(unsafe.Add(at, p.fields[i].offset))
		}
	case gotype.Pointer:
		if target := *(*unsafe.Pointer)(at); target != nil {
			p.element.normalize(target)
		}
	case gotype.Array:
		p.element.normalizeElements(at, p.length)
	case gotype.Slice:
		first, length := sliceAt(at)
		p.element.normalizeElements(first, length)
		if length == 0 {
			p.at(at).SetZero()
		}
	case gotype.Map:
		p.normalizeMap(p.at(at))
	}
}

func (p *plan) normalizeElements(first unsafe.Pointer, length int) {
	for i := range length {
		p.normalize(p.index(first, i))
	}
}

func (p *plan) normalizeMap(m reflect.Value) {
	if m.IsNil() {
		m.Set(reflect.MakeMap(p.typ))
		return
	}
	e := p.entries.take()
	defer p.entries.release(e)
	for entries := m.MapRange(); entries.Next(); {
		e.key.SetIterKey(entries)
		e.element.SetIterValue(entries)
		p.element.normalize(e.elementAt)
		m.SetMapIndex(e.key, e.element)
	}
}
