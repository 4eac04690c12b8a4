package args

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/quorate/quorate/internal/types/gotype"
)

// MayDifferInV060 reports whether v0.6.0 may have encoded the same request as other arguments than list. It does not cover the
// unmarshalers of users.
//
// Stored(v0.6.0): the fingerprints of its cached replies cover fields with defaults that were no pointers. That release left an
// explicit zero out, and a pointer inside an argument changes its bytes.
func MayDifferInV060(own Codec, list [][]byte) bool {
	c, isStruct := own.(*StructCodec)
	if !isStruct {
		_, isTxn := own.(TxnCodec) // any of its operations may have such a field
		return isTxn
	}
	for i := range c.fields {
		f := &c.fields[i]
		isExplicitZero := i < len(list) && list[i] != nil && f.hasBecomePointer() && bytes.Equal(list[i], f.zeroArg())
		if isExplicitZero || hasInnerDefault(f.typ) {
			return true
		}
	}
	return false
}

// hasBecomePointer reports whether v0.6.0 accepted the field without its pointer. For a bool it did not.
func (f *field) hasBecomePointer() bool {
	return f.pointer && f.typ.Kind() != reflect.Bool && f.hasDefaultOtherThanZero()
}

// hasInnerDefault reports whether hasBecomePointer holds for a field inside a type, at any depth.
func hasInnerDefault(t reflect.Type) bool {
	switch gotype.ClassOf(t) {
	case gotype.Pointer, gotype.Slice, gotype.Array, gotype.Map:
		return hasInnerDefault(t.Elem())
	case gotype.Struct:
		c, err := CodecOf(t)
		return err == nil && slices.ContainsFunc(c.fields, func(f field) bool { return f.hasBecomePointer() || hasInnerDefault(f.typ) })
	}
	return false
}
