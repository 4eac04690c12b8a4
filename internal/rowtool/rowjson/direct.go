package rowjson

import (
	"bytes"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/core/keyjson"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Direct writes many lines of one table. Codec.AppendLine reads the JSON of each row back, to see whether it loses something, and
// that is nine tenths of its cost. For most types the answer is known beforehand, or depends on a few values in the row. Direct
// tests only those, and leaves any row about which it is not sure to the Codec. One goroutine uses it.
type Direct struct {
	table    *typed
	ownJSON  bool
	key, row directPart
	reader   codec.Reader
	encoded  []byte
}

// directBytesMax bounds the rows of Direct, so that they are far from every limit of the reader of JSON.
const directBytesMax = 16 << 10

// NewDirect returns a Direct, or nil if it could write no row of the table.
func NewDirect(table Codec, p Purpose) *Direct {
	t, isTyped := table.(*typed)
	if !isTyped || reflect.PointerTo(t.rowType).Implements(reflect.TypeFor[core.TextRow]()) {
		return nil
	}
	d := &Direct{table: t, ownJSON: p != ForDisplay && !(gotype.ShownAsStored(t.keyType) && gotype.ShownAsStored(t.rowType))}
	if !d.key.plan(t.keyType, p) || !d.row.plan(t.rowType, p) {
		return nil
	}
	return d
}

// AppendLine appends what Codec.AppendLine would, and reports whether it could.
func (d *Direct) AppendLine(dst, key, stored []byte) (line []byte, written bool) {
	if len(stored) > directBytesMax {
		return nil, false
	}
	d.row.value.SetZero()
	if d.table.row.Read(&d.reader, stored, d.row.value) != nil {
		return nil, false
	}
	// The row may end with fields that only a newer release knows.
	var err error
	if d.encoded, err = d.table.row.Append(d.encoded[:0], d.row.value, nil); err != nil || !bytes.Equal(d.encoded, stored) {
		return nil, false
	}
	if d.ownJSON {
		dst = append(dst, `,"own_json":true`...)
	}
	if dst, written = d.key.appendKey(dst, d.table.key, key); !written {
		return nil, false
	}
	return d.row.append(append(dst, `,"row":`...))
}

// KeyWriter returns Codec.AppendKey for many keys that have no rows. One goroutine uses it.
func KeyWriter(keyType reflect.Type, plan codec.Key, p Purpose) func(dst, key []byte) []byte {
	table := Typed(keyType, reflect.TypeFor[struct{}](), plan, nil)
	var direct directPart
	isDirect := direct.plan(keyType, p)
	return func(dst, key []byte) []byte {
		if isDirect {
			if line, written := direct.appendKey(dst, plan, key); written {
				return line
			}
		}
		return table.AppendKey(dst, key, p)
	}
}

// directPart writes the keys or the rows of a Direct.
type directPart struct {
	value   reflect.Value // the current key or row
	isExact exactness
	write   func(dst []byte, value any) ([]byte, error)
}

// plan prepares the part for a type, and reports whether it could write any value.
func (d *directPart) plan(t reflect.Type, p Purpose) (ok bool) {
	d.value, d.write = reflect.New(t).Elem(), p.Append
	d.isExact, ok = exactnessOf(t, p)
	return ok
}

func (d *directPart) appendKey(dst []byte, plan codec.Key, key []byte) (line []byte, written bool) {
	d.value.SetZero()
	if rest, ok := plan.Read(d.value, key); !ok || len(rest) > 0 {
		return nil, false
	}
	return d.append(append(dst, `,"key":`...))
}

func (d *directPart) append(dst []byte) (line []byte, written bool) {
	if d.isExact != nil && !d.isExact(d.value) {
		return nil, false
	}
	line, err := d.write(dst, d.value.Interface())
	return line, err == nil
}

// exactness reports whether the JSON of a value is sure to be read back as that value. It is nil if that holds for all values.
type exactness func(reflect.Value) bool

// exactnessOf returns the exactness of a type. ok is false if only reading the whole JSON back can tell.
func exactnessOf(t reflect.Type, p Purpose) (_ exactness, ok bool) {
	own := gotype.Of(t)
	if own.Methods != nil || own.Unmarshaler != nil || own.Export != nil {
		isConstant := own.Class.IsInteger() || own.Class == gotype.String
		return exactnessOfConstants(t, p), isConstant
	}
	switch own.Class {
	case gotype.Bool, gotype.Int, gotype.Uint, gotype.Duration, gotype.String:
		return nil, true
	case gotype.Time:
		return nil, t == reflect.TypeFor[time.Time]() // a time that has no JSON fails to be written
	case gotype.Float:
		return isOrdinaryFloat, true
	case gotype.Bytes, gotype.ByteArray:
		return nil, t.Elem() == reflect.TypeFor[byte]()
	case gotype.Pointer, gotype.Slice, gotype.Array, gotype.Map:
		return exactnessOfElements(t, p)
	case gotype.Struct:
		return exactnessOfFields(t, p)
	}
	return nil, false
}

func isOrdinaryFloat(v reflect.Value) bool {
	f := v.Float()
	isNegativeZero := f == 0 && math.Signbit(f)
	return !math.IsNaN(f) && !math.IsInf(f, 0) && !isNegativeZero
}

// constantsMax bounds the values of one type whose answer a Direct remembers.
const constantsMax = 256

// exactnessOfConstants is for an integer or string with marshaling methods. Most are enumerations, so each value is tested once.
func exactnessOfConstants(t reflect.Type, p Purpose) exactness {
	holder := reflect.StructOf([]reflect.StructField{{Name: "Row", Type: t}})
	readsBack := func(v reflect.Value) bool {
		text, err := p.Append(nil, v.Interface())
		if err != nil || string(text) == "null" { // a pointer to the value would be read as nil
			return false
		}
		for _, origin := range []args.Origin{args.FromExport, args.FromCaller} {
			if again, err := keyjson.FromJSON(holder, "row", text, origin); err != nil || !again.Equal(v) {
				return false
			}
		}
		return true
	}
	known := make(map[any]bool)
	return func(v reflect.Value) bool {
		value := v.Interface()
		exact, found := known[value]
		if !found {
			if exact = readsBack(v); len(known) < constantsMax {
				known[value] = exact
			}
		}
		return exact
	}
}

func exactnessOfElements(t reflect.Type, p Purpose) (exactness, bool) {
	element, ok := exactnessOf(t.Elem(), p)
	switch t.Kind() {
	case reflect.Pointer:
		ok = ok && t.Elem().Kind() != reflect.Pointer // null would stand for two values
	case reflect.Map:
		key, hasPlainKeys := exactnessOf(t.Key(), p)
		class := gotype.Of(t.Key()).Class
		ok = ok && hasPlainKeys && key == nil && (class == gotype.String || class == gotype.Int || class == gotype.Uint)
	}
	if element == nil || !ok {
		return nil, ok
	}
	if t.Kind() == reflect.Pointer {
		return func(v reflect.Value) bool { return v.IsNil() || element(v.Elem()) }, true
	}
	return func(v reflect.Value) bool {
		for _, one := range v.Seq2() {
			if !element(one) {
				return false
			}
		}
		return true
	}, true
}

func exactnessOfFields(t reflect.Type, p Purpose) (exactness, bool) {
	var tests []exactness
	for _, f := range jsonwire.StoredFields(t) {
		field, ok := exactnessOf(f.Type, p)
		isInMarshaled := gotype.HidingPath(t, f) != nil || gotype.ReadingPath(t, f) != nil
		if !ok || f.Hidden || isInMarshaled || !hasHarmlessOptions(f, field) {
			return nil, false
		}
		if field != nil {
			tests = append(tests, func(v reflect.Value) bool { return field(v.FieldByIndex(f.Index)) })
		}
	}
	if tests == nil {
		return nil, true
	}
	return func(v reflect.Value) bool {
		return !slices.ContainsFunc(tests, func(isExact exactness) bool { return !isExact(v) })
	}, true
}

// hasHarmlessOptions reports whether the options in the json tag of a field lose nothing. An omitted field is read as zero, so a
// method IsZero of the user must not decide what is omitted.
func hasHarmlessOptions(f jsonwire.Field, field exactness) bool {
	zeroer := reflect.TypeFor[interface{ IsZero() bool }]()
	hasOwnZero := f.Type != reflect.TypeFor[time.Time]() && (f.Type.Implements(zeroer) || reflect.PointerTo(f.Type).Implements(zeroer))
	isPlainInteger := field == nil && gotype.Of(f.Type).Class.IsInteger()
	return !(f.OmitZero && hasOwnZero) && (!f.Quoted || isPlainInteger)
}
