package gotype

import (
	"reflect"
	"time"
)

// Class is a group of types that are encoded and shown in the same way. Shapes, codecs, arguments and JSON Schemas all
// switch on it, so they cannot disagree about a type. Its numbers are never stored.
type Class uint8

// The classes of types. A defined type has the class of its underlying type, except that only time.Duration is a
// Duration and only values.Value is a Value.
const (
	Unsupported Class = iota
	Bool
	Int
	Duration
	Uint
	Float
	String
	Bytes // a slice of bytes
	Time
	Value
	ByteArray
	Array
	Slice
	Map
	Pointer
	Struct
	Adapted // stored as the type of its Adapter
)

// IsInteger reports whether the class is stored as an integer.
func (c Class) IsInteger() bool { return c == Int || c == Duration || c == Uint }

// IsScalar reports whether values of the class have no parts: each is one word of text as an argument.
func (c Class) IsScalar() bool { return c >= Bool && c <= Value }

var (
	timeType     = reflect.TypeFor[time.Time]()
	durationType = reflect.TypeFor[time.Duration]()
)

// ClassOf returns Of(t).Class, mostly without the cost of that lookup.
func ClassOf(t reflect.Type) Class {
	class, _ := Classify(t)
	return class
}

// Classify is ClassOf for code that runs for each value. For Struct and Adapted, it also returns Of(t).
func Classify(t reflect.Type) (Class, *Type) {
	switch class := classOfKind[t.Kind()]; {
	case class.IsScalar() && t != durationType:
		return class, nil
	case t == timeType:
		return Time, nil
	case class == Struct || mayBeAdapted(t):
		own := Of(t)
		return own.Class, own
	}
	return StructureOf(t), nil
}

// StructureOf returns the class that a type has without its adapter.
func StructureOf(t reflect.Type) Class {
	switch class := classOfKind[t.Kind()]; {
	case class == Int && t == durationType:
		return Duration
	case class == Slice && t.Elem().Kind() == reflect.Uint8:
		return Bytes
	case class == Array && t.Len() > 0 && t.Elem().Kind() == reflect.Uint8:
		return ByteArray
	case class == Struct && t == Hooks.Value:
		return Value
	case class == Struct && t.ConvertibleTo(timeType):
		return Time
	default:
		return class
	}
}

var classOfKind = [reflect.UnsafePointer + 1]Class{
	reflect.Bool: Bool, reflect.String: String, reflect.Float32: Float, reflect.Float64: Float,
	reflect.Int: Int, reflect.Int8: Int, reflect.Int16: Int, reflect.Int32: Int, reflect.Int64: Int,
	reflect.Uint: Uint, reflect.Uint8: Uint, reflect.Uint16: Uint, reflect.Uint32: Uint, reflect.Uint64: Uint,
	reflect.Array: Array, reflect.Slice: Slice, reflect.Map: Map, reflect.Pointer: Pointer, reflect.Struct: Struct,
}

// Bits returns the stored width of a number, which is the same on every machine.
func Bits(t reflect.Type) int {
	if t.Kind() == reflect.Int || t.Kind() == reflect.Uint {
		return 64
	}
	return t.Bits()
}
