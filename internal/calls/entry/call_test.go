package entry_test

import (
	"bytes"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/seeds"
)

func goldenCalls() []quorate.Call {
	return []quorate.Call{
		bridge.Wire{Name: "A", Args: [][]byte{}}.Call(),
		bridge.Wire{Name: "GET", ID: "id-1", Args: [][]byte{{}, nil, {0xff}}}.Call(),
		bridge.Wire{Name: "GET", StaleMax: time.Second, Args: [][]byte{bytes.Repeat([]byte("x"), 130)}}.Call(),
		bridge.Wire{Name: "B", ID: "z", StaleMax: 1, Args: [][]byte{}}.Call(),
		bridge.Wire{Name: "INC", ID: "s#300", AckedBelow: 299, Args: [][]byte{[]byte("k")}}.Call(),
		bridge.Wire{Name: "C", Caller: "eve", Args: [][]byte{}}.Call(),
		bridge.Wire{Name: "B", ID: "s#1", Caller: "e", Address: "::1", StaleMax: 1, AckedBelow: 1, Args: [][]byte{}}.Call(),
		bridge.Wire{Name: "C", Address: "::1", Args: [][]byte{}}.Call(),
	}
}

func TestCalls_GoldenFile(t *testing.T) {
	data := mustReadHex(t, "calls.hex")
	if got := entry.AppendCalls(nil, goldenCalls()); !bytes.Equal(got, data) {
		t.Errorf("encoded\n%x, golden is\n%x", got, data)
	}
	if calls, rest, err := entry.ReadCalls(data); err != nil || len(rest) > 0 || !reflect.DeepEqual(calls, goldenCalls()) {
		t.Errorf("decoded %+v %x %v, want %+v", calls, rest, err, goldenCalls())
	}
}

func arbitraryCall() *rapid.Generator[quorate.Call] {
	return rapid.Custom(func(t *rapid.T) quorate.Call {
		arg := rapid.OneOf(rapid.Just([]byte(nil)), rapid.SliceOfN(rapid.Byte(), 0, 300))
		return bridge.Wire{
			Name:       rapid.StringN(0, 64, 255).Draw(t, "name"),
			ID:         quorate.CallID(rapid.OneOf(rapid.Just(""), rapid.StringN(1, quorate.CallIDBytesMax, quorate.CallIDBytesMax)).Draw(t, "id")),
			Caller:     rapid.OneOf(rapid.Just(""), rapid.StringN(1, core.CallerBytesMax, core.CallerBytesMax)).Draw(t, "caller"),
			Address:    rapid.OneOf(rapid.Just(""), rapid.Just("10.0.0.1"), rapid.StringN(1, 64, 255)).Draw(t, "address"),
			StaleMax:   time.Duration(rapid.OneOf(rapid.Just(int64(0)), rapid.Int64Min(1)).Draw(t, "age")),
			AckedBelow: rapid.OneOf(rapid.Just(uint64(0)), rapid.Uint64()).Draw(t, "settled"),
			Args:       rapid.SliceOfN(arg, 0, 5).Draw(t, "args"),
		}.Call()
	})
}

func TestCalls_Whole_DiffersFromANameWithItsPrefix(t *testing.T) {
	for _, c := range []struct {
		name  string
		whole bool
	}{{"GET", true}, {"?GET", true}, {"+GET", false}, {"++GET", false}, {"+", false}} {
		call := bridge.Wire{Name: c.name, Args: [][]byte{}}.Call()
		bridge.Raw(&call).Whole = c.whole
		got, _, err := entry.ReadCalls(entry.AppendCalls(nil, []quorate.Call{call}))
		if err != nil {
			t.Fatal(err)
		}
		mustBeSameCall(t, got[0], call)
	}
}

func TestCalls_RoundTrip(t *testing.T) {
	seeds.Check(t, func(t *rapid.T) {
		calls := rapid.SliceOfN(arbitraryCall(), 0, 20).Draw(t, "calls")
		data := entry.AppendCalls(nil, calls)
		got, rest, err := entry.ReadCalls(append(data, "rest"...))
		if err != nil || string(rest) != "rest" || len(got) != len(calls) {
			t.Fatalf("%v, %d calls of %d, followed by %q", err, len(got), len(calls), rest)
		}
		bound := 3 // the count
		for i := range calls {
			mustBeSameCall(t, got[i], calls[i])
			bound += entry.CallSize(&calls[i])
		}
		if len(data) > bound {
			t.Fatalf("%d bytes are over the bound of %d", len(data), bound)
		}
	})
}

func mustBeSameCall(t fataler, got, want quorate.Call) {
	t.Helper()
	has, wants := bridge.Raw(&got), bridge.Raw(&want)
	same := got.Name == want.Name && got.ID == want.ID && got.Caller == want.Caller && has.Address == wants.Address && got.StaleMax == want.StaleMax &&
		has.AckedBelow == wants.AckedBelow && len(has.Args) == len(wants.Args)
	for i := 0; same && i < len(wants.Args); i++ {
		same = bytes.Equal(has.Args[i], wants.Args[i]) && (has.Args[i] == nil) == (wants.Args[i] == nil)
	}
	if !same {
		t.Fatalf("decoded %+v, want %+v", got, want)
	}
}

func TestCalls_Largest(t *testing.T) {
	want := bridge.Wire{
		Name: strings.Repeat("N", 255), ID: quorate.CallID(strings.Repeat("i", 255)), Caller: strings.Repeat("c", 255), Address: strings.Repeat("a", 255), StaleMax: math.MaxInt64, AckedBelow: math.MaxUint64,
		Args: [][]byte{bytes.Repeat([]byte{7}, quorate.ArgsBytesMax), nil, {}},
	}.Call()
	got, rest, err := entry.ReadCalls(append(entry.AppendCalls(nil, []quorate.Call{want}), "rest"...))
	if err != nil || len(got) != 1 || string(rest) != "rest" {
		t.Fatalf("%d calls, followed by %q, %v", len(got), rest, err)
	}
	mustBeSameCall(t, got[0], want)
}

func TestCalls_Trace(t *testing.T) {
	const trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
	calls := []quorate.Call{{Name: "A", TraceParent: trace}, {Name: "B", TraceParent: "invalid"}}
	if data := entry.AppendCalls(nil, calls); string(data) != "\x02\x00\x01A\x00\x00\x01B\x00" {
		t.Errorf("the form without traces is %q", data)
	}
	data := entry.AppendTraced(nil, calls, true)
	got, _, err := entry.ReadCalls(data)
	if string(data) != "\x02\x80\x01A"+trace+"\x00\x00\x01B\x00" || err != nil || got[0].TraceParent != trace || got[1].TraceParent != "" {
		t.Errorf("%q is read as %+v, %v", data, got, err)
	}
}

func TestCalls_Truncated(t *testing.T) {
	data := mustReadHex(t, "calls.hex")
	for n := range len(data) {
		if calls, _, err := entry.ReadCalls(data[:n:n]); err == nil {
			t.Errorf("%d bytes of %d decode to %+v", n, len(data), calls)
		}
	}
}

func TestCalls_TooMany(t *testing.T) {
	many := append([]byte{0x81, 0x80, 0x04}, make([]byte, 4<<16)...) // 65,537
	if _, _, err := entry.ReadCalls(many); err == nil || !strings.Contains(err.Error(), "limit") {
		t.Errorf("calls: %v", err)
	}
	if _, err := entry.ReadReplies(many); err == nil || !strings.Contains(err.Error(), "limit") {
		t.Errorf("replies: %v", err)
	}
}

func TestCalls_NegativeAge(t *testing.T) {
	data := []byte{1, 2, 1, 'G', 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x01, 0} // 1<<63
	if _, _, err := entry.ReadCalls(data); err == nil {
		t.Error("a negative age was accepted")
	}
}

func TestAppendCalls_NameTooLong(t *testing.T) {
	for name, call := range map[string]quorate.Call{
		"name":   {Name: strings.Repeat("N", 256)},
		"id":     {Name: "N", ID: quorate.CallID(strings.Repeat("i", 256))},
		"caller": {Name: "N", Caller: strings.Repeat("c", 256)},
	} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("a %s over the limit was encoded", name)
				}
			}()
			entry.AppendCalls(nil, []quorate.Call{call})
		}()
	}
}
