package api_test

import (
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/lease"
)

func TestBuiltInOperations_SkipTheGuard(t *testing.T) {
	service := bridge.Service(quorate.Define("all", redis.Service, lease.Service))
	for _, op := range service.Operations() {
		if op.Info().UserCode != 0 || op.BuiltIn() == (op.Name() == "TXN") {
			t.Errorf("%s has user code %b, and is built in: %t", op.Name(), op.Info().UserCode, op.BuiltIn())
		}
	}
	for _, op := range service.Watches() {
		if op.Info().UserCode != 0 {
			t.Errorf("the watch %s has user code", op.Name())
		}
	}
}

// embeddedGet has all methods of a built-in type, and definedGet has its fields.
type (
	embeddedGet struct{ kv.Get }
	definedGet  kv.Get
)

func (definedGet) Read(*quorate.View) (bool, error) { return false, nil }

func TestBuiltInOperations_AreKnownByTheirTypes(t *testing.T) {
	for _, c := range []struct {
		name    string
		op      quorate.Operation
		builtIn bool
	}{
		{"a built-in type that a user declares", quorate.Write[kv.Put]("PUT", ""), true},
		{"under another name", quorate.Write[lease.Open]("BEGIN", ""), true},
		{"as a pointer", quorate.Read[*kv.Get]("FETCH", ""), true},
		{"a type that embeds a built-in type", quorate.Read[embeddedGet]("GET", ""), false},
		{"a type that is defined by a built-in type", quorate.Read[definedGet]("GET", ""), false},
	} {
		operations := bridge.Service(quorate.Define("own", c.op)).Operations()
		if got := operations[0].BuiltIn(); got != c.builtIn {
			t.Errorf("%s: it is built in: %t", c.name, got)
		}
		for _, op := range operations { // TXN can run the operation, so it needs the same guard
			if skips := op.Info().UserCode == 0; skips != c.builtIn {
				t.Errorf("%s: %s skips the guard: %t", c.name, op.Name(), skips)
			}
		}
	}
}
