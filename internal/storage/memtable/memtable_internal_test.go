package memtable

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/test/seeds"
)

// TestHashIndex_AfterAddAndDelete adds and deletes numbers with few different hashes, so that they
// collide, and looks for each.
func TestHashIndex_AfterAddAndDelete(t *testing.T) {
	for seed := range seeds.From(t, 20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var all HashIndex
		all.Init()
		var want []uint32 // the hash is computed from the number
		hash := func(number uint32) uint32 { return number % 256 * 0x01000001 }
		for number := uint32(1); number < 1000; number++ {
			p := all.Probe(hash(number))
			for p.Next() != 0 {
			}
			all.Add(&p, number)
			want = append(want, number)
			if rng.IntN(3) == 0 {
				at := rng.IntN(len(want))
				p := all.Probe(hash(want[at]))
				for p.Next() != want[at] {
				}
				all.Delete(&p)
				want = slices.Delete(want, at, at+1)
			}
		}
		for number := range uint32(1000) {
			found := false
			p := all.Probe(hash(number))
			for got := p.Next(); got != 0; got = p.Next() {
				found = found || got == number
			}
			if found != slices.Contains(want, number) || all.count != len(want) {
				t.Fatalf("seed %d: %d is found: %v; there are %d numbers of %d", seed, number, found, all.count, len(want))
			}
		}
	}
}

// TestArena_Add_Example checks the bytes of the example at Record.
func TestArena_Add_Example(t *testing.T) {
	table := New(NewSeed())
	table.Put(7, table.seed.Hash([]byte("dk")), []byte("dk"), []byte("v"), false)
	want := "07 00 00 00 00 00 00 00 00 00 00 00 01 00 00 00 02 00 02 64 6b 76"
	if got := fmt.Sprintf("% x", (*table.arena.chunks.Load())[0][1:table.arena.used]); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// Keys with long common parts, and keys that differ only in zeros at their ends, come out in the order of their bytes.
func TestTable_Newest_Order(t *testing.T) {
	for seed := range seeds.From(t, 30) {
		rng := rand.New(rand.NewPCG(seed, 0))
		table, keys := New(NewSeed()), []string{"d", "t"}
		parts := []string{"\x00", "\x00\x00\x00\x00\x00\x00", "a", "\xff", "a common part of many keys"}
		for range 1 << (seed % 13) {
			keys = append(keys, keys[rng.IntN(len(keys))]+parts[rng.IntN(len(parts))])
		}
		for _, key := range keys {
			hash := table.seed.Hash([]byte(key))
			table.Prefetch([]uint32{hash})
			table.Put(1, hash, []byte(key), make([]byte, rng.IntN(9)), rng.IntN(4) == 0)
		}
		var got []string
		size := 0
		for r := range table.Newest() {
			got, size = append(got, string(r.Key)), size+len(r.Key)+len(r.Value)
		}
		if writes, bytes := table.NewestSize(); writes != len(got) || bytes != size {
			t.Errorf("seed %d: NewestSize is %d writes of %d bytes, want %d of %d", seed, writes, bytes, len(got), size)
		}
		slices.Sort(keys)
		if want := slices.Compact(keys); !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %d keys, want %d in the order of their bytes", seed, len(got), len(want))
		}
	}
}

// BenchmarkTable fills a memtable with random keys, and reads it as a flush does.
func BenchmarkTable(b *testing.B) {
	for _, format := range []string{"dkv\x00k:%012[2]d", "t\x1aSESSION-%[1]d-OF-A-GO-CLIENT-%020[2]d"} {
		const count = 500_000
		table := New(NewSeed())
		for i := range count {
			key := fmt.Appendf(nil, format, i%4, rand.IntN(10_000_000))
			table.Put(1, table.seed.Hash(key), key, []byte("12345678"), false)
		}
		b.Run("Newest/"+format[:1], func(b *testing.B) {
			for b.Loop() {
				for r := range table.Newest() {
					sink += r.Key[len(r.Key)-1]
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*count), "ns/key")
		})
	}
}

var sink byte
