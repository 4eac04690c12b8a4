package entry_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/values"
)

func argsOf(texts ...string) (args [][]byte) {
	for _, text := range texts {
		args = append(args, []byte(text))
	}
	return args
}

// mustEcho returns the stored form of a reply, and checks that the arguments make it whole again.
func mustEcho(t *testing.T, e *entry.EchoEncoder, reply quorate.Reply, args [][]byte) []byte {
	t.Helper()
	const before = "header"
	whole := entry.AppendReply(nil, reply)
	stored, ok := bytes.CutPrefix(e.Shorten(append([]byte(before), whole...), len(before), args), []byte(before))
	again, err := entry.ReadStoredReply(stored, args)
	if !ok || err != nil || len(stored) > len(whole) || !bytes.Equal(entry.AppendReply(nil, again), whole) {
		t.Fatalf("%.80q is stored as %.80q, and read as %.80v: %v", whole, stored, again, err)
	}
	return stored
}

func TestEcho_GoldenFile(t *testing.T) {
	args := [][]byte{[]byte("key"), nil, []byte("a long value"), []byte("another one")}
	reply := quorate.Reply{Revision: 300, Value: values.List(values.Bytes("a long value"), values.Bytes("another one"), values.Bytes("done"))}
	if got, want := mustEcho(t, new(entry.EchoEncoder), reply, args), mustReadHex(t, "echo.hex"); !bytes.Equal(got, want) {
		t.Errorf("encoded\n%x, golden is\n%x", got, want)
	}
	example := mustEcho(t, new(entry.EchoEncoder), quorate.Reply{Revision: 17, Value: values.Bytes("a long value")}, argsOf("key", "a long value"))
	if want := "\x03\x06\x02\x00\x11\x0e\x05\x00"; string(example) != want {
		t.Errorf("the example is %x, want %x", example, want)
	}
}

func randomText(r *rand.Rand, letters, size int) string {
	text := make([]byte, size)
	for i := range text {
		text[i] = byte(r.IntN(letters))
	}
	return string(text)
}

// The size of an echo does not depend on the size of what it repeats, wherever that is in the arguments and in the reply.
func TestEcho_RepeatedBytesTakeNoRoom(t *testing.T) {
	r, e := seeds.Random(t), new(entry.EchoEncoder)
	for range testkit.Size(60, 2000) {
		size := 64 << r.IntN(11)
		value := randomText(r, []int{1, 26, 256}[r.IntN(3)], size)
		conflict := quorate.Errorf(quorate.CodeConflict, "no")
		conflict.Value = values.Bytes(value)
		var words []string
		var list []quorate.Value
		for word := range slices.Chunk([]byte(randomText(r, 256, size)), 1+r.IntN(20)) {
			words = append(words, string(word))
			list = append(list, values.Bytes(word))
		}
		for name, c := range map[string]struct {
			reply quorate.Reply
			args  []string
		}{
			"an argument":         {quorate.Reply{Value: values.Bytes(value)}, []string{"key", value, "1000"}},
			"a field of a struct": {quorate.Reply{Value: values.Map(values.Bytes("body"), values.Bytes(value))}, []string{"\x01\x02head" + value + "tail"}},
			"twice":               {quorate.Reply{Value: values.List(values.Bytes(value), values.Bytes(value))}, []string{value}},
			"inside a text":       {quorate.Reply{Value: values.Bytes("stored " + value + ".")}, []string{value}},
			"an error":            {quorate.Reply{Err: conflict}, []string{value}},
			"many arguments":      {quorate.Reply{Value: values.List(list...)}, append([]string{"key"}, words...)},
		} {
			if stored := mustEcho(t, e, c.reply, argsOf(c.args...)); len(stored) > 48 {
				t.Errorf("%s: %d repeated bytes are stored in %d", name, size, len(stored))
			}
		}
	}
}

func TestEcho_RandomReplies(t *testing.T) {
	r, e := seeds.Random(t), new(entry.EchoEncoder)
	for range testkit.Size(1000, 100_000) {
		args := argsOf(randomText(r, 3, r.IntN(60)), "", randomText(r, 256, r.IntN(600)))
		var text []byte
		for range r.IntN(5) {
			arg := args[r.IntN(len(args))]
			from := r.IntN(len(arg) + 1)
			text = append(text, arg[from:from+r.IntN(len(arg)-from+1)]...)
			text = append(text, randomText(r, 3, r.IntN(1<<r.IntN(11)))...)
		}
		stored := mustEcho(t, e, quorate.Reply{Revision: r.Uint64() >> r.IntN(64), Value: values.Bytes(text)}, args)
		if _, err := entry.ReadReply(stored); err == nil {
			continue // it is whole
		}
		if reply, err := entry.ReadStoredReply(stored, nil); err == nil {
			t.Fatalf("the echo %x is %v without arguments", stored, reply)
		}
		stored[r.IntN(len(stored))] = byte(r.Uint32())
		_, _ = entry.ReadStoredReply(stored[:r.IntN(len(stored)+1)], args) // damage must not panic
	}
}

// A follower finds a large reply that repeats its call, between the echoes for other nodes.
func TestReadForwarded_CompletesAnEcho(t *testing.T) {
	var data []byte
	calls, want := make([]quorate.Call, 3), make([]quorate.Reply, 3)
	for i := range calls {
		value := strings.Repeat(string(rune('a'+i)), 100_000)
		bridge.Raw(&calls[i]).Args = argsOf("key", value)
		want[i] = quorate.Reply{Revision: 7, Value: values.Bytes(value)}
		data = entry.AppendForwarded(data, uint64(i), uint64(i+1), want[i], new(entry.EchoEncoder), bridge.Raw(&calls[i]).Args)
	}
	found := make([]quorate.Reply, 1)
	if err := entry.ReadForwarded(data, 2, calls[1:2], found); err != nil || len(data) > 50 {
		t.Fatalf("three replies take %d bytes: %v", len(data), err)
	}
	mustBeSame(t, found, want[1:2])
}
