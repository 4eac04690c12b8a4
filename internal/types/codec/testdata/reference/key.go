// Package reference is a codec that reads and writes through package reflect. Tests compare package codec
// with it, so it does not follow changes of that package.
package reference

import (
	"bytes"
	"fmt"
	"reflect"
	"time"
	"unsafe"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// These bytes follow a 00 in a string that is not the last field.
const (
	keyEnd  = 0x01 // the string ends
	keyZero = 0xff // it was a byte of the string
)

// keyCodec encodes and decodes one type in a key.
type keyCodec struct {
	// append appends v, which is addressable.
	append func(dst []byte, v reflect.Value) []byte
	// read decodes a value at the start of b into v, which is addressable, and returns the
	// remaining bytes. ok is false if b does not begin with such a value.
	read func(v reflect.Value, b []byte) (rest []byte, ok bool)
}

// keyField is a field of a struct key, or the whole key if it is not a struct.
type keyField struct {
	keyCodec
	index int // of the field, or whole
}

// whole is the index that stands for the value itself.
const whole = -1

// fieldOf returns a field of v, or v itself.
func fieldOf(v reflect.Value, index int) reflect.Value {
	if index == whole {
		return v
	}
	return v.Field(index)
}

// Key encodes a type as a key, field by field.
type Key []keyField

// Append appends the bytes of a key. v is addressable, as everywhere in this package. It panics with a
// *gotype.Error if an adapter fails.
func (k Key) Append(dst []byte, v reflect.Value) []byte {
	for i := range k {
		dst = k[i].append(dst, fieldOf(v, k[i].index))
	}
	return dst
}

// Read decodes the key at the start of b into v and returns the remaining bytes. ok is false if b
// does not begin with such a key.
func (k Key) Read(v reflect.Value, b []byte) (rest []byte, ok bool) {
	for i := range k {
		if b, ok = k[i].read(fieldOf(v, k[i].index), b); !ok {
			return nil, false
		}
	}
	return b, true
}

// KeyOf returns the Key of a type. The error says which type to use instead.
func KeyOf(t reflect.Type) (Key, error) { return keyOf(t, true) }

// LeadingKeyOf is KeyOf for a key that other bytes follow. None of its keys is a prefix of another.
func LeadingKeyOf(t reflect.Type) (Key, error) { return keyOf(t, false) }

// StringEndBytes is how many bytes end a string that other bytes follow.
const StringEndBytes = 2

// keyOf is KeyOf for a part of a key. last means that it is the last part.
func keyOf(t reflect.Type, last bool) (Key, error) {
	if gotype.Of(t).Class != gotype.Struct {
		form, err := keyCodecOf(t, last)
		if err != nil {
			return nil, err
		}
		return Key{{form, whole}}, nil
	}
	if t.NumField() == 0 {
		return nil, fmt.Errorf("%s has no fields, so all rows would have the same key: use a string, []byte, an integer, a bool, a time or a struct of these", t)
	}
	parts := make(Key, t.NumField())
	for i := range parts {
		f := t.Field(i)
		if !jsonwire.Stored(f) {
			advice := "export it, or use another type, such as a string"
			if !f.IsExported() {
				advice += gotype.OrAdapt
			}
			return nil, fmt.Errorf("keys could differ in field %s of %s, which is not stored: %s", f.Name, t, advice)
		}
		form, err := keyCodecOf(f.Type, last && i == len(parts)-1)
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", f.Name, err)
		}
		parts[i] = keyField{form, i}
	}
	return parts, nil
}

func keyCodecOf(t reflect.Type, last bool) (keyCodec, error) {
	switch class := gotype.Of(t).Class; {
	case class == gotype.Adapted:
		return adaptedKey(gotype.KeyAdapter(t), last)
	case class == gotype.Time:
		return timeKey, nil
	case class == gotype.Struct:
		parts, err := keyOf(t, last)
		return keyCodec{parts.Append, parts.Read}, err
	case class == gotype.String && last:
		return lastStringKey, nil
	case class == gotype.String:
		return stringKey, nil
	case class == gotype.Bytes && last:
		return lastBytesKey, nil
	case class == gotype.Bytes:
		return bytesKey, nil
	case class == gotype.ByteArray:
		return arrayKey(t.Len()), nil
	case class == gotype.Bool:
		return boolKey, nil
	case class == gotype.Int, class == gotype.Duration:
		return intKey(gotype.Bits(t) / 8), nil
	case class == gotype.Uint:
		return uintKey(gotype.Bits(t) / 8), nil
	case class == gotype.Pointer:
		return keyCodec{}, fmt.Errorf("a pointer cannot be a key: use %s", t.Elem())
	}
	return keyCodec{}, fmt.Errorf("a %s cannot be a key: use a string, []byte, an integer, a bool, a time or a struct of these", t)
}

// adaptedKey is a type that an adapter converts.
func adaptedKey(a *gotype.Adapter, last bool) (keyCodec, error) {
	inner, err := keyCodecOf(a.Stored, last)
	return keyCodec{
		append: func(dst []byte, v reflect.Value) []byte { return inner.append(dst, a.MustTo(v)) },
		read: func(v reflect.Value, b []byte) ([]byte, bool) {
			stored := reflect.New(a.Stored).Elem()
			rest, ok := inner.read(stored, b)
			return rest, ok && a.From(stored, v) == nil
		},
	}, err
}

// lastStringKey is a string at the end of a key.
var lastStringKey = keyCodec{
	append: func(dst []byte, v reflect.Value) []byte { return append(dst, v.String()...) },
	read: func(v reflect.Value, b []byte) ([]byte, bool) {
		v.SetString(string(b))
		return nil, true
	},
}

// stringKey is a string that other fields follow.
var stringKey = keyCodec{
	append: func(dst []byte, v reflect.Value) []byte { return appendEscaped(dst, v.String()) },
	read: func(v reflect.Value, b []byte) ([]byte, bool) {
		text, rest, ok := cutEscaped(b)
		v.SetString(string(text))
		return rest, ok
	},
}

// lastBytesKey is a []byte at the end of a key.
var lastBytesKey = keyCodec{
	append: func(dst []byte, v reflect.Value) []byte { return append(dst, v.Bytes()...) },
	read: func(v reflect.Value, b []byte) ([]byte, bool) {
		v.SetBytes(bytes.Clone(b))
		return nil, true
	},
}

// bytesKey is a []byte that other fields follow.
var bytesKey = keyCodec{
	append: func(dst []byte, v reflect.Value) []byte { return appendEscaped(dst, v.Bytes()) },
	read: func(v reflect.Value, b []byte) ([]byte, bool) {
		text, rest, ok := cutEscaped(b)
		v.SetBytes(bytes.Clone(text))
		return rest, ok
	},
}

func appendEscaped[T string | []byte](dst []byte, text T) []byte {
	for i := range len(text) {
		dst = append(dst, text[i])
		if text[i] == 0 {
			dst = append(dst, keyZero)
		}
	}
	return append(dst, 0, keyEnd)
}

// cutEscaped decodes what appendEscaped appended at the start of b.
func cutEscaped(b []byte) (text, rest []byte, ok bool) {
	for {
		zero := bytes.IndexByte(b, 0)
		if zero < 0 || zero == len(b)-1 {
			return nil, nil, false
		}
		switch rest := b[zero+2:]; b[zero+1] {
		case keyEnd:
			if text == nil { // the common case: nothing was escaped
				return b[:zero], rest, true
			}
			return append(text, b[:zero]...), rest, true
		case keyZero:
			text, b = append(text, b[:zero+1]...), rest
		default:
			return nil, nil, false
		}
	}
}

// arrayKey is an array of n bytes.
func arrayKey(n int) keyCodec {
	return keyCodec{
		append: func(dst []byte, v reflect.Value) []byte { return append(dst, v.Bytes()...) },
		read: func(v reflect.Value, b []byte) ([]byte, bool) {
			if len(b) < n {
				return nil, false
			}
			copy(v.Bytes(), b)
			return b[n:], true
		},
	}
}

var boolKey = keyCodec{
	append: func(dst []byte, v reflect.Value) []byte {
		if v.Bool() {
			return append(dst, 1)
		}
		return append(dst, 0)
	},
	read: func(v reflect.Value, b []byte) ([]byte, bool) {
		if len(b) == 0 || b[0] > 1 {
			return nil, false
		}
		v.SetBool(b[0] == 1)
		return b[1:], true
	},
}

// uintKey is an unsigned integer of a width in bytes.
func uintKey(width int) keyCodec {
	return keyCodec{
		append: func(dst []byte, v reflect.Value) []byte { return appendBigEndian(dst, v.Uint(), width) },
		read: func(v reflect.Value, b []byte) ([]byte, bool) {
			n, rest, ok := cutBigEndian(b, width)
			if !ok || v.OverflowUint(n) {
				return nil, false
			}
			v.SetUint(n)
			return rest, true
		},
	}
}

// intKey is a signed integer of a width in bytes.
func intKey(width int) keyCodec {
	sign := uint64(1) << (8*width - 1)
	return keyCodec{
		append: func(dst []byte, v reflect.Value) []byte {
			return appendBigEndian(dst, uint64(v.Int())^sign, width)
		},
		read: func(v reflect.Value, b []byte) ([]byte, bool) {
			n, rest, ok := cutBigEndian(b, width)
			// Extend the sign to 64 bits.
			signed := int64((n^sign)<<(64-8*width)) >> (64 - 8*width)
			if !ok || v.OverflowInt(signed) {
				return nil, false
			}
			v.SetInt(signed)
			return rest, true
		},
	}
}

// appendBigEndian appends the low width bytes of n.
func appendBigEndian(dst []byte, n uint64, width int) []byte {
	for shift := 8 * (width - 1); shift >= 0; shift -= 8 {
		dst = append(dst, byte(n>>shift))
	}
	return dst
}

func cutBigEndian(b []byte, width int) (n uint64, rest []byte, ok bool) {
	if len(b) < width {
		return 0, nil, false
	}
	for _, digit := range b[:width] {
		n = n<<8 | uint64(digit)
	}
	return n, b[width:], true
}

// timeKey is a time: 8 bytes of seconds and 4 of nanoseconds.
var timeKey = keyCodec{
	append: func(dst []byte, v reflect.Value) []byte {
		seconds, nanos := secondsOf(*timeAt(v))
		return appendBigEndian(appendBigEndian(dst, uint64(seconds)^1<<63, 8), nanos, 4)
	},
	read: func(v reflect.Value, b []byte) ([]byte, bool) {
		seconds, b, ok := cutBigEndian(b, 8)
		if !ok {
			return nil, false
		}
		nanos, b, ok := cutBigEndian(b, 4)
		if !ok || nanos >= uint64(time.Second) {
			return nil, false
		}
		*timeAt(v) = timeFrom(int64(seconds^1<<63), nanos)
		return b, true
	},
}

// timeAt returns a pointer to the time that v holds. v is addressable, and of class gotype.Time: its type is convertible.
func timeAt(v reflect.Value) *time.Time { return (*time.Time)(unsafe.Pointer(v.UnsafeAddr())) }

// yearOne is the seconds from the year 1, the zero Time, to 1970. Time counts seconds in 64 bits
// from the year 1, so counting from 1970 would overflow for the earliest times and break their
// order.
const yearOne = 62_135_596_800

// secondsOf returns the seconds of t since the year 1, and the nanoseconds.
func secondsOf(t time.Time) (seconds int64, nanos uint64) {
	return t.Unix() + yearOne, uint64(t.Nanosecond())
}

func timeFrom(seconds int64, nanos uint64) time.Time {
	return time.Unix(seconds-yearOne, int64(nanos)).UTC()
}
