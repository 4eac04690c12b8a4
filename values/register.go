package values

import (
	"fmt"
	"reflect"

	"github.com/quorate/quorate/internal/types/gotype"
)

// Registration is the result of Register and RegisterJSON. It allows them to be called in a variable declaration.
type Registration struct{}

// Register stores each T as an S, in arguments, results, rows and keys. Keys sort as S does. The APIs show the S too,
// unless T has marshaling methods or RegisterJSON is called for it.
//
// The name is recorded with the shape of each table that has a T. Change it whenever the functions would read a stored S
// differently: that release is then refused until it declares a migration.
//
// A type needs no adapter if its fields are exported, or if it has methods such as MarshalText and UnmarshalText.
// T is a named struct, slice, array or map, or a pointer to one. The functions must accept the zero value, and
// are never passed a nil pointer. If from returns a pointer, the value that it points to is copied.
//
// Register panics if T has been used already. Tables are variables, so func init runs too late: write
//
//	var _ = values.Register("order as protobuf", to, from)
//
// above the tables, or in a package that they import.
func Register[T, S any](name string, to func(T) (S, error), from func(S) (T, error)) Registration {
	return registered[T](gotype.Register(name, to, from))
}

// RegisterJSON defines how T appears in the APIs, as the methods MarshalJSON and UnmarshalJSON would. It replaces the
// marshaling methods of T. The rules of Register apply, but T may also be a named number or string.
func RegisterJSON[T any](marshal func(T) ([]byte, error), unmarshal func([]byte) (T, error)) Registration {
	return registered[T](gotype.RegisterJSON(marshal, unmarshal))
}

func registered[T any](err error) Registration {
	if err != nil {
		panic(fmt.Sprintf("quorate: register %s: %v", reflect.TypeFor[T](), err))
	}
	return Registration{}
}
