package args

import (
	"fmt"
	"reflect"
	"slices"
)

// Stored(v0.1.0): this file reads arguments as that release did.

// The arguments of release v0.1.0 differ in one way: the last field could be a slice, and took all
// remaining arguments.

// FromV010 returns the arguments of a call of release v0.1.0 in today's form. It does not
// modify list.
func FromV010(codec Codec, list [][]byte) ([][]byte, error) {
	switch c := codec.(type) {
	case *StructCodec:
		return c.packRest(list)
	case TxnCodec:
		return c.convertNested(list, FromV010)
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
			return nil, argumentError(f.name, AtPath(fmt.Sprintf("[%d]", i), err))
		}
	}
	return append(slices.Clone(list[:at]), f.codec.format(elements)), nil
}
