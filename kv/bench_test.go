package kv_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

// benchCalls are the most frequent operations, as the APIs create them.
var benchCalls = []struct {
	name string
	call quorate.Call
}{
	{"PUT", bridge.Wire{Name: "PUT", Args: [][]byte{[]byte("counter/000042"), []byte("value")}}.Call()},
	{"PUT_100", bridge.Wire{Name: "PUT", Args: [][]byte{[]byte("counter/000042"), []byte(strings.Repeat("v", 100))}}.Call()},
	{"PUT_TTL", bridge.Wire{Name: "PUT", Args: [][]byte{[]byte("counter/000042"), []byte("value"), []byte("60000")}}.Call()},
	{"INC", bridge.Wire{Name: "INC", Args: [][]byte{[]byte("counter/000042"), []byte("1")}}.Call()},
	{"INCR", bridge.Wire{Name: "INC", Args: [][]byte{[]byte("counter/000042"), []byte("1"), []byte("1")}}.Call()},
	{"MPUT", mustMake(kv.MPut{Pairs: []quorate.Value{values.Bytes("a"), values.Int(1), values.Bytes("b"), values.Bytes("two")}})},
	{"GET", bridge.Wire{Name: "GET", Args: [][]byte{[]byte("counter/000042")}}.Call()},
	{"DELETE", bridge.Wire{Name: "DELETE", Args: [][]byte{[]byte("counter/000042")}}.Call()},
}

// mustMake returns a call as a node receives it from another one, before it is checked.
func mustMake(operation any) quorate.Call {
	call, err := kv.Service.Call(operation)
	if err != nil {
		panic(err)
	}
	return bridge.Wire{Name: call.Name, Args: bridge.Raw(&call).Args}.Call()
}

// BenchmarkCheck checks calls before they go to the log.
func BenchmarkCheck(b *testing.B) {
	for _, c := range benchCalls {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := bridge.Check(kv.Service, c.call); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkOperations runs operations on one key of a state that does next to
// nothing: what the service and the language cost, and nothing below.
func BenchmarkOperations(b *testing.B) {
	for _, c := range benchCalls {
		b.Run(c.name, func(b *testing.B) {
			op, ok := bridge.Lookup(kv.Service, &c.call)
			if !ok {
				b.Fatal("there is no such operation")
			}
			state := newOneKey(b)
			at := core.ApplyContext{Revision: 1, Time: 1e9}
			var tx quorate.Tx
			b.ReportAllocs()
			for b.Loop() {
				at.Revision++
				if err := run(op, &tx, state, at, bridge.Raw(&c.call).Args); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// run runs an operation in the memory of a previous one.
func run(op *quorate.Operation, tx *quorate.Tx, state core.State, at core.ApplyContext, args [][]byte) (err error) {
	if op.Writes() {
		bridge.ResetTx(tx, kv.Service, state, at)
		_, err = bridge.Operation(op).Run(bridge.Handle(&tx.View), args)
	} else {
		bridge.Handle(&tx.View).OpenView(bridge.Handle(&tx.View), bridge.Service(kv.Service), state, &at)
		_, err = bridge.Operation(op).Run(bridge.Handle(&tx.View), args)
	}
	return err
}

// oneKey is a state that returns the last written value for every key.
type oneKey struct {
	inmem.State
	value []byte
}

// newOneKey returns a state in which every key holds 7.
func newOneKey(t testing.TB) *oneKey {
	t.Helper()
	state := &oneKey{State: make(inmem.State)}
	if _, err := (kv.Put{Key: "k", Value: values.Int(7)}).Apply(bridge.NewTx(kv.Service, state, core.ApplyContext{Revision: 1})); err != nil {
		t.Fatal(err)
	}
	return state
}

func (s *oneKey) Get([]byte) ([]byte, bool)        { return s.value, s.value != nil }
func (s *oneKey) Set(_, value []byte)              { s.value = value }
func (s *oneKey) Replace(_, value []byte)          { s.value = value }
func (s *oneKey) Delete([]byte)                    {}
func (s *oneKey) SetExpiry([]byte, logtime.Time)   {}
func (s *oneKey) Expiry([]byte) (end logtime.Time) { return end }
