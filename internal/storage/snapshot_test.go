package storage_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"hash/crc32"
	"io"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/klauspost/compress/zstd"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// mustBeCopied restores a snapshot of a state and compares the two.
func mustBeCopied(t *testing.T, s *storage.Store) []byte {
	t.Helper()
	data := mustSnapshot(t, s, 3)
	if got, want := trailerHash(data), mustHash(t, s); got != want {
		t.Fatalf("the trailer has the hash %x, the content %x", got, want)
	}
	fs := vfs.NewMem()
	r, n, err := storage.Restore(options(fs), 3, bytes.NewReader(append(data, "more data"...)))
	must(t, err)
	if n != int64(len(data)) {
		t.Fatalf("Restore read %d bytes of %d", n, len(data))
	}
	if r.Meta() != s.Meta() || mustHash(t, r) != mustHash(t, s) {
		t.Fatalf("restored %+v, want %+v", r.Meta(), s.Meta())
	}
	mustClose(t, r)
	// Restore has made the state durable.
	r = mustOpen(t, fs)
	defer mustClose(t, r)
	if r.Meta() != s.Meta() || mustHash(t, r) != mustHash(t, s) {
		t.Fatalf("after Close the state is %+v, want %+v", r.Meta(), s.Meta())
	}
	return data
}

// sample returns a state with a key in each space.
func sample(t testing.TB) *storage.Store {
	t.Helper()
	s := mustOpenMem(t)
	m := storage.Meta{Index: 9, Term: 2, Clock: logtime.State{Time: 1700000000_000000000, Term: 1, Offset: 6}, CachedReplies: 1}
	must(t, commit(s, m, func(b *storage.Batch) {
		b.Set(storage.Data, []byte("apple"), []byte("red"))
		b.Set(storage.Data, []byte("empty"), nil)
		b.Set(storage.Data, []byte{0xff, 0}, []byte{0})
		b.Set(storage.Replies, []byte("id"), []byte("answer"))
		b.Set(storage.RepliesByAge, []byte("age"), []byte("id"))
	}))
	return s
}

func TestSnapshot_HasTheWholeState(t *testing.T) {
	testkit.Sequential(t)
	mustBeCopied(t, mustOpenMem(t))
	mustBeCopied(t, sample(t))
	rng := seeds.Random(t)
	for _, size := range []int{1, 512<<10 - 20, 512 << 10, 512<<10 + 1, core.StoredBytesMax} {
		s := mustOpenMem(t)
		must(t, commit(s, storage.Meta{Index: 1}, func(b *storage.Batch) {
			for i := range 5 {
				key := bytes.Repeat([]byte{byte('a' + i)}, 1+i*(quorate.KeyBytesMax-1)/4)
				b.Set(storage.Data, key, value(rng, size))
			}
		}))
		mustBeCopied(t, s)
	}
}

// TestSnapshot_LargestBlock fills a block except for one byte, and then adds the largest record.
func TestSnapshot_LargestBlock(t *testing.T) {
	rng := seeds.Random(t)
	s := mustOpenMem(t)
	must(t, commit(s, storage.Meta{Index: 1}, func(b *storage.Batch) {
		b.Set(storage.Data, []byte("a"), value(rng, 512<<10-1-6)) // 6: two lengths, the space and the key
		b.Set(storage.Data, bytes.Repeat([]byte("b"), quorate.KeyBytesMax), value(rng, core.StoredBytesMax))
		b.Set(storage.Data, []byte("c"), nil)
	}))
	data := mustBeCopied(t, s)
	if raw := binary.LittleEndian.Uint32(data[prefixBytes:]); raw < 512<<10+core.StoredBytesMax {
		t.Errorf("the first block has %d bytes, which is not the maximum", raw)
	}
}

func TestSnapshot_WithoutLaterWrites(t *testing.T) {
	s := sample(t)
	want := mustSnapshot(t, s, 1)
	snapshot, err := s.View().Snapshot(1)
	must(t, err)
	defer mustClose(t, snapshot)
	mustPut(t, s, 10, "apple", "green", "pear", "yellow")
	must(t, s.Flush())
	got, err := io.ReadAll(snapshot)
	must(t, err)
	if !bytes.Equal(got, want) {
		t.Error("the snapshot contains later writes")
	}
}

// The view of what is on disk is the whole state, also if writes were still in memory.
func TestStore_FlushedView(t *testing.T) {
	s := sample(t)
	mustPut(t, s, 10, "apple", "green")
	want := mustSnapshot(t, s, 1)
	view, err := s.FlushedView()
	must(t, err)
	mustPut(t, s, 11, "apple", "yellow")
	snapshot, err := view.Snapshot(1)
	must(t, err)
	defer mustClose(t, snapshot)
	if got := snapshot.Meta().Index; got != 10 {
		t.Errorf("the snapshot is of index %d", got)
	}
	got, err := io.ReadAll(snapshot)
	must(t, err)
	if !bytes.Equal(got, want) {
		t.Error("the snapshot of what is on disk is not the one of the whole state")
	}
}

func TestStore_FlushedView_Closed(t *testing.T) {
	s := mustOpen(t, vfs.NewMem())
	mustClose(t, s)
	if _, err := s.FlushedView(); err == nil {
		t.Error("a closed store has a view")
	}
}

func TestVerify(t *testing.T) {
	s := sample(t)
	data := mustSnapshot(t, s, 1)
	contents, err := storage.Verify(1, bytes.NewReader(data))
	must(t, err)
	if contents.Meta != s.Meta() || contents.Hash != mustHash(t, s) || contents.Keys == 0 {
		t.Errorf("the snapshot has %+v", contents)
	}
	if _, err := storage.Verify(1, bytes.NewReader(append(data, 0))); err == nil {
		t.Error("a byte after the end is accepted")
	}
	if _, err := storage.Verify(2, bytes.NewReader(data)); err == nil {
		t.Error("a snapshot of another group is accepted")
	}
}

func TestRestore_DamagedSnapshot(t *testing.T) {
	testkit.Long(t)
	data := mustSnapshot(t, sample(t), 1)
	for n := range len(data) {
		if _, err := receive(t, 1, data[:n]); err == nil {
			t.Errorf("%d bytes of %d were accepted", n, len(data))
		} else if !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%d bytes of %d: %v", n, len(data), err)
		}
	}
	for i := range data {
		for _, flip := range []byte{1, 0x80, 0xff} {
			damaged := bytes.Clone(data)
			damaged[i] ^= flip
			if _, err := receive(t, 1, damaged); err == nil {
				t.Errorf("byte %d of %d flipped by %#x was accepted", i, len(data), flip)
			}
		}
	}
	if _, err := receive(t, 2, data); err == nil {
		t.Error("the state of another group was accepted")
	}
	if _, err := receive(t, 1, data); err != nil {
		t.Errorf("an undamaged snapshot: err = %v", err)
	}
}

func TestRestore_DirectoryWithAState(t *testing.T) {
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	mustPut(t, s, 1, "mine", "1")
	must(t, s.Flush())
	mustClose(t, s)
	if _, _, err := storage.Restore(options(fs), 1, bytes.NewReader(mustSnapshot(t, sample(t), 1))); err == nil {
		t.Fatal("Restore replaced an existing state")
	}
	s = mustOpen(t, fs)
	defer mustClose(t, s)
	mustEqual(t, s, model{"dmine": "1"})
}

// forged is a snapshot with arbitrary records, but matching checksums and trailer.
type forged struct {
	bytes.Buffer
	records []byte
	count   uint64
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// prefixBytes is the size of the header of a snapshot.
const prefixBytes = 7 + 1 + 8 + 89 + 4

// forge begins a snapshot with the header of a valid one.
func forge(t testing.TB) *forged {
	t.Helper()
	f := &forged{}
	f.Write(mustSnapshot(t, mustOpenMem(t), 1)[:prefixBytes])
	return f
}

func (f *forged) sum(data []byte) {
	f.Write(binary.LittleEndian.AppendUint32(data, crc32.Checksum(data, castagnoli)))
}

func (f *forged) block(t testing.TB, raw []byte, claimed int) {
	t.Helper()
	w, err := zstd.NewWriter(nil)
	must(t, err)
	f.packed(w.EncodeAll(raw, nil), claimed)
	f.records = append(f.records, raw...)
}

func (f *forged) packed(packed []byte, claimed int) {
	head := binary.LittleEndian.AppendUint32(nil, uint32(claimed))
	head = binary.LittleEndian.AppendUint32(head, uint32(len(packed)))
	f.Write(binary.LittleEndian.AppendUint32(head, crc32.Checksum(packed, castagnoli)))
	f.Write(packed)
}

func (f *forged) end() []byte {
	f.Write(make([]byte, 12))
	tail := binary.LittleEndian.AppendUint64(nil, f.count)
	f.sum(binary.LittleEndian.AppendUint64(tail, xxhash.Sum64(f.records)))
	return f.Bytes()
}

func record(key, value string) []byte {
	raw := binary.AppendUvarint(nil, uint64(len(key)))
	raw = append(raw, key...)
	raw = binary.AppendUvarint(raw, uint64(len(value)))
	return append(raw, value...)
}

func TestRestore_ForgedRecords(t *testing.T) {
	join := func(records ...[]byte) []byte { return bytes.Join(records, nil) }
	for name, c := range map[string]struct {
		count uint64
		raw   []byte
		good  bool
	}{
		"in order":                          {2, join(record("da", "1"), record("db", "")), true},
		"out of order":                      {2, join(record("db", "1"), record("da", "")), false},
		"twice":                             {2, join(record("da", "1"), record("da", "1")), false},
		"an empty key":                      {1, record("", "1"), false},
		"meta":                              {1, record("m", "1"), false},
		"an unknown space":                  {1, record("z", "1"), false},
		"a reply without age":               {1, record("rid", "1"), false},
		"an uncounted session":              {1, record("tx", "1"), false},
		"an expiry without its queue entry": {2, join(record("da", "1"), record("ea", "12345678")), false},
		"a key over 4 KiB":                  {1, record("d"+strings.Repeat("k", quorate.KeyBytesMax+1), "1"), false},
		"a truncated key":                   {1, []byte{200, 1, 'd'}, false},
		"a truncated value":                 {1, []byte{2, 'd', 'a', 3, '1'}, false},
		"a length of 2^64-1":                {1, []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1, 'd'}, false},
		"a wrong count":                     {3, join(record("da", "1"), record("db", "")), false},
		"an unterminated length":            {1, []byte{2, 'd', 'a', 0x80}, false},
	} {
		f := forge(t)
		f.count = c.count
		f.block(t, c.raw, len(c.raw))
		if _, err := receive(t, 1, f.end()); (err == nil) != c.good {
			t.Errorf("%s: %v", name, err)
		}
	}
	f := forge(t)
	f.count = 1
	f.block(t, record("da", "1"), 5)
	f.records[1]++ // the trailer is computed for another record
	if _, err := receive(t, 1, f.end()); err == nil || !strings.Contains(err.Error(), "hash") {
		t.Errorf("a trailer with another hash: %v", err)
	}
}

func TestRestore_ForgedBlocksAllocateLittle(t *testing.T) {
	testkit.Long(t)
	const limit = 512<<10 + quorate.KeyBytesMax + core.StoredBytesMax + 1<<10
	zeros := make([]byte, 64<<20)
	for name, forgeIt := range map[string]func(*forged){
		"a claim of 4 GiB unpacked":      func(f *forged) { f.packed([]byte("x"), 1<<32-1) },
		"a claim of one byte too many":   func(f *forged) { f.packed([]byte("x"), limit+1) },
		"a claim of 4 GiB packed":        func(f *forged) { f.Write([]byte{1, 0, 0, 0, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0}) },
		"a block that unpacks to 64 MiB": func(f *forged) { f.block(t, zeros, limit) },
		"an empty block":                 func(f *forged) { f.block(t, nil, 0) },
		"a block with a size too small":  func(f *forged) { f.block(t, record("da", "11"), 4) },
		"a block with a size too large":  func(f *forged) { f.block(t, record("da", "11"), 8) },
		"invalid zstd":                   func(f *forged) { f.packed([]byte("no zstd"), 4) },
		"an end marker that is not zero": func(f *forged) { f.Write([]byte{0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0}) },
	} {
		f := forge(t)
		forgeIt(f)
		data := bytes.Clone(f.end())
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _, err := storage.Restore(options(vfs.NewMem()), 1, bytes.NewReader(data))
		runtime.ReadMemStats(&after)
		if err == nil {
			t.Errorf("%s was accepted", name)
		}
		// Opening a store allocates a few MiB.
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 32<<20 {
			t.Errorf("%s: restoring it allocated %d bytes", name, allocated)
		}
	}
}

var rewrite = flag.Bool("rewrite", false, "rewrite the golden file of the newest version")

// sampleWithExpiry is sample with an expiring key and a session.
func sampleWithExpiry(t testing.TB) *storage.Store {
	t.Helper()
	s := sample(t)
	m := s.Meta()
	m.Index, m.Sessions = 10, 1
	must(t, commit(s, m, func(b *storage.Batch) {
		b.SetExpiry([]byte("apple"), 1700000001_000000000)
		b.Set(storage.Sessions, []byte("session"), []byte("answer"))
	}))
	return s
}

// The golden files are snapshots made by the first release with that version.
func TestRestore_GoldenSnapshot(t *testing.T) {
	if *rewrite {
		must(t, os.WriteFile("testdata/snapshot-v4.bin", mustSnapshot(t, sampleWithExpiry(t), 7), 0o644))
	}
	for _, c := range []struct {
		name         string
		holds        *storage.Store
		version      byte
		index, count byte
		hash         uint64
	}{
		{"testdata/snapshot-v4.bin", sampleWithExpiry(t), 4, 10, 8, 0x603ec3b1b755051c},
	} {
		data, err := os.ReadFile(c.name)
		must(t, err)
		s, err := receive(t, 7, data)
		must(t, err)
		if s.Meta() != c.holds.Meta() || mustHash(t, s) != mustHash(t, c.holds) {
			t.Errorf("%s holds %+v with hash %x, want %+v with %x", c.name, s.Meta(), mustHash(t, s), c.holds.Meta(), mustHash(t, c.holds))
		}
		// The version, the group, the version of Meta, the index, the count and the hash are at the
		// offsets of the drawing.
		if data[7] != c.version || data[8] != 7 || data[16] != c.version || data[17] != c.index || data[len(data)-20] != c.count || trailerHash(data) != c.hash {
			t.Errorf("%s: fields are at other offsets (hash %#x): % x", c.name, trailerHash(data), data)
		}
	}
}
