package args

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/quorate/quorate/internal/types/codec"
	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/values"
)

// checkInner returns the error of the codecs of what is inside a type that has no plainCodec.
func checkInner(t reflect.Type) (err error) {
	switch adapter := gotype.Of(t).Adapter; {
	case adapter != nil:
		_, err = typeCodecOf(adapter.Stored)
	case t.Kind() == reflect.Struct:
		_, err = CodecOf(t)
	default:
		_, err = typeCodecOf(t.Elem())
	}
	return err
}

// nestedCodec returns the codec of a struct, slice, array, map, adapted type or inner pointer. Its text is JSON;
// that of a pointer is what it points to, and that of an adapted type is what is stored.
func nestedCodec(t reflect.Type) (typeCodec, error) {
	if err := checkInner(t); err != nil {
		return typeCodec{}, err
	}
	stored, check := codec.ValueOf(t), checkKinds.visitor(t)
	c := typeCodec{
		parse: func(to fieldRef, arg []byte, _ *stringArena) error {
			if err := stored.Read(arg, to.Value, CountMax); err != nil || check == nil {
				return err
			}
			return check(to.Value)
		},
		format: func(v reflect.Value) []byte { return encodeNested(stored, v) },
		newer: func(arg []byte) bool {
			return errors.Is(stored.Read(arg, reflect.New(t).Elem(), CountMax), codec.ErrNewer)
		},
	}
	decodeText := func(d jsonDecoder, text []byte) ([]byte, error) {
		if !json.Valid(text) {
			return nil, fmt.Errorf("is %.40q, not %s in JSON", text, withArticle(c.word))
		}
		return c.fromJSON(d, t, text)
	}
	c.fromText = func(text []byte) ([]byte, error) { return decodeText(jsonDecoder{}, text) }
	c.fromDefault = func(text []byte) ([]byte, error) { return decodeText(jsonDecoder{origin: FromPlainExport}, text) }
	switch adapter := gotype.Of(t).Adapter; gotype.ClassOf(t) {
	case gotype.Adapted:
		inner, err := typeCodecOf(adapter.Stored)
		c.word = inner.word
		c.fromText = func(text []byte) ([]byte, error) {
			v, stored := reflect.New(t).Elem(), reflect.New(adapter.Stored).Elem()
			if err := inner.setFromText(stored, text); err != nil {
				return nil, err
			}
			if err := adapter.From(stored, v); err != nil {
				return nil, err
			}
			if name := gotype.SetHidden(v); name != "" {
				return nil, errSetsHidden(name)
			}
			return c.tryFormat(v)
		}
		c.fromDefault = c.fromText
		return c, err
	case gotype.Pointer:
		element, err := typeCodecOf(t.Elem())
		c.word = element.word
		c.fromText = func(text []byte) ([]byte, error) {
			v := reflect.New(t).Elem()
			v.Set(reflect.New(t.Elem()))
			if err := element.setFromText(v.Elem(), text); err != nil {
				return nil, err
			}
			return c.tryFormat(v)
		}
		return c, err
	case gotype.Slice, gotype.Array, gotype.ByteArray:
		c.word = "list"
	default:
		c.word = "object"
	}
	return c, nil
}

// encodeBuffers holds the buffers in which arguments grow. A new slice would be copied dozens of times on its way to some kilobytes.
var encodeBuffers = sync.Pool{New: func() any { return new([]byte) }}

// encodeBufferBytesMax is the largest buffer that is used again. Few are larger, and each would stay large.
const encodeBufferBytesMax = 256 << 10

// encodeNested returns the argument for a value, in memory of its own.
func encodeNested(stored codec.Value, v reflect.Value) []byte {
	buffer := encodeBuffers.Get().(*[]byte)
	*buffer = stored.Append((*buffer)[:0], gotype.Addressable(v))
	if cap(*buffer) > encodeBufferBytesMax {
		return *buffer
	}
	defer encodeBuffers.Put(buffer)
	return append([]byte{}, *buffer...)
}

// visitor changes or checks a value and everything inside it.
type visitor func(v reflect.Value) error

// visit is the purpose of a visitor.
type visit uint8

const (
	// applyDefaults sets the zero fields of structs to their defaults.
	applyDefaults visit = iota
	// checkKinds refuses Values that are neither an integer nor a string: in JSON, arguments
	// have no other kinds.
	checkKinds
)

// visitor returns the visitor for values of a type; nil if it would have nothing to do.
func (purpose visit) visitor(t reflect.Type) visitor {
	class := gotype.ClassOf(t)
	switch {
	case class == gotype.Value && purpose == checkKinds:
		return checkKind
	case class.IsScalar(), class == gotype.Adapted:
		return nil
	case class == gotype.Struct:
		return purpose.structVisitor(t)
	}
	inner := purpose.visitor(t.Elem())
	switch {
	case inner == nil:
		return nil
	case class == gotype.Pointer:
		return func(v reflect.Value) error {
			if v.IsNil() {
				return nil
			}
			return inner(v.Elem())
		}
	case class == gotype.Map:
		return purpose.mapVisitor(inner)
	}
	return func(v reflect.Value) error {
		for i := range v.Len() {
			if err := inner(v.Index(i)); err != nil {
				return AtPath(fmt.Sprintf("[%d]", i), err)
			}
		}
		return nil
	}
}

func (purpose visit) structVisitor(t reflect.Type) visitor {
	c, err := CodecOf(t)
	if err != nil {
		return nil // typeCodecOf returns the same error
	}
	var fields []*field
	for i := range c.fields {
		f := &c.fields[i]
		if purpose == applyDefaults && (f.defaultArg != nil || f.applyDefaults != nil) || purpose == checkKinds && f.checkKinds != nil {
			fields = append(fields, f)
		}
	}
	if fields == nil {
		return nil
	}
	return func(v reflect.Value) (err error) {
		for _, f := range fields {
			if to := v.FieldByIndex(f.index); purpose == applyDefaults {
				err = f.set(refTo(to), nil, nil)
			} else if f.defaultArg == nil && !f.hidden || !f.isZero(to) {
				err = f.checkKinds(to)
			}
			if err != nil {
				return AtPath(f.name, err)
			}
		}
		return nil
	}
}

func (purpose visit) mapVisitor(inner visitor) visitor {
	return func(v reflect.Value) error {
		for _, key := range gotype.SortedKeys(v) {
			element := gotype.Addressable(v.MapIndex(key))
			if err := inner(element); err != nil {
				return AtPath(fmt.Sprint(key), err)
			}
			if purpose == applyDefaults {
				v.SetMapIndex(key, element)
			}
		}
		return nil
	}
}

// checkKind is the visitor of a Value for checkKinds.
func checkKind(v reflect.Value) error {
	if kind := valueIn(v).Kind(); kind != values.KindInt && kind != values.KindBytes {
		return fmt.Errorf("is a Value of kind %s, not %s", kind, withArticle(valueCodec.word))
	}
	return nil
}
