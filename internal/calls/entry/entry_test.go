package entry_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"hash/crc32"

	"pgregory.net/rapid"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/seeds"
)

// mustReadHex reads a file of hex bytes. Comments begin with #, and bars only separate groups.
func mustReadHex(t testing.TB, name string) []byte {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	var digits strings.Builder
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		digits.WriteString(strings.NewReplacer(" ", "", "|", "", "\n", "", "\r", "", "\t", "").Replace(line))
	}
	data, err := hex.DecodeString(digits.String())
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return data
}

// logEntry is a complete log entry.
type logEntry struct {
	header entry.Header
	writes []entry.Write
}

func (e *logEntry) append(dst []byte) []byte {
	dst = e.header.Append(dst)
	var encoder entry.WriteEncoder
	for i := range e.writes {
		dst = encoder.Append(dst, &e.writes[i])
	}
	return dst
}

// decode reads a complete log entry.
func decode(data []byte) (e logEntry, err error) {
	var writes []byte
	if e.header, writes, err = entry.Read(data); err != nil {
		return logEntry{}, err
	}
	decoder, skimmer := entry.NewWriteDecoder(writes, nil), entry.SkimWrites(writes)
	for {
		w, ok := decoder.Next()
		if skimmed, also := skimmer.Next(); also != ok || ok && (!bytes.Equal(skimmed.Key, w.Key) || len(skimmed.Value) != len(w.Value)) {
			panic(fmt.Sprintf("write %d is %+v, %t, but skimmed %+v, %t", len(e.writes), w, ok, skimmed, also))
		}
		if !ok {
			return e, decoder.Err()
		}
		e.writes = append(e.writes, w)
	}
}

func (e *logEntry) equal(other *logEntry) bool {
	return sameHeader(e.header, other.header) && slices.EqualFunc(e.writes, other.writes, sameWrite)
}

func sameHeader(a, b entry.Header) bool {
	same := bytes.Equal(a.Forwarded, b.Forwarded)
	a.Forwarded, b.Forwarded = nil, nil
	return same && reflect.DeepEqual(a, b)
}

func sameWrite(a, b entry.Write) bool {
	if !bytes.Equal(a.Key, b.Key) || a.Deleted != b.Deleted || (a.Patch == nil) != (b.Patch == nil) {
		return false
	}
	if p, q := a.Patch, b.Patch; p != nil {
		return bytes.Equal(p.Source, q.Source) && p.Sum == q.Sum && p.Result == q.Result && bytes.Equal(p.Head, q.Head) &&
			p.Prefix == q.Prefix && p.Suffix == q.Suffix && bytes.Equal(p.Middle, q.Middle)
	}
	return a.Deleted || bytes.Equal(a.Value, b.Value)
}

// golden holds the log entries of the golden files.
var golden = map[string]logEntry{
	"example.hex": {
		entry.Header{Term: 4, Base: 16, Chain: 0x3f, Count: 1, Time: 5},
		[]entry.Write{{Key: []byte("dhits"), Value: []byte{0x2c, 0x01}}},
	},
	"opening.hex": {header: entry.Header{NoOp: true, Term: 300}},
	"writes.hex": {
		entry.Header{
			Term: 300, Base: math.MaxUint64, Chain: 0x0102030405060708, Count: 3, Time: 1 << 40, Offset: -2,
			CachedReplies: 1, Sessions: 2, ExpiringKeys: 3, NextExpiry: 4, Forwarded: []byte{0x0a, 0, 17, 0, 0, 0, 18, 0},
		},
		[]entry.Write{
			{Key: []byte("dapple"), Value: []byte("red")},
			{Key: []byte("dapply"), Value: []byte{}},
			{Key: []byte("rid-1"), Value: []byte("answer")},
			{Key: []byte("sage"), Value: []byte("id-1")},
			{Key: []byte("dapp"), Deleted: true},
			{Key: []byte("dlist"), Patch: &entry.Patch{Sum: 0x11121314, Result: 0x21222324, Head: []byte("a head of 16 b.."), Prefix: 1000, Middle: []byte("new")}},
			{Key: []byte("dlisu"), Patch: &entry.Patch{Source: []byte("dlist"), Sum: 1, Result: 2, Head: []byte("a head of 16 b.."), Prefix: 2, Suffix: 300}},
		},
	},
}

func TestEntry_GoldenFiles(t *testing.T) {
	for name, want := range golden {
		data := mustReadHex(t, name)
		if got := want.append(nil); !bytes.Equal(got, data) {
			t.Errorf("%s: encoded\n%x, golden is\n%x", name, got, data)
		}
		if got, err := decode(data); err != nil || !got.equal(&want) {
			t.Errorf("%s: decoded %+v %v, want %+v", name, got, err, want)
		}
	}
	source, err := os.ReadFile("entry.go")
	if err != nil {
		t.Fatal(err)
	}
	example, err := os.ReadFile("testdata/example.hex")
	if err != nil {
		t.Fatal(err)
	}
	if _, line, _ := strings.Cut(string(example), "\n"); !strings.Contains(string(source), "//\t"+line) {
		t.Error("the example in the package comment differs from the golden file")
	}
}

// noise returns random bytes.
func noise(seed uint64, size int) []byte {
	rng := rand.New(rand.NewPCG(seed, 0))
	data := make([]byte, size)
	for i := range data {
		data[i] = byte(rng.Uint32())
	}
	return data
}

// arbitraryWrites makes writes of a few keys with long common prefixes. Some have the key before
// them as their value.
func arbitraryWrites(t *rapid.T) []entry.Write {
	key := rapid.Custom(func(t *rapid.T) []byte {
		space := rapid.SampledFrom([]byte("deqrst")).Draw(t, "space")
		parts := rapid.SliceOfN(rapid.SampledFrom([]string{"", "a", "b", "key/", strings.Repeat("long", 40)}), 0, 4).Draw(t, "key")
		return append([]byte{space}, strings.Join(parts, "")...)
	})
	writes := make([]entry.Write, rapid.IntRange(0, 12).Draw(t, "writes"))
	for i := range writes {
		w := &writes[i]
		w.Key = key.Draw(t, "key")
		switch rapid.SampledFrom([]string{"set", "delete", "patch", "key"}).Draw(t, "kind") {
		case "set":
			w.Value = rapid.SliceOfN(rapid.Byte(), 0, 200).Draw(t, "value")
		case "delete":
			w.Deleted = true
		case "patch":
			old := noise(uint64(i), 2000)
			w.Patch = entry.Diff(rapid.SampledFrom([][]byte{nil, []byte("dother")}).Draw(t, "source"), old, edited(t, old))
		case "key":
			if i > 0 {
				w.Value = writes[i-1].Key[1:]
			}
		}
	}
	return writes
}

func TestEntry_RoundTrip(t *testing.T) {
	number := rapid.Uint64()
	seeds.Check(t, func(t *rapid.T) {
		e := logEntry{header: entry.Header{NoOp: true, Term: number.Draw(t, "term")}}
		if rapid.IntRange(0, 9).Draw(t, "opening") > 0 {
			e = logEntry{entry.Header{
				Term: e.header.Term, Base: number.Draw(t, "base"), Chain: number.Draw(t, "chain"), Count: max(1, number.Draw(t, "count")),
				Time: logtime.Time(rapid.Int64().Draw(t, "time")), Offset: logtime.Offset(rapid.Int64().Draw(t, "offset")),
				CachedReplies: number.Draw(t, "remembered"), Sessions: number.Draw(t, "sessions"), ExpiringKeys: number.Draw(t, "expiring"),
				NextExpiry: logtime.Time(rapid.Int64().Draw(t, "due")), Forwarded: rapid.SliceOfN(rapid.Byte(), 0, 100).Draw(t, "forwarded"),
			}, arbitraryWrites(t)}
		}
		if size := len(e.header.Append(nil)); size > entry.HeaderBytesMax+len(e.header.Forwarded) {
			t.Fatalf("a header of %d bytes is over the bound of %d", size, entry.HeaderBytesMax)
		}
		got, err := decode(e.append(nil))
		if err != nil || !got.equal(&e) {
			t.Fatalf("decoded %+v %v, want %+v", got, err, e)
		}
	})
}

// TestWriteEncoder_WriteBytesMax checks the bound that the leader relies on: a write, also one with
// a patch, takes at most its key, its value and WriteBytesMax.
func TestWriteEncoder_WriteBytesMax(t *testing.T) {
	old := noise(1, 1<<20)
	for _, size := range []int{0, 1, entry.PatchedBytesMin, 1 << 20} {
		value := bytes.Clone(old[:size])
		copy(value[size/2+size/10:], noise(2, size))
		for _, keyBytes := range []int{0, 1, 200, 4 << 10} {
			key := append([]byte("d"), noise(3, keyBytes)...)
			for _, w := range []entry.Write{
				{Key: key, Value: value}, {Key: key, Deleted: true}, {Key: key, Value: value, Patch: entry.Diff(nil, old, value)},
				{Key: key, Value: value, Patch: entry.Diff(append([]byte("d"), noise(4, keyBytes)...), old, value)},
			} {
				var encoder entry.WriteEncoder
				if got, most := len(encoder.Append(nil, &w)), keyBytes+len(value)+entry.WriteBytesMax; got > most {
					t.Errorf("%d bytes for a key of %d and a value of %d (patch: %v), want at most %d", got, keyBytes, len(value), w.Patch != nil, most)
				}
			}
		}
	}
}

// edited returns a value with a few bytes changed, removed or inserted in one place.
func edited(t *rapid.T, old []byte) []byte {
	from := rapid.IntRange(0, len(old)).Draw(t, "from")
	to := min(len(old), from+rapid.IntRange(0, 100).Draw(t, "removed"))
	inserted := rapid.SliceOfN(rapid.Byte(), 0, 100).Draw(t, "inserted")
	return slices.Concat(old[:from], inserted, old[to:])
}

// TestDiff_Apply changes large values in one or two places and encodes the patch in an entry.
func TestDiff_Apply(t *testing.T) {
	seeds.Check(t, func(t *rapid.T) {
		old := noise(rapid.Uint64().Draw(t, "seed"), rapid.SampledFrom([]int{0, 15, 16, 17, 1000, 1024, 1500, 5000}).Draw(t, "size"))
		value, twice := edited(t, old), rapid.Bool().Draw(t, "twice")
		if twice {
			value = edited(t, value)
		}
		p := entry.Diff(nil, old, value)
		if p == nil {
			if len(old) > 1500 && !twice {
				t.Fatalf("a few bytes of %d changed, but Diff returned no patch", len(old))
			}
			return
		}
		sent := logEntry{entry.Header{Count: 1}, []entry.Write{{Key: []byte("dkey"), Patch: p}}}
		data := sent.append(nil)
		if len(data) > len(value)/2+entry.HeaderBytesMax+40 {
			t.Fatalf("the patch of a value of %d bytes takes %d", len(value), len(data))
		}
		received, err := decode(data)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := received.writes[0].Patch.Apply(old); err != nil || !bytes.Equal(got, value) {
			t.Fatalf("the patch turned %[2]x into %[1]x (%[3]v), want %[4]x", got, old, err, value)
		}
		old[rapid.IntRange(0, len(old)-1).Draw(t, "flipped")] ^= 1
		if _, err := p.Apply(old); !errors.Is(err, entry.ErrSource) {
			t.Fatalf("a patch of another value: err = %v", err)
		}
	})
}

func TestPatch_Apply_OldValueTooShort(t *testing.T) {
	old := noise(1, 100)
	for _, p := range []entry.Patch{{Prefix: 85}, {Suffix: 101}} {
		p.Sum, p.Head = crc32.Checksum(old, crc32.MakeTable(crc32.Castagnoli)), old[:16]
		if _, err := p.Apply(old); !errors.Is(err, entry.ErrSource) {
			t.Errorf("%d bytes from the front and %d from the end of %d: %v", p.Prefix, p.Suffix, len(old), err)
		}
	}
}

func TestEntry_NewerVersion(t *testing.T) {
	data := mustReadHex(t, "writes.hex")
	for _, change := range []struct {
		at int
		to byte
	}{{0, 0}, {0, 5}, {0, 7}, {0, 255}, {1, 0}, {1, 4}, {1, 255}} {
		newer := bytes.Clone(data)
		newer[change.at] = change.to
		if _, _, err := entry.Read(newer); !errors.Is(err, entry.ErrNewer) {
			t.Errorf("byte %d is %d: %v", change.at, change.to, err)
		}
	}
}

// TestEntry_Truncated truncates an entry at each length. It may only decode if it ends after a
// complete write.
func TestEntry_Truncated(t *testing.T) {
	for name, whole := range golden {
		data := mustReadHex(t, name)
		borders := 0
		for n := range len(data) {
			e, err := decode(data[:n:n])
			if err != nil {
				continue
			}
			if borders++; !slices.EqualFunc(e.writes, whole.writes[:len(e.writes)], sameWrite) {
				t.Errorf("%s: %d bytes of %d decode to %+v", name, n, len(data), e)
			}
		}
		if borders != len(whole.writes) {
			t.Errorf("%s: %d prefixes of it decode, but it has %d writes", name, borders, len(whole.writes))
		}
	}
	if _, err := decode(append(mustReadHex(t, "opening.hex"), 1, 0)); err == nil {
		t.Error("a no-op entry with a write was decoded")
	}
}

func TestEntry_Damaged(t *testing.T) {
	header := (&entry.Header{Count: 1}).Append(nil)
	for name, writes := range map[string]string{
		"prefix without a previous key":        "d\x01\x01a\x00",
		"prefix from another space":            "d\x00\x02ab\x00" + "e\x01\x01a\x00",
		"prefix longer than the previous key":  "d\x00\x02ab\x00" + "d\x03\x01a\x00",
		"key beyond the end":                   "d\x00\x05ab",
		"value beyond the end":                 "d\x00\x01a\x14abcd",
		"delete with a value":                  "d\x00\x01a\x05x",
		"key as value, without a previous key": "d\x00\x01a\x07",
		"key as value, of another length":      "d\x00\x02ab\x00" + "d\x00\x01a\x07",
		"patch of a value without a head":      "d\x00\x01a\x3e\x00" + strings.Repeat("x", 24) + "\x00\x00",
		"patch larger than its result": "d\x00\x01a\x82\x01\x00" + strings.Repeat("x", 24) + "\x11\x00" +
			strings.Repeat("x", 32),
		"unterminated number": "d\x00\x01a" + strings.Repeat("\xff", 10),
	} {
		if e, err := decode(append(bytes.Clone(header), writes...)); err == nil {
			t.Errorf("%s: decoded to %+v", name, e.writes)
		}
	}
	if _, err := decode((&entry.Header{}).Append(nil)); err == nil {
		t.Error("an entry without transactions was decoded")
	}
}
