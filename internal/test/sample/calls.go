package sample

import (
	"bytes"
	"slices"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// MustOperation finds an operation by name.
func MustOperation(t testing.TB, service *quorate.Service, name string) *quorate.Operation {
	t.Helper()
	op, ok := bridge.Lookup(service, &quorate.Call{Name: name})
	if !ok {
		t.Fatalf("there is no operation %s", name)
	}
	return op
}

// MustCall returns the arguments of the call that a service creates for an operation.
func MustCall(t testing.TB, service *quorate.Service, operation any) [][]byte {
	t.Helper()
	call, err := service.Call(operation)
	if err != nil {
		t.Fatal(err)
	}
	return bridge.Raw(&call).Args
}

// SameArgs compares arguments. An omitted one differs from an empty one.
func SameArgs(a, b [][]byte) bool {
	return slices.EqualFunc(a, b, func(x, y []byte) bool { return bytes.Equal(x, y) && (x == nil) == (y == nil) })
}

// Wire returns an encoded call.
func Wire(name string, args ...string) quorate.Call {
	w := bridge.Wire{Name: name}
	for _, arg := range args {
		w.Args = append(w.Args, []byte(arg))
	}
	return w.Call()
}
