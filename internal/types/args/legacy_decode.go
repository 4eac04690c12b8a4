package args

import (
	"fmt"
	"reflect"
	"slices"
)

// The arguments of release v0.1.0 differ in two ways. The last field could be a slice, and took all
// remaining arguments. A default replaced a missing argument, but not a zero one.

// FromFirstRelease returns the arguments of a call of release v0.1.0 in today's form. It does not
// modify list.
func FromFirstRelease(codec Codec, list [][]byte) ([][]byte, error) {
	switch c := codec.(type) {
	case *StructCodec:
		return c.packRest(list)
	case TxnCodec:
		return c.convertNested(list, FromFirstRelease)
	}
	return list, nil
}

// packRest packs the arguments from the first slice on into one. Fields after that slice were
// appended in a later release.
func (c *StructCodec) packRest(list [][]byte) ([][]byte, error) {
	at := slices.IndexFunc(c.fields, func(f field) bool { return f.collection && f.typ.Kind() == reflect.Slice })
	if at < 0 || len(list) <= at {
		return list, nil
	}
	f, rest := &c.fields[at], list[at:]
	element, err := typeCodecOf(f.typ.Elem())
	if err != nil {
		return nil, err
	}
	elements := reflect.MakeSlice(f.typ, len(rest), len(rest))
	for i, arg := range rest {
		if err := element.parse(refTo(elements.Index(i)), arg, nil); err != nil {
			return nil, argumentError(f.name, atPath(fmt.Sprintf("[%d]", i), err))
		}
	}
	return append(slices.Clone(list[:at]), f.codec.format(elements)), nil
}

// convertNested converts each call in a transaction. The codec is nil for a call that a transaction cannot
// contain: the check of the transaction refuses that call, and says which one it is.
func (c TxnCodec) convertNested(list [][]byte, convert func(Codec, [][]byte) ([][]byte, error)) ([][]byte, error) {
	t, err := DecodeTxn(list)
	if err != nil {
		return nil, err
	}
	var calls []*Call
	for i := range t.If {
		calls = append(calls, &t.If[i].Call)
	}
	for _, branch := range [][]Call{t.Then, t.Else} {
		for i := range branch {
			calls = append(calls, &branch[i])
		}
	}
	for _, call := range calls {
		codec, _ := c.Lookup(call.Name)
		if call.Args, err = convert(codec, call.Args); err != nil {
			return nil, err
		}
	}
	return t.Encode()
}

// MayHaveEmptyMaps reports whether WithoutEmptyMaps can change arguments. It is cheap.
func MayHaveEmptyMaps(list [][]byte) bool {
	return slices.ContainsFunc(list, func(arg []byte) bool { return string(arg) == emptyCollection })
}

// WithoutEmptyMaps returns arguments as release v0.2.0 has them, which leaves out a map that is empty. It takes an
// argument for a map if the codec, which may be nil, does not know it. It does not modify list.
func WithoutEmptyMaps(codec Codec, list [][]byte) ([][]byte, error) {
	var fields []field
	switch c := codec.(type) {
	case *StructCodec:
		fields = c.fields
	case TxnCodec:
		return c.convertNested(list, WithoutEmptyMaps)
	}
	list = slices.Clone(list)
	for i := range list {
		if string(list[i]) == emptyCollection && (i >= len(fields) || fields[i].collection) {
			list[i] = nil
		}
	}
	return trim(list), nil
}

// FromStructWithZeros returns the arguments of a command or query. It does not omit a zero field
// that has a default, so that Binder.KeepZeros finds it.
func FromStructWithZeros(operation reflect.Value) ([][]byte, error) {
	c, err := CodecOf(operation.Type())
	if err != nil {
		return nil, err
	}
	list, err := c.FromStruct(operation)
	if err != nil {
		return nil, err
	}
	list = append(list, make([][]byte, len(c.fields)-len(list))...)
	for i := range c.fields {
		f := &c.fields[i]
		if v := operation.FieldByIndex(f.index); list[i] == nil && f.defaultArg != nil && v.Kind() != reflect.Pointer && f.checkKinds == nil {
			list[i] = f.codec.format(v)
		}
	}
	return trim(list), nil
}

// KeepZeros undoes the defaults with which Bind has replaced zero arguments.
func (b *Binder[C]) KeepZeros(s *Scratch[C], list [][]byte) { b.codec.keepZeros(s.fields, list) }

func (c *StructCodec) keepZeros(fields []fieldRef, list [][]byte) {
	for i := range min(len(list), len(c.fields)) {
		if f := &c.fields[i]; f.defaultArg != nil && list[i] != nil {
			fields[i].SetZero()
			_ = f.parse(fields[i], list[i], nil) // Bind has parsed the same bytes
		}
	}
}

// checker is quorate.Checker.
type checker interface{ Check() error }

// embedsValidator reports whether a struct embeds a validator at any depth. If its Validate is not
// promoted, because another field has one too, its Check must not be called either.
func embedsValidator(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool {
		return f.Anonymous && reflect.PointerTo(f.Type).Implements(reflect.TypeFor[validator]())
	})
}
