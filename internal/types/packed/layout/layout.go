// Package layout is what packages values and packed both know about a packed value: its bytes, and the hooks through which
// packed reaches the fields of a Value. It cannot import values, which imports it.
package layout

import (
	"errors"
	"reflect"
)

// The data of a packed value is a list or map as a reply has it (internal/calls/entry/reply.go), except that the single byte
// Part may stand for an element. That element is the next one of the parts, which are ordinary Values.
//
// The list [true, a long text, 300]:
//
//	data   06 03 | 01 01 | ff | 02 2c 01 00 00 00 00 00 00
//	parts  a long text

// The first byte of an element. Except for Part, these are the numbers of values.Kind.
const (
	None = iota
	Bool
	Int
	Uint
	Float
	Bytes
	List
	Map
	Part = 0xff
)

// Cut decodes the first element of valid data. num is the bits of a bool or number, or the count of a list or map, whose
// elements begin the rest.
func Cut(data string) (kind byte, num uint64, text, rest string) {
	switch kind = data[0]; kind {
	case None, Part:
		return kind, 0, "", data[1:]
	case Bool:
		if data[1] == 1 {
			num = 1
		}
		return kind, num, "", data[2:]
	case Int, Uint, Float:
		b := data[1:9]
		num = uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 |
			uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56
		return kind, num, "", data[9:]
	}
	at := 1
	for shift := 0; ; shift += 7 {
		b := data[at]
		at++
		num |= uint64(b&0x7f) << shift
		if b < 0x80 {
			break
		}
	}
	if kind == Bytes {
		return kind, 0, data[at:][:num], data[at:][num:]
	}
	return kind, num, "", data[at:]
}

// CutAtPart returns the bytes before and after the first Part of valid data that has one.
func CutAtPart(data string) (before, after string) {
	after = data
	for after[0] != Part {
		_, _, _, after = Cut(after)
	}
	return data[:len(data)-len(after)], after[1:]
}

// Content is what a packed value holds. V is values.Value.
type Content[V any] struct {
	// Data is empty if the value is not packed.
	Data  string
	Parts []V
	// Depth is at least the nesting of the lists and maps in Data, or else DepthUnknown.
	Depth int
}

// DepthUnknown is the Depth of data that may be nested to any depth.
const DepthUnknown = 255

// Funcs has the functions behind package packed, which documents them. V is values.Value.
type Funcs[V any] struct {
	Of        func(result any, bytesMax int) (V, error)
	FromWire  func(data string, depthMax int) V
	ContentOf func(V) Content[V]
	Unpack    func(V) V
	Walk      func(v V, visit func(element V, count int))
	HasNames  func(v V, t reflect.Type) bool
	IntoKnown func(v V, target any) bool
	Sizer     func(t reflect.Type) func(reflect.Value) int

	WithoutHidden func(V) (V, bool)
	Shown         func(V) (V, error)

	ShownToWire, ShownFromWire func(V) V
}

// Hooks is a Funcs[values.Value]. Package values sets it.
var Hooks any

// ErrTooLarge is the error of Funcs.Of for a result that exceeds its bytesMax.
var ErrTooLarge = errors.New("the result is too large")
