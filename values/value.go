// Package values defines Value, the type of results in every API, and of arguments that can be an
// integer or a string.
//
// Commands return plain Go values. Of converts them to a Value, and Into converts them back. Register
// adapts types of other packages.
//
// # Marshalers in the APIs
//
// The marshaler and the unmarshaler of a type decide its JSON in every API. Without one of them, that direction uses the plain
// form: the JSON of the type's number, text or fields. These rules apply to input:
//
//   - The UnmarshalJSON of an operation gets the whole body, and decides about missing and unknown members. From the Redis
//     protocol and the command line, it gets an object with a member for each word. An operation whose methods are for text, or
//     write no object, is read by its fields.
//   - The unmarshaler of a last argument that is a list gets the remaining words as a JSON list.
//   - UnmarshalJSON gets null, except behind a pointer. If it leaves the value zero, the field counts as missing.
//   - The tag default is read by the unmarshaler. For a type that counts cents, write default:"1.00".
//   - The value of equals in TXN is read like an argument, and is compared with the exact result, even if a marshaler masks
//     that. It cannot be used with a struct that is stored by its fields.
//   - A net.HardwareAddr has no marshaler, and is shown as bytes. As an argument, it also takes the text that net.ParseMAC
//     accepts.
//   - The json options string, omitempty and omitzero do not change the words of a call in the Redis protocol or on the command
//     line.
//
// These rules apply to output:
//
//   - Marshalers run on a node, after the commit, and get the hidden fields. An error reply that a marshaler causes says that the call
//     has succeeded.
//   - If a marshaler fails, the value appears in its plain form if it is zero, an enum, or a string or bytes type with both
//     text methods. Any other value appears as a placeholder. For a type with an adapter, the reply is an error instead.
//   - A type with an adapter and without a marshaler is shown in its stored form. A Value from Of carries no type, and is shown
//     unchanged.
//   - For omitzero, an empty slice or map is zero.
//   - Nil or empty bytes with a marshaler, such as json.RawMessage and net.IP, are always read back as nil.
package values

import (
	"math"
	"slices"
	"strconv"
)

// Kind is the kind of a Value.
type Kind uint8

// The kinds of a Value. Strings and byte slices are one kind: bytes.
const (
	KindNone Kind = iota
	KindBool
	KindInt
	KindUint
	KindFloat
	KindBytes
	KindList
	KindMap
)

// String returns the name of the kind for messages.
func (k Kind) String() string {
	names := [...]string{"none", "bool", "integer", "unsigned integer", "float", "string", "list", "map"}
	if int(k) < len(names) {
		return names[k]
	}
	return "kind " + strconv.Itoa(int(k))
}

// Value is nothing, a bool, a number, bytes, or a list or map of Values. The zero Value is of kind
// None. An argument is an integer or a string.
type Value struct {
	kind Kind
	// depth is 0 unless the value is a packed list or map (packed.go). Then depth, text and list are its layout.Content.
	depth uint8
	// visibleData is true if the value is packed, and only its parts can have an entry that Visible omits.
	visibleData bool
	form        form    // see show.go
	num         uint64  // Bool, Int, Uint and Float, as bits
	text        string  // Bytes
	list        []Value // List; for Map, alternating names and values
}

// Bool makes a Value of kind Bool.
func Bool(b bool) Value {
	if b {
		return Value{kind: KindBool, num: 1}
	}
	return Value{kind: KindBool}
}

// Int makes a Value of kind Int.
func Int(n int64) Value { return Value{kind: KindInt, num: uint64(n)} }

// Uint makes a Value of kind Uint.
func Uint(n uint64) Value { return Value{kind: KindUint, num: n} }

// Float makes a Value of kind Float.
func Float(f float64) Value { return Value{kind: KindFloat, num: math.Float64bits(f)} }

// Bytes makes a Value of kind Bytes.
func Bytes[T string | []byte](b T) Value { return Value{kind: KindBytes, text: string(b)} }

// List makes a Value of kind List. It retains the slice.
func List(list ...Value) Value { return Value{kind: KindList, list: list} }

// Map makes a Value of kind Map from alternating names and values. It retains the slice. The names
// must be of kind Bytes.
func Map(pairs ...Value) Value { return Value{kind: KindMap, list: pairs} }

// Kind returns the kind of the value.
func (v Value) Kind() Kind { return v.kind }

// Bool returns the value of kind Bool, false for other kinds.
func (v Value) Bool() bool { return v.kind == KindBool && v.num == 1 }

// Int returns the value of kind Int, 0 for other kinds.
func (v Value) Int() int64 {
	if v.kind != KindInt {
		return 0
	}
	return int64(v.num)
}

// Uint returns the value of kind Uint, 0 for other kinds.
func (v Value) Uint() uint64 {
	if v.kind != KindUint {
		return 0
	}
	return v.num
}

// Float returns the value of kind Float, 0 for other kinds.
func (v Value) Float() float64 {
	if v.kind != KindFloat {
		return 0
	}
	return math.Float64frombits(v.num)
}

// Text returns the value of kind Bytes, empty for other kinds.
func (v Value) Text() string {
	if v.isPacked() {
		return ""
	}
	return v.text
}

// List returns the elements of a List, or the alternating names and values of a Map. The caller
// must not modify it.
func (v Value) List() []Value {
	if v.isPacked() {
		return v.tree()
	}
	return v.list
}

// Visible is like List, but omits the Map entry whose name is of kind None. That entry comes last and holds
// the fields of a struct that are tagged json:"-" quorate:"store". Only Into reads it, and Shown removes it.
func (v Value) Visible() []Value {
	list := v.List()
	if n := len(list); v.kind == KindMap && n >= 2 && list[n-2].kind == KindNone && list[n-1].kind == KindMap {
		return list[:n-2]
	}
	return list
}

// Field returns the value of a name in a Map, of kind None if there is none.
func (v Value) Field(name string) Value {
	if v.kind == KindMap {
		list := v.List()
		for i := 0; i+1 < len(list); i += 2 {
			if list[i].Text() == name {
				return list[i+1]
			}
		}
	}
	return Value{}
}

// valueBytes is the size of a Value without its text.
const valueBytes = 56

// Size returns the approximate size of the value in memory.
func (v Value) Size() int {
	if v.isPacked() {
		return v.treeSize()
	}
	size := valueBytes + len(v.text)
	for _, element := range v.list {
		size += element.Size()
	}
	return size
}

// Equal reports whether both values have the same kind and content.
func (v Value) Equal(w Value) bool {
	return v.kind == w.kind && v.num == w.num && v.Text() == w.Text() &&
		slices.EqualFunc(v.List(), w.List(), Value.Equal)
}

// String returns a human-readable form of the value.
func (v Value) String() string {
	switch v.kind {
	case KindNone:
		return ""
	case KindBool:
		return strconv.FormatBool(v.Bool())
	case KindInt:
		return strconv.FormatInt(v.Int(), 10)
	case KindUint:
		return strconv.FormatUint(v.num, 10)
	case KindFloat:
		return strconv.FormatFloat(v.Float(), 'g', -1, 64)
	case KindBytes:
		return v.text
	}
	text, err := v.MarshalJSON()
	if err != nil {
		return err.Error()
	}
	return string(text)
}
