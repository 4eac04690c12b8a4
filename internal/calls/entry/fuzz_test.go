package entry_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/values"
)

// decodeWrites, decodeCalls and the others decode data and return the memory size of the result,
// without the bytes that it shares with its input.
func decodeWrites(data []byte) (held int) {
	decoder := entry.NewWriteDecoder(data, nil)
	for w, ok := decoder.Next(); ok; w, ok = decoder.Next() {
		if w.Patch != nil {
			held += int(unsafe.Sizeof(*w.Patch))
		}
	}
	// The buffer of the keys grows by a quarter each time, which adds up to five times its final
	// size.
	return held + 5*len(decoder.Keys)
}

func decodeCalls(data []byte) (held int) {
	calls, _, _ := entry.ReadCalls(data)
	for i := range calls {
		args := bridge.Raw(&calls[i]).Args
		held += int(unsafe.Sizeof(calls[i])) + len(args)*int(unsafe.Sizeof(args))
	}
	return held
}

func decodeReplies(data []byte) (held int) {
	replies, _ := entry.ReadReplies(data)
	for _, reply := range replies {
		held += int(unsafe.Sizeof(reply)) + heldByReply(reply)
	}
	return held
}

func decodeReply(data []byte) (held int) {
	reply, _ := entry.ReadReply(data)
	return heldByReply(reply)
}

func heldByReply(reply quorate.Reply) (held int) {
	if e, ok := errors.AsType[*quorate.Error](reply.Err); ok {
		return int(unsafe.Sizeof(*e)) + heldByValue(e.Value)
	}
	return heldByValue(reply.Value)
}

func heldByValue(v quorate.Value) (held int) {
	for _, element := range v.List() {
		held += int(unsafe.Sizeof(element)) + heldByValue(element)
	}
	return held
}

// hostile returns inputs that claim more than they hold, or hold as many elements as fit.
func hostile() map[string][]byte {
	const size = 1 << 20
	uvarint := []byte{0xff, 0xff, 0x3f} // 1,048,575
	// lists claims the maximum number of values in each of several nested lists.
	lists := []byte{0, 0}
	for range 31 {
		lists = append(append(lists, byte(values.KindList)), 0xf0, 0xff, 0x3f)
	}
	arguments := slices.Concat([]byte{1, 0, 0}, uvarint, make([]byte, size-1))
	nones := slices.Concat([]byte{1, 0, 0, byte(values.KindList)}, uvarint, make([]byte, size-1))
	return map[string][]byte{
		"nothing":                     nil,
		"nested lists":                slices.Concat([]byte{1}, lists, make([]byte, size)),
		"a list of nulls":             nones,
		"a truncated list of nulls":   nones[:size],
		"a list of nulls and a byte":  append(slices.Clone(nones), 0),
		"replies":                     slices.Concat([]byte{0x80, 0x80, 0x04}, make([]byte, 3<<16)),
		"truncated replies":           slices.Concat([]byte{0x80, 0x80, 0x04}, make([]byte, 3<<16-1)),
		"a missing text":              slices.Concat([]byte{1, 1, 0}, uvarint, []byte("short")),
		"calls, the last with a flag": slices.Concat([]byte{0x80, 0x80, 0x04}, make([]byte, 3<<16-3), []byte{4, 0, 0}),
		"arguments":                   arguments,
		"truncated arguments":         arguments[:size],
		"a long id":                   slices.Concat([]byte{1, 1, 0, 255}, make([]byte, 255), []byte{0}),
		"maximum values everywhere":   slices.Repeat([]byte{0xff}, size),
		// Each write takes a few bytes, and has a key or results in a value of a megabyte.
		"keys that share a megabyte": slices.Concat([]byte{'d', 0}, uvarint, make([]byte, size-1), []byte{0},
			slices.Repeat(slices.Concat([]byte{'d'}, uvarint, []byte{0, 0}), 10_000)),
		"patches with results of a megabyte": slices.Repeat(slices.Concat([]byte{'d', 0, 0, 0x82, 0x80, 0x80, 0x02, 0}, make([]byte, 24),
			[]byte{0xf0, 0xff, 0x1f, 0}), 10_000),
	}
}

func TestDecoders_HostileBytesAllocateLittle(t *testing.T) {
	testkit.Long(t)
	for name, input := range hostile() {
		t.Run(name, func(t *testing.T) {
			testkit.CheckDecodeAlloc(t, input, func() int { return decodeWrites(input) })
			testkit.CheckDecodeAlloc(t, input, func() int { return decodeCalls(input) })
			testkit.CheckDecodeAlloc(t, input, func() int { return decodeReplies(input) })
			if len(input) > 0 {
				testkit.CheckDecodeAlloc(t, input, func() int { return decodeReply(input[1:]) })
			}
			if strings.Contains(name, "megabyte") {
				if _, err := decode(append((&entry.Header{Count: 1}).Append(nil), input...)); err == nil {
					t.Error("a few bytes were decoded to gigabytes")
				}
			}
		})
	}
}

// FuzzRead decodes arbitrary bytes as a log entry. A decoded entry must survive another round trip.
func FuzzRead(f *testing.F) {
	for name := range golden {
		f.Add(mustReadHex(f, name))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		mustAgree(t, data)
		e, err := decode(data)
		if _, writes, err := entry.Read(data); err == nil {
			testkit.CheckDecodeAlloc(t, writes, func() int { return decodeWrites(writes) })
		}
		if err != nil {
			return
		}
		if again, err := decode(e.append(nil)); err != nil || !again.equal(&e) {
			t.Fatalf("%x decodes to %+v, and that to %+v (%v)", data, e, again, err)
		}
	})
}

// FuzzReadCalls does the same with calls.
func FuzzReadCalls(f *testing.F) {
	f.Add(mustReadHex(f, "calls.hex"))
	f.Fuzz(func(t *testing.T, data []byte) {
		mustAgree(t, data)
		testkit.CheckDecodeAlloc(t, data, func() int { return decodeCalls(data) })
		calls, _, err := entry.ReadCalls(data)
		if err != nil {
			return
		}
		again, rest, err := entry.ReadCalls(entry.AppendCalls(nil, calls))
		if err != nil || len(rest) > 0 || len(again) != len(calls) {
			t.Fatalf("%x decodes to %+v, and that to %+v (%v)", data, calls, again, err)
		}
		for i := range calls {
			mustBeSameCall(t, again[i], calls[i])
		}
	})
}

// FuzzReadReplies does the same with replies, which must pass Check too.
func FuzzReadReplies(f *testing.F) {
	f.Add(mustReadHex(f, "replies.hex"))
	f.Add([]byte{1, 0, 0, byte(values.KindList), 1, byte(values.KindMap), 0})
	f.Fuzz(func(t *testing.T, data []byte) {
		testkit.CheckDecodeAlloc(t, data, func() int { return decodeReplies(data) })
		testkit.CheckDecodeAlloc(t, data, func() int { return decodeReply(data) })
		replies, err := entry.ReadReplies(data)
		if err != nil {
			return
		}
		again, err := entry.ReadReplies(entry.AppendReplies(nil, replies))
		if err != nil {
			t.Fatalf("%x decodes to %+v, which does not decode again: %v", data, replies, err)
		}
		mustBeSame(t, again, replies)
		for _, reply := range replies {
			if err := entry.Check(reply); err != nil {
				t.Fatalf("%x was read and is refused: %v", data, err)
			}
		}
	})
}
