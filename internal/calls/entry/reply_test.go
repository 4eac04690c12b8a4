package entry_test

import (
	"bytes"
	"errors"
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/values"
)

func goldenReplies() []quorate.Reply {
	failure := quorate.Errorf(quorate.CodeConflict, "no")
	failure.Value = values.Int(7)
	unknown := &quorate.Error{Code: quorate.CodeUnavailable, Message: "?", OutcomeUnknown: true}
	return []quorate.Reply{
		{Revision: 300},
		{Revision: 1, Value: values.Bool(true)},
		{Revision: 1, Value: values.Int(-1)},
		{Revision: 1, Value: values.Uint(math.MaxUint64 - 1)},
		{Revision: 1, Value: values.Float(1)},
		{Revision: 1, Value: values.Bytes("hi")},
		{Revision: 1, Value: values.List(values.Bool(false), values.List())},
		{Revision: 1, Value: values.Map(values.Bytes("k"), quorate.Value{})},
		{Revision: 2, Err: failure},
		{Err: unknown},
	}
}

func TestReplies_GoldenFiles(t *testing.T) {
	for name, want := range map[string][]quorate.Reply{
		"replies.hex": goldenReplies(),
		"aged.hex":    {{Revision: 300, Age: time.Second, Value: values.Bytes("hi")}, {Age: 1}},
	} {
		data := mustReadHex(t, name)
		if got := entry.AppendReplies(nil, want); !bytes.Equal(got, data) {
			t.Errorf("%s: encoded\n%x, golden is\n%x", name, got, data)
		}
		replies, err := entry.ReadReplies(data)
		if err != nil {
			t.Fatal(err)
		}
		mustBeSame(t, replies, want)
	}
}

// fataler is the common part of testing.TB and rapid.T.
type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

func mustBeSame(t fataler, got, want []quorate.Reply) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("%d replies, want %d", len(got), len(want))
	}
	for i := range want {
		if got[i].Revision != want[i].Revision || got[i].Age != want[i].Age || !got[i].Value.Equal(want[i].Value) || !sameError(got[i].Err, want[i].Err) {
			t.Fatalf("reply %d is %+v (%v), want %+v (%v)", i, got[i], got[i].Err, want[i], want[i].Err)
		}
	}
}

func sameError(a, b error) bool {
	x, _ := errors.AsType[*quorate.Error](a)
	y, _ := errors.AsType[*quorate.Error](b)
	if x == nil || y == nil {
		return a == nil && b == nil
	}
	return x.Code == y.Code && x.Message == y.Message && x.OutcomeUnknown == y.OutcomeUnknown && x.Value.Equal(y.Value)
}

func arbitraryValue(depth int) *rapid.Generator[quorate.Value] {
	return rapid.Custom(func(t *rapid.T) quorate.Value {
		kinds := []values.Kind{values.KindNone, values.KindBool, values.KindInt, values.KindUint, values.KindFloat, values.KindBytes}
		if depth > 0 {
			kinds = append(kinds, values.KindList, values.KindMap)
		}
		switch rapid.SampledFrom(kinds).Draw(t, "kind") {
		case values.KindBool:
			return values.Bool(rapid.Bool().Draw(t, "bool"))
		case values.KindInt:
			return values.Int(rapid.Int64().Draw(t, "int"))
		case values.KindUint:
			return values.Uint(rapid.Uint64().Draw(t, "uint"))
		case values.KindFloat:
			return values.Float(math.Float64frombits(rapid.Uint64().Draw(t, "float")))
		case values.KindBytes:
			return values.Bytes(rapid.SliceOfN(rapid.Byte(), 0, 200).Draw(t, "bytes"))
		case values.KindList:
			return values.List(rapid.SliceOfN(arbitraryValue(depth-1), 0, 4).Draw(t, "list")...)
		case values.KindMap:
			var pairs []quorate.Value
			for _, v := range rapid.SliceOfN(arbitraryValue(depth-1), 0, 3).Draw(t, "map") {
				pairs = append(pairs, values.Bytes(rapid.String().Draw(t, "name")), v)
			}
			return values.Map(pairs...)
		}
		return quorate.Value{}
	})
}

func arbitraryReply() *rapid.Generator[quorate.Reply] {
	return rapid.Custom(func(t *rapid.T) quorate.Reply {
		reply := quorate.Reply{Revision: rapid.Uint64().Draw(t, "index")}
		value := arbitraryValue(3).Draw(t, "value")
		if rapid.Bool().Draw(t, "ok") {
			reply.Value = value
			return reply
		}
		reply.Err = &quorate.Error{
			Code:           quorate.Code(rapid.String().Draw(t, "code")),
			Message:        rapid.String().Draw(t, "message"),
			OutcomeUnknown: rapid.Bool().Draw(t, "outcome unknown"),
			Value:          value,
		}
		return reply
	})
}

func TestReplies_RoundTrip(t *testing.T) {
	seeds.Check(t, func(t *rapid.T) {
		replies := rapid.SliceOfN(arbitraryReply(), 0, 8).Draw(t, "replies")
		got, err := entry.ReadReplies(entry.AppendReplies(nil, replies))
		if err != nil {
			t.Fatalf("%v", err)
		}
		mustBeSame(t, got, replies)
		for _, reply := range replies {
			if err := entry.Check(reply); err != nil {
				t.Fatalf("Check refuses a reply that decodes: %v", err)
			}
			one, err := entry.ReadReply(entry.AppendReply(nil, reply))
			if err != nil {
				t.Fatalf("%v", err)
			}
			mustBeSame(t, []quorate.Reply{one}, []quorate.Reply{reply})
		}
	})
}

func TestReplies_ErrorWithoutOutcomeIsUnknown(t *testing.T) {
	reply, err := entry.ReadReply(entry.AppendReply(nil, quorate.Reply{Err: errors.New("plain")}))
	if err != nil || !quorate.OutcomeUnknown(reply.Err) || quorate.CodeOf(reply.Err) != quorate.CodeInternal || reply.Err.Error() != "plain" {
		t.Fatalf("%v, %v", reply.Err, err)
	}
}

// TestReplies_UnknownOutcomeByte covers each value of the outcome byte.
func TestReplies_UnknownOutcomeByte(t *testing.T) {
	data := entry.AppendReply(nil, quorate.Reply{Err: &quorate.Error{Code: "c"}})
	outcome := len(data) - 2
	for b := range 256 {
		data[outcome] = byte(b)
		reply, err := entry.ReadReply(data)
		if err != nil || quorate.OutcomeUnknown(reply.Err) != (b != 0) {
			t.Fatalf("byte %d: outcome unknown is %v, %v", b, quorate.OutcomeUnknown(reply.Err), err)
		}
	}
}

// nested returns a value inside of depth lists.
func nested(depth int) quorate.Value {
	v := values.Int(1)
	for range depth {
		v = values.List(v)
	}
	return v
}

func TestCheck_InvalidReplies(t *testing.T) {
	odd := values.Map(values.Bytes("name"))
	for name, value := range map[string]quorate.Value{
		"31 deep": nested(31), "32 deep": nested(32), "33 deep": nested(33), "1000 deep": nested(1000),
		"odd map": odd, "odd map in a list": values.List(odd), "map": values.Map(values.Bytes("n"), nested(31)),
	} {
		for _, reply := range []quorate.Reply{{Value: value}, {Err: &quorate.Error{Code: "c", Value: value}}} {
			_, readErr := entry.ReadReply(entry.AppendReply(nil, reply))
			if err := entry.Check(reply); (err == nil) != (readErr == nil) {
				t.Errorf("%s: Check returned %v, but decoding returned %v", name, err, readErr)
			}
		}
	}
	if entry.Check(quorate.Reply{Value: nested(33)}) == nil || entry.Check(quorate.Reply{Value: odd}) == nil {
		t.Error("Check accepted a value that cannot be encoded")
	}
}

func TestReplies_NewerVersion(t *testing.T) {
	for _, reply := range [][]byte{{3, 0, 0}, {0, 0, 8}} {
		if _, err := entry.ReadReply(reply); !errors.Is(err, entry.ErrNewer) {
			t.Errorf("reply %x: %v", reply, err)
		}
	}
}

func TestReplies_TruncatedOrTooLong(t *testing.T) {
	data := mustReadHex(t, "replies.hex")
	for n := range len(data) {
		if _, err := entry.ReadReplies(data[:n:n]); err == nil {
			t.Errorf("%d bytes of %d were decoded", n, len(data))
		}
	}
	if _, err := entry.ReadReplies(append(bytes.Clone(data), 0)); err == nil {
		t.Error("a byte after the last reply was accepted")
	}
}
