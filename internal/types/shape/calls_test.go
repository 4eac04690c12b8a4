package shape_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/types/shape"
	"github.com/quorate/quorate/values"
)

// callsOf returns the shapes of an operation X, as another process receives them.
func callsOf(t *testing.T, arguments, result any) *shape.Calls {
	t.Helper()
	op := shape.Operation{Arguments: shape.Arguments(reflect.TypeOf(arguments)), Result: shape.Result(reflect.TypeOf(result))}
	own := shape.NewCalls(&shape.Schema{Operations: map[string]shape.Operation{"X": op}})
	received, err := shape.DecodeCalls(own.Digest(), own.Encoded())
	if err != nil {
		t.Fatal(err)
	}
	return received
}

// Two structs that embed fields of one Go name, in either order.
type (
	Src struct {
		ID string `json:"src"`
	}
	Dst struct {
		ID string `json:"dst"`
	}
	forth struct {
		Src
		Dst
	}
	back struct {
		Dst
		Src
	}
)

func TestCalls_Conflicts_EmbeddedFieldsOfOneName(t *testing.T) {
	conflict := func(sent, own any) error { return callsOf(t, sent, true).Conflicts(callsOf(t, own, true))["X"] }
	check(t, "swapped", conflict(forth{}, back{}), "field dst has moved")
	check(t, "inserted", conflict(Src{}, back{}), "has moved")
	check(t, "appended", conflict(Src{}, forth{}), "")
	check(t, "not yet appended", conflict(forth{}, Src{}), "")
}

func TestCalls_WatchConflict_WithoutARecord(t *testing.T) {
	first := shape.Table{Version: 1, Key: of(""), Row: of(0)}
	own := shape.Table{Version: 2, Key: of(""), Row: of(""), Older: []*shape.Type{of(0)}}
	conflict := func(watcher shape.Table) error {
		return shape.NewCalls(&shape.Schema{Tables: map[string]shape.Table{"t": watcher}}).WatchConflict("t", own, shape.Table{})
	}
	check(t, "untold", shape.Untold.WatchConflict("t", own, shape.Table{}), "")
	check(t, "version 1", conflict(first), "")
	check(t, "another row", conflict(shape.Table{Version: 1, Key: of(""), Row: of(true)}), "was int64 and is now bool")
}

// Each step of a watch is checked.
func TestCalls_WatchConflict_WithTheTypesOfTheNode_ComparesNothing(t *testing.T) {
	type row struct{ Name, Host string }
	table := func() shape.Table {
		return shape.Table{Version: 1, Key: shape.OfKey(reflect.TypeFor[row]()), Row: of(row{})}
	}
	watcher, own, recorded := shape.NewCalls(&shape.Schema{Tables: map[string]shape.Table{"t": table()}}), table(), table()
	recorded.Row = new(*recorded.Row) // as if it was read from the state
	if allocations := testing.AllocsPerRun(1, func() { _ = watcher.WatchConflict("t", own, recorded) }); allocations > 0 {
		t.Errorf("the check has %v allocations", allocations)
	}
}

func TestCalls_Conflicts_Results(t *testing.T) {
	type AB struct{ A, B int64 }
	type ABC struct{ A, B, C int64 }
	for _, tt := range []struct {
		caller, executor any
		want             string // in the error; "" for none
	}{
		{AB{}, ABC{}, ""},
		{ABC{}, AB{}, ""},
		{AB{}, struct{ B, A int64 }{}, ""},
		{AB{}, struct{ A, X, B int64 }{}, ""},
		{AB{}, struct{ X, B int64 }{}, ""},
		{AB{}, &AB{}, ""},
		{AB{}, struct{ A, B uint32 }{}, ""},
		{ABC{}, struct {
			AB
			C int64
		}{}, ""},
		{values.Value{}, AB{}, ""},
		{ABC{}, struct{ A, C int64 }{}, ""},
		{ABC{}, struct{ C, B int64 }{}, ""},
		{forth{}, back{}, ""},
		{ABC{}, struct{ A, C string }{}, "field A was int64 and is now string"},
		{ABC{}, struct{ A, C, X int64 }{}, "field B is gone"},
		{ABC{}, struct{ B, X, C int64 }{}, "field A is gone"},
		{[]ABC{}, []struct{ A, C, X int64 }{}, "[].B is gone"},
		{AB{}, struct{ X, Y string }{}, "field A was int64 and is now string"},
		{int64(0), struct{}{}, "was int64 and is now struct"},
	} {
		caller, executor := callsOf(t, struct{}{}, tt.caller), callsOf(t, struct{}{}, tt.executor)
		err := caller.Conflicts(executor)["X"]
		if (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%T from %T: %v, want %q", tt.caller, tt.executor, err, tt.want)
		}
		if kept := caller.WithoutResults("X"); kept.Digest() != caller.Digest() {
			t.Errorf("the exception for %T is %s", tt.caller, kept.Encoded())
		}
		if err := caller.WithoutResults().Conflicts(executor)["X"]; err != nil {
			t.Errorf("any result from %T: %v", tt.executor, err)
		}
	}
}

func TestCalls_Conflicts_DependOnTheExecutor(t *testing.T) {
	sent := callsOf(t, struct{ From, To string }{}, true)
	swapped, renamed := callsOf(t, struct{ To, From string }{}, true), callsOf(t, struct{ Payer, Payee string }{}, true)
	for range 2 {
		if len(sent.Conflicts(swapped)) != 1 || len(sent.Conflicts(renamed)) != 0 {
			t.Errorf("with swapped arguments %v, and with renamed ones %v", sent.Conflicts(swapped), sent.Conflicts(renamed))
		}
	}
}

func TestCalls_Conflicts_AreShort(t *testing.T) {
	long := shape.Field{Name: strings.Repeat("x", 1<<20), Type: &shape.Type{Kind: shape.Bool}}
	moved := shape.Field{Name: "A", Type: long.Type}
	op := shape.Operation{Arguments: &shape.Type{Kind: shape.Struct, Fields: []shape.Field{long, moved}}}
	sent := shape.NewCalls(&shape.Schema{Operations: map[string]shape.Operation{"X": op}})
	text := fmt.Sprint(sent.Conflicts(callsOf(t, struct{ A bool }{}, true))["X"])
	if len(text) > 1000 || !strings.HasSuffix(text, "a new name") {
		t.Errorf("the error has %d bytes: %.1000s", len(text), text)
	}
}

// Clients live for years, so what this release sends must stay readable.
func TestCalls_Encoded_NeverChanges(t *testing.T) {
	const encoded = `{"operations":{"X":{"arguments":{"kind":"struct","fields":[{"name":"ToUser","json":"to_user","type":{"kind":"string"}}]},` +
		`"result":{"kind":"slice","elem":{"kind":"int","bits":32}}}}}`
	calls := callsOf(t, struct{ ToUser string }{}, []int32{})
	if string(calls.Encoded()) != encoded || calls.Digest() != "1989fb4bd0806e8f2a81c6d01408e024" {
		t.Errorf("the shapes are %s, with the digest %s", calls.Encoded(), calls.Digest())
	}
}
