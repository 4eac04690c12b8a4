package resp

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// Kind is what a Value holds.
type Kind uint8

// Kinds of a Value.
const (
	Null      Kind = iota
	NullArray      // null where RESP2 expects an array; RESP3 has only one null
	Simple         // a string on one line
	Error          // prefix and text on one line
	Int
	Bulk // a string of any bytes
	Array
	Map
	Set
	Pairs // an array of arrays of two, which RESP2 gets as one array
	Push  // not a reply: the server sends it unasked
	Double
	Bool
	BigNumber
	Verbatim  // a string of any bytes, with its format
	BlobError // prefix and text, of any bytes
	NestedMap // a map, which RESP2 gets as an array of arrays of two
)

// String returns the name of the kind.
func (k Kind) String() string {
	names := [...]string{"null", "null array", "simple string", "error", "integer", "bulk string", "array", "map",
		"set", "pairs", "push", "double", "boolean", "big number", "verbatim string", "blob error", "nested map"}
	if int(k) < len(names) {
		return names[k]
	}
	return "kind " + strconv.Itoa(int(k))
}

// formatBytes is the length of the format of a verbatim string, such as "txt".
const formatBytes = 3

// Value is one reply, independent of the version of the protocol. The zero Value is null.
type Value struct {
	kind Kind
	num  uint64 // Int, Double and Bool, as bits; Verbatim, the format
	text string
	list []Value // for Map, NestedMap and Pairs, alternating keys and values
}

// valueBytes is the memory of a Value without its text and list.
const valueBytes = 56

// Size returns the approximate size of the value in memory, in bytes.
func (v Value) Size() int {
	size := valueBytes + len(v.text)
	for _, element := range v.list {
		size += element.Size()
	}
	return size
}

// NullArrayValue returns the null that RESP2 has for arrays.
func NullArrayValue() Value { return Value{kind: NullArray} }

// SimpleValue returns a simple string. Line breaks become spaces when it is sent.
func SimpleValue(text string) Value { return Value{kind: Simple, text: text} }

// ErrorValue returns an error with a prefix, such as ERR. Line breaks become spaces when it is
// sent.
func ErrorValue(prefix, text string) Value { return Value{kind: Error, text: prefix + " " + text} }

// BlobErrorValue returns an error that may have any bytes.
func BlobErrorValue(prefix, text string) Value {
	return Value{kind: BlobError, text: prefix + " " + text}
}

// IntValue returns an integer.
func IntValue(n int64) Value { return Value{kind: Int, num: uint64(n)} }

// BulkValue returns a bulk string.
func BulkValue(text string) Value { return Value{kind: Bulk, text: text} }

// ArrayValue returns an array. It keeps the slice.
func ArrayValue(list ...Value) Value { return Value{kind: Array, list: list} }

// MapValue returns a map of alternating keys and values. It keeps the slice. A last key without a
// value gets null.
func MapValue(pairs ...Value) Value {
	if len(pairs)%2 != 0 {
		pairs = append(pairs, Value{})
	}
	return Value{kind: Map, list: pairs}
}

// SetValue returns a set. It keeps the slice.
func SetValue(list ...Value) Value { return Value{kind: Set, list: list} }

// PairsValue returns pairs of alternating elements. It keeps the slice.
func PairsValue(list ...Value) Value { return Value{kind: Pairs, list: list} }

// NestedMapValue returns a map of alternating keys and values, in the form of XREAD. It keeps the slice.
func NestedMapValue(pairs ...Value) Value { return Value{kind: NestedMap, list: pairs} }

// Unnested returns a NestedMap in the form that the given protocol version uses, and any other
// value unchanged.
func (v Value) Unnested(version Version) Value {
	switch {
	case v.kind != NestedMap:
		return v
	case version >= RESP3:
		return MapValue(v.list...)
	}
	var pairs []Value
	for pair := range slices.Chunk(v.list, 2) {
		pairs = append(pairs, ArrayValue(pair...))
	}
	return ArrayValue(pairs...)
}

// PushValue returns a push. It keeps the slice.
func PushValue(list ...Value) Value { return Value{kind: Push, list: list} }

// DoubleValue returns a double.
func DoubleValue(f float64) Value { return Value{kind: Double, num: math.Float64bits(f)} }

// BoolValue returns a boolean.
func BoolValue(b bool) Value {
	if b {
		return Value{kind: Bool, num: 1}
	}
	return Value{kind: Bool}
}

// BigNumberValue returns a number of decimal digits, with or without a sign.
func BigNumberValue(digits string) Value { return Value{kind: BigNumber, text: digits} }

// VerbatimValue returns a verbatim string. The format has three letters; it is cut or padded with
// spaces.
func VerbatimValue(format, text string) Value {
	v := Value{kind: Verbatim, text: text}
	for i := range formatBytes {
		c := byte(' ')
		if i < len(format) {
			c = format[i]
		}
		v.num = v.num<<8 | uint64(c)
	}
	return v
}

// Kind returns the type of the value.
func (v Value) Kind() Kind { return v.kind }

// IsNull reports whether the value is null.
func (v Value) IsNull() bool { return v.kind == Null || v.kind == NullArray }

// IsError reports whether the value is an error, of either kind.
func (v Value) IsError() bool { return v.kind == Error || v.kind == BlobError }

// Text returns the text of a string, an error or a big number, and "" for other kinds. The text of
// an error begins with its prefix.
func (v Value) Text() string { return v.text }

// Prefix returns the first word of an error, which programs can compare.
func (v Value) Prefix() string {
	if !v.IsError() {
		return ""
	}
	prefix, _, _ := strings.Cut(v.text, " ")
	return prefix
}

// Format returns the format of a verbatim string, and "" for other kinds.
func (v Value) Format() string {
	if v.kind != Verbatim {
		return ""
	}
	return string([]byte{byte(v.num >> 16), byte(v.num >> 8), byte(v.num)})
}

// Int returns an integer, and 0 for other kinds.
func (v Value) Int() int64 {
	if v.kind != Int {
		return 0
	}
	return int64(v.num)
}

// Double returns a double, and 0 for other kinds.
func (v Value) Double() float64 {
	if v.kind != Double {
		return 0
	}
	return math.Float64frombits(v.num)
}

// Bool returns a boolean, and false for other kinds.
func (v Value) Bool() bool { return v.kind == Bool && v.num == 1 }

// List returns the elements of an array, a set or a push, or the alternating keys and values of a
// map or of pairs. It must not be modified.
func (v Value) List() []Value { return v.list }

// Equal reports whether both values have the same kind and content. NaN equals NaN.
func (v Value) Equal(w Value) bool {
	same := v.num == w.num || v.kind == Double && math.IsNaN(v.Double()) && math.IsNaN(w.Double())
	return same && v.kind == w.kind && v.text == w.text && slices.EqualFunc(v.list, w.list, Value.Equal)
}
