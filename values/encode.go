package values

import (
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/packed/layout"
)

// partBytesMin is the length from which a text becomes a part instead of being copied. A result may repeat one string many
// times, so copies without this bound could exhaust the memory before any limit has seen the result.
const partBytesMin = 256

// encoder turns a Go value into the data and the parts of a packed value.
type encoder struct {
	data  []byte
	parts []Value
	// depth counts the lists and maps that are open, and deepest is its maximum so far.
	depth, deepest int
	// textBytes is the size of the parts that are texts. bytesMax bounds them and the data together, unless it is 0.
	textBytes, bytesMax int
	// hasHidden is true if the data has an entry that Visible omits.
	hasHidden bool
}

// encoders holds empty encoders, for their buffers.
var encoders = sync.Pool{New: func() any { return new(encoder) }}

// keptBytesMax bounds the buffers of an encoder in the pool. The largest page fits.
const keptBytesMax = 6 << 20

// pack converts a value of the type of the plan. A list or map is packed, unless it was a Value already.
func (p *plan) pack(r reflect.Value) (Value, error) { return p.packAtMost(r, 0) }

// packAtMost is pack, but fails with layout.ErrTooLarge at the first element of a list or map that exceeds a size, unless that is 0.
func (p *plan) packAtMost(r reflect.Value, bytesMax int) (v Value, err error) {
	e := encoders.Get().(*encoder)
	e.bytesMax = bytesMax
	if err = e.encode(p, r); err == nil {
		v = e.result()
	}
	if cap(e.data)+cap(e.parts)*valueBytes <= keptBytesMax {
		clear(e.parts)
		*e = encoder{data: e.data[:0], parts: e.parts[:0]}
		encoders.Put(e)
	}
	return v, err
}

// result returns what has been encoded. It shares no memory with the encoder.
func (e *encoder) result() Value {
	switch data := string(e.data); data[0] {
	case layout.Part:
		return e.parts[0]
	case layout.List, layout.Map:
		v := newPacked(data, e.parts, e.deepest)
		v.visibleData = !e.hasHidden
		return v
	default:
		kind, num, text, _ := layout.Cut(data)
		return Value{kind: Kind(kind), num: num, text: text}
	}
}

func (e *encoder) encode(p *plan, r reflect.Value) error {
	if p.marshaled {
		if v, ok, err := byMethods(r); ok || err != nil {
			e.value(v)
			return err
		}
	}
	switch p.class {
	case gotype.Bool:
		e.bool(r.Bool())
	case gotype.Int:
		e.number(KindInt, uint64(r.Int()))
	case gotype.Uint:
		e.number(KindUint, r.Uint())
	case gotype.Float:
		f := r.Float()
		if p.shown && r.Kind() == reflect.Float32 {
			f = shortest(f)
		}
		e.number(KindFloat, math.Float64bits(f))
	case gotype.String:
		if text := r.String(); p.shown && p.isText && !utf8.ValidString(text) {
			e.part(Value{kind: KindBytes, form: cutText, text: text})
		} else {
			encodeText(e, text)
		}
	case gotype.Duration:
		encodeText(e, time.Duration(r.Int()).String())
	case gotype.Time:
		return e.time(r)
	case gotype.Value:
		v, _ := reflect.TypeAssert[Value](r)
		e.value(v)
	case gotype.Adapted:
		stored, err := p.adapter.To(r)
		if err != nil {
			return err
		}
		return e.encode(p.element, stored)
	case gotype.Pointer:
		return e.pointer(p, r)
	case gotype.Bytes:
		if p.element.marshaled {
			return e.list(p, r)
		}
		encodeText(e, r.Bytes())
	case gotype.Slice, gotype.Array, gotype.ByteArray:
		return e.list(p, r)
	case gotype.Map:
		return e.entries(p, r)
	case gotype.Struct:
		return e.structure(p, r)
	default:
		return CheckType(p.typ)
	}
	return nil
}

func (e *encoder) none() { e.data = append(e.data, layout.None) }

func (e *encoder) bool(b bool) {
	if b {
		e.data = append(e.data, layout.Bool, 1)
	} else {
		e.data = append(e.data, layout.Bool, 0)
	}
}

func (e *encoder) number(kind Kind, bits uint64) {
	e.data = binary.LittleEndian.AppendUint64(append(e.data, byte(kind)), bits)
}

func encodeText[T string | []byte](e *encoder, text T) {
	if len(text) >= partBytesMin {
		e.part(Bytes(text))
		return
	}
	e.data = append(appendHead(e.data, KindBytes, len(text)), text...)
}

// appendHead appends what precedes the bytes of a text, or the elements of a list or map.
func appendHead(dst []byte, kind Kind, count int) []byte {
	return binary.AppendUvarint(append(dst, byte(kind)), uint64(count))
}

func (e *encoder) part(v Value) {
	e.data = append(e.data, layout.Part)
	e.parts = append(e.parts, v)
	e.textBytes += len(v.text)
}

// element encodes an element of a list or map. Only those can make a value much larger than its Go type.
func (e *encoder) element(p *plan, r reflect.Value) error {
	err := e.encode(p, r)
	if err == nil && e.bytesMax > 0 && len(e.data)+e.textBytes > e.bytesMax {
		return layout.ErrTooLarge
	}
	return err
}

// value encodes a Value. A list or map stays a part: it may be invalid or even contain itself, which the check of a reply finds.
// So does a Value with a form, which the data cannot hold.
func (e *encoder) value(v Value) {
	switch {
	case v.kind >= KindList || v.form != plain:
		e.part(v)
	case v.kind == KindNone:
		e.none()
	case v.kind == KindBool:
		e.bool(v.Bool())
	case v.kind == KindBytes:
		encodeText(e, v.text)
	default:
		e.number(v.kind, v.num)
	}
}

// The times that RFC 3339 can represent are those of the years 0 to 9999. These are seconds since 1970.
const secondsMin, secondsMax = -62_167_219_200, 253_402_300_799

func (e *encoder) time(r reflect.Value) error {
	if r.Type() != timeType {
		r = r.Convert(timeType)
	}
	t, _ := reflect.TypeAssert[time.Time](r)
	t = t.UTC()
	if seconds := t.Unix(); seconds < secondsMin || seconds > secondsMax {
		return fmt.Errorf("a time in the year %d cannot be represented in RFC 3339", t.Year())
	}
	begin := len(e.data) + 2
	e.data = t.AppendFormat(append(e.data, layout.Bytes, 0), time.RFC3339Nano)
	e.data[begin-1] = byte(len(e.data) - begin) // at most 30, so the uvarint is one byte
	return nil
}

// pointer encodes what a pointer points to. A struct without fields is an empty map there, because None is a nil pointer.
func (e *encoder) pointer(p *plan, r reflect.Value) error {
	if r.IsNil() {
		e.none()
		return nil
	}
	begin := len(e.data)
	err := e.encode(p.element, r.Elem())
	if err == nil && e.data[begin] == layout.None && gotype.IsEmpty(p.element.typ, p.shown) {
		e.data = e.data[:begin]
		e.value(Map())
	}
	return err
}

// open begins a list or map, which close ends.
func (e *encoder) open(kind Kind, count int) {
	e.data = appendHead(e.data, kind, count)
	e.depth++
	e.deepest = max(e.deepest, e.depth)
}

func (e *encoder) close() { e.depth-- }

func (e *encoder) list(p *plan, r reflect.Value) error {
	count := r.Len()
	e.open(KindList, count)
	for i := range count {
		if err := e.element(p.element, r.Index(i)); err != nil {
			return err
		}
	}
	e.close()
	return nil
}

func (e *encoder) entries(p *plan, r reflect.Value) (err error) {
	defer gotype.Recover(&err)
	keys := gotype.SortedKeys(r)
	e.open(KindMap, 2*len(keys))
	for _, key := range keys {
		name, err := nameOf(key, p)
		if err != nil {
			return err
		}
		encodeText(e, name)
		if err := e.element(p.element, r.MapIndex(key)); err != nil {
			return err
		}
	}
	e.close()
	return nil
}

func (e *encoder) structure(p *plan, r reflect.Value) error {
	switch {
	case p.embedsMarshaler:
		pairs, err := showEmbedded(p, r)
		e.value(Map(pairs...))
		return err
	case p.hasOptions:
		return e.fieldsWithOptions(p.fields, r)
	case len(p.fields) == 0 && r.NumField() == 0:
		e.none()
		return nil
	case len(p.hidden) > 0:
		return e.structureWithHidden(p, r)
	}
	e.open(KindMap, 2*len(p.fields))
	err := e.fields(p.fields, r)
	e.close()
	return err
}

func (e *encoder) structureWithHidden(p *plan, r reflect.Value) error {
	e.open(KindMap, 2*len(p.fields)+2)
	defer e.close()
	if err := e.fields(p.fields, r); err != nil {
		return err
	}
	e.hasHidden = true
	e.none() // see Visible
	e.open(KindMap, 2*len(p.hidden))
	defer e.close()
	return e.fields(p.hidden, r)
}

// fields encodes the alternating names and values of some fields of a struct.
func (e *encoder) fields(fields []fieldPlan, r reflect.Value) error {
	for i := range fields {
		f := &fields[i]
		e.data = append(e.data, f.encodedName...)
		if err := e.encode(f.plan, r.FieldByIndex(f.index)); err != nil {
			return fmt.Errorf("field %s: %w", f.name, err)
		}
	}
	return nil
}
