package gotype

import (
	"bytes"
	"fmt"
	"math/big"
	"reflect"
)

// Adapter converts a type that cannot be stored by its structure to one that can, and back.
type Adapter struct {
	// Stored is the type that is stored.
	Stored reflect.Type
	// Form tells conversions apart that have the same stored type. It returns the name of a registered adapter, or the
	// kind of the methods and their result for zero. Recorded shapes hold it, so it must not change.
	Form func() string
	// IsZero reports whether an addressable value may be omitted, and read back as the zero value.
	IsZero func(v reflect.Value) bool

	registered bool
	// to and from take addressable values.
	to   func(v, stored reflect.Value) error
	from func(stored, v reflect.Value) error
}

// To returns what is stored for v. The result is addressable.
func (a *Adapter) To(v reflect.Value) (reflect.Value, error) {
	stored := reflect.New(a.Stored).Elem()
	if err := convert(a.to, Addressable(v), stored); err != nil {
		return stored, Errorf("a %s cannot be converted for storage: %w", v.Type(), err)
	}
	return stored, nil
}

// MustTo is To for encoders that return no error. It panics with an *Error.
func (a *Adapter) MustTo(v reflect.Value) reflect.Value {
	stored, err := a.To(v)
	if err != nil {
		panic(err)
	}
	return stored
}

// From sets v from what was stored. Both are addressable.
func (a *Adapter) From(stored, v reflect.Value) error {
	if err := convert(a.from, stored, v); err != nil {
		return invalid(v.Type(), err)
	}
	return nil
}

func convert(f func(from, to reflect.Value) error, from, to reflect.Value) (err error) {
	defer recoverUser(&err)
	return f(from, to)
}

// Error says why a value cannot be stored. Encoders panic with it.
type Error struct{ err error }

// Error implements error.
func (e *Error) Error() string { return e.err.Error() }

// Errorf returns an *Error.
func Errorf(format string, args ...any) error { return &Error{fmt.Errorf(format, args...)} }

// Recover turns a panic with an *Error into an error. It must be deferred.
func Recover(err *error) {
	switch p := recover().(type) {
	case nil:
	case *Error:
		*err = p
	default:
		panic(p)
	}
}

// adapter returns the adapter that the methods of a type make, if the type needs one, or nil. needsOne decides for a type that could be
// stored by its structure, and may be nil.
func (c codings) adapter(t reflect.Type, needsOne func(reflect.Type) bool) *Adapter {
	var a *Adapter
	switch {
	case !mayBeAdapted(t):
	case t == reflect.TypeFor[big.Float](): // its text is read with another precision, as another number
	case t == urlType && c.binary.complete():
		a = coding{marshalURL, c.binary.unmarshal}.adapter(t, "binary")
	case c.text.complete():
		a = c.text.adapter(t, "text")
	case c.binary.complete():
		a = c.binary.adapter(t, "binary")
	case c.json.complete():
		a = c.json.adapter(t, "JSON")
	}
	// A recursive type is decided first, because checkStructure calls Of for the types inside it.
	if a == nil || !containsItself(t) && (IsTime(t) || checkStructure(t, nil) == nil && (needsOne == nil || !needsOne(t))) {
		return nil
	}
	return a
}

// adapter returns an adapter that stores the marshaled value as a string.
func (c coding) adapter(t reflect.Type, kind string) *Adapter {
	// Many types refuse their own zero value. It is then stored as the empty string.
	refusesZero := func() bool {
		zero, err := c.encode(reflect.Zero(t))
		return err != nil || c.decode(reflect.New(t).Elem(), zero) != nil
	}
	return &Adapter{
		Stored: reflect.TypeFor[string](), IsZero: c.isZero,
		Form: func() string {
			zero, _ := c.encode(reflect.Zero(t)) // nil if it fails
			return fmt.Sprintf("%s like %.40q", kind, zero)
		},
		to: func(v, stored reflect.Value) error {
			if v.IsZero() && refusesZero() {
				return nil
			}
			data, err := c.encode(v)
			if err != nil {
				return err
			}
			stored.SetString(string(data))
			return c.verify(v, data)
		},
		from: func(stored, v reflect.Value) error {
			if stored.Len() == 0 && refusesZero() {
				v.SetZero()
				return nil
			}
			return c.decode(v, []byte(stored.String()))
		},
	}
}

// isZero reports whether v is the zero value, or a number such as a decimal that is marshaled like it. Such a number
// has many representations in memory, and equal rows should have equal bytes.
func (c coding) isZero(v reflect.Value) bool {
	if v.IsZero() {
		return true
	}
	if number, ok := v.Addr().Interface().(interface{ Sign() int }); !ok || number.Sign() != 0 {
		return false
	}
	data, err := c.encode(v)
	zero, zeroErr := c.encode(reflect.Zero(v.Type()))
	return err == nil && zeroErr == nil && bytes.Equal(data, zero)
}

// verify returns an error unless the marshaled form of v can be read back. Methods are written for other
// purposes than storage, and an acknowledged row must be readable and whole.
func (c coding) verify(v reflect.Value, data []byte) error {
	decoded := reflect.New(v.Type()).Elem()
	if err := c.decode(decoded, data); err != nil {
		return fmt.Errorf("its methods cannot read what they write: %w", err)
	}
	if name := lostText(v, decoded); name != "" {
		return fmt.Errorf("its methods lose or change the field %s: register an adapter with values.Register", name)
	}
	return nil
}
