package args

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"

	"github.com/quorate/quorate/internal/types/gotype"
)

// CheckDefaults refuses a default that would replace a value which a caller has given, or that overrules an unmarshaler, at
// any depth of the arguments. CodecOf cannot refuse it, because it also reads rows, in which a default means nothing.
func (c *StructCodec) CheckDefaults() error {
	for i := range c.fields {
		f := &c.fields[i]
		if !f.tellsAbsent() && f.hasDefaultOtherThanZero() {
			return fmt.Errorf("field %s: its default would also replace an explicit zero or empty value: "+
				"make it a *%s, or remove the default's value and let the operation say what zero means", f.goName, f.typ)
		}
		if err := cmp.Or(f.checkDefaultText(), checkInnerDefaults(f.typ)); err != nil {
			return fmt.Errorf("field %s: %w", f.goName, err)
		}
	}
	return nil
}

// checkDefaultText refuses a default that would be refused, or be another value, if a caller typed it. A default is read in
// the plain form first, so it could otherwise differ from the same text in a call.
func (f *field) checkDefaultText() error {
	onlyMarksOptional := !f.tellsAbsent() && !f.hasDefaultOtherThanZero()
	if f.defaultArg == nil || onlyMarksOptional || !gotype.HasUnmarshalers(f.typ) {
		return nil
	}
	const orRemove = "or remove the default and let the operation replace nil"
	switch typed, err := f.codec.fromText([]byte(f.defaultText)); {
	case err != nil:
		return fmt.Errorf("its default %w: write a value that the unmarshaler accepts, %s", err, orRemove)
	case !bytes.Equal(typed, f.defaultArg):
		return fmt.Errorf("its default %q is one value with the unmarshaler and another without it: write it as a result shows it, %s",
			f.defaultText, orRemove)
	}
	return nil
}

func checkInnerDefaults(t reflect.Type) error {
	switch gotype.ClassOf(t) {
	case gotype.Pointer, gotype.Slice, gotype.Array, gotype.Map:
		return checkInnerDefaults(t.Elem())
	case gotype.Struct:
		c, err := CodecOf(t)
		if err != nil {
			return err
		}
		return c.CheckDefaults()
	}
	return nil
}

// tellsAbsent reports whether the zero of the field differs from every value that a caller can give.
func (f *field) tellsAbsent() bool { return f.pointer || f.typ == valueType }

func (f *field) hasDefaultOtherThanZero() bool {
	return f.defaultArg != nil && !bytes.Equal(f.defaultArg, f.zeroArg())
}

// zeroArg returns the argument for the zero of the field's type, or nil if there is none.
func (f *field) zeroArg() []byte {
	if f.typ == valueType {
		return nil
	}
	arg, err := f.codec.tryFormat(reflect.New(f.typ).Elem())
	if err != nil {
		return nil // an adapter refuses the zero value
	}
	return arg
}
