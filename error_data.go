package quorate

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/quorate/quorate/values"
)

// errorDataBytesMax bounds the data of Error.With, as Value.Size counts it. It is 1/16 of the lowest size limit, so
// the error always fits a cached reply.
const errorDataBytesMax = 64 << 10

// With returns a copy of e that has data as its Value. The copy matches e in errors.Is, and its data reaches callers on
// every node and in a cached reply. They read it with Value.Into:
//
//	return false, ErrLocked.With(holder)
//
//	if e, ok := errors.AsType[*quorate.Error](err); ok && errors.Is(e, ErrLocked) {
//		var holder Holder
//		err = e.Value.Into(&holder)
//	}
//
// The data may have any type that a result may have, and up to 64 KiB. Its marshaling methods must not change its JSON,
// because other nodes do not know its type. For any other data, the copy has no Value and its message says why.
func (e *Error) With(data any) *Error {
	value, err := errorData(data)
	if err != nil {
		dropped := Errorf(e.Code, "the data of this error was dropped (%v): %w", err, e)
		dropped.Field = e.Field
		return dropped
	}
	copied := *e
	copied.Value = value
	return &copied
}

// errorData converts the data of an error, or returns why it would not arrive as it is.
func errorData(data any) (Value, error) {
	if data == nil {
		return Value{}, nil
	}
	if err := values.CheckType(reflect.TypeOf(data)); err != nil {
		return Value{}, err
	}
	exact, err := values.Of(data)
	if err != nil {
		return Value{}, err
	}
	if size := exact.Size(); size > errorDataBytesMax {
		return Value{}, fmt.Errorf("%d bytes are over the limit of %d", size, errorDataBytesMax)
	}
	shown, err := values.Show(data)
	if err == nil && shown.String() != exact.String() { // a marshaler may hide a secret, or change a unit
		err = errors.New("its marshaling methods cannot run on other nodes; use plain strings and numbers")
	}
	return exact, err
}
