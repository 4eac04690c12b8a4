package storage_test

import (
	"bytes"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/test/seeds"
)

func benchStore(b *testing.B) *storage.Store {
	b.Helper()
	o := options(vfs.Default)
	o.Dir = b.TempDir()
	s, err := storage.Open(o)
	must(b, err)
	b.Cleanup(func() { mustClose(b, s) })
	return s
}

// BenchmarkCommit commits small values under ascending keys, random keys, and a single key.
func BenchmarkCommit(b *testing.B) {
	for _, kind := range []struct {
		name   string
		writes int
		key    func(rng *rand.Rand, n int) int
	}{
		{"64", 64, func(_ *rand.Rand, n int) int { return n % 100_000 }},
		{"1000", 1000, func(_ *rand.Rand, n int) int { return n % 100_000 }},
		{"random of 100000", 1000, func(rng *rand.Rand, _ int) int { return rng.IntN(100_000) }},
		{"random of 10000000", 1000, func(rng *rand.Rand, _ int) int { return rng.IntN(10_000_000) }},
		{"one", 1, func(*rand.Rand, int) int { return 0 }},
	} {
		b.Run(kind.name, func(b *testing.B) {
			s := benchStore(b)
			rng := rand.New(rand.NewPCG(1, 1))
			value := make([]byte, 16)
			key := make([]byte, 0, 32)
			b.ReportAllocs()
			index := uint64(0)
			for b.Loop() {
				index++
				must(b, commit(s, storage.Meta{Index: index}, func(batch *storage.Batch) {
					for i := range kind.writes {
						key = fmt.Appendf(key[:0], "key:%012d", kind.key(rng, int(index)*kind.writes+i))
						batch.Set(storage.Data, key, value)
						batch.Accept()
					}
				}))
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*kind.writes), "ns/write")
		})
	}
}

// BenchmarkMerge merges small values, as followers do.
func BenchmarkMerge(b *testing.B) {
	for _, writes := range []int{1, 64, 1000} {
		b.Run(fmt.Sprint(writes), func(b *testing.B) {
			s := benchStore(b)
			batch := begin(s)
			for i := range writes {
				batch.Set(storage.Data, fmt.Appendf(nil, "key:%012d", i*7919), make([]byte, 16))
			}
			batch.Accept()
			data := batch.Append(nil)
			b.ReportAllocs()
			for index := uint64(1); b.Loop(); index++ {
				must(b, s.Merge(data, storage.Meta{Index: index, Revision: index}))
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*writes), "ns/write")
		})
	}
}

// filled returns a store with n values of 100 bytes.
func filled(b *testing.B, n int) *storage.Store {
	s := benchStore(b)
	rng := seeds.Random(b)
	for at := uint64(0); at < uint64(n); at += 1000 {
		must(b, commit(s, storage.Meta{Index: at + 1}, func(batch *storage.Batch) {
			for i := at; i < at+1000; i++ {
				batch.Set(storage.Data, fmt.Appendf(nil, "key/%08d", i), value(rng, 100))
			}
		}))
	}
	must(b, s.Flush())
	return s
}

func BenchmarkGet(b *testing.B) {
	s := filled(b, 100_000)
	batch := begin(s)
	for name, form := range map[string]string{"hit": "key/%08d", "miss": "key/%08d/"} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				_, ok := batch.Get(storage.Data, fmt.Appendf(nil, form, (i*7919)%100_000))
				if ok != (name == "hit") {
					b.Fatal(name)
				}
			}
		})
	}
}

// BenchmarkLookups opens a view and reads some keys of a million, as a pipeline does.
func BenchmarkLookups(b *testing.B) {
	const keys = 1_000_000
	s := filled(b, keys)
	for _, count := range []int{4, 16, 256} {
		for _, stride := range []int{1, 611_953} {
			b.Run(fmt.Sprintf("keys=%d/stride=%d", count, stride), func(b *testing.B) {
				for at := 0; b.Loop(); {
					v := s.View()
					for range count {
						at = (at + stride) % keys
						if _, ok := v.Get(fmt.Appendf(nil, "key/%08d", at)); !ok {
							b.Fatal("the key is missing")
						}
					}
					v.Release()
				}
			})
		}
	}
}

// BenchmarkView opens a view, reads one key and releases the view, as a single query does. One key
// was just written, the other one is on disk.
func BenchmarkView(b *testing.B) {
	s := filled(b, 100_000)
	mustPut(b, s, 1<<20, "key", "value")
	for name, key := range map[string]string{"new": "key", "old": "key/00077777"} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				v := s.View()
				if _, ok := v.Get([]byte(key)); !ok {
					b.Fatal("the key is missing")
				}
				v.Release()
			}
		})
	}
}

// BenchmarkScanAlternatingWithWrites writes 100 keys and looks for the earliest of a few expiring
// ones, as an entry does when keys expire: the scan is small, the writes are many.
func BenchmarkScanAlternatingWithWrites(b *testing.B) {
	for _, space := range []storage.Space{storage.ExpiryQueue, storage.Data} {
		b.Run(string(rune(space)), func(b *testing.B) {
			s := benchStore(b)
			rng := rand.New(rand.NewPCG(1, 1))
			var from []byte
			b.ReportAllocs()
			for index := uint64(1); b.Loop(); index++ {
				must(b, commit(s, storage.Meta{Index: index}, func(batch *storage.Batch) {
					for range 100 {
						batch.Set(storage.Data, fmt.Appendf(nil, "key:%012d", rng.IntN(100_000)), []byte("value"))
					}
					for i := range 10 {
						batch.Set(storage.ExpiryQueue, fmt.Appendf(nil, "%012d/%d", index+100, i), nil)
					}
					for key := range batch.Scan(space, from, nil).All() {
						if space == storage.ExpiryQueue {
							batch.Delete(space, key)
							from = key // as Expire does
						}
						break
					}
				}))
			}
		})
	}
}

func BenchmarkSnapshot(b *testing.B) {
	s := filled(b, 200_000)
	var size int64
	b.ReportAllocs()
	for b.Loop() {
		snapshot, err := s.View().Snapshot(1)
		must(b, err)
		_, err = io.Copy(io.Discard, snapshot)
		must(b, err)
		mustClose(b, snapshot)
		size = 200_000 * 113
	}
	b.SetBytes(size)
}

func BenchmarkRestore(b *testing.B) {
	data := mustSnapshot(b, filled(b, 200_000), 1)
	b.SetBytes(200_000 * 113)
	for b.Loop() {
		o := options(vfs.Default)
		o.Dir = b.TempDir()
		s, _, err := storage.Restore(o, 1, bytes.NewReader(data))
		must(b, err)
		mustClose(b, s)
	}
}

// BenchmarkScan reads ranges of different lengths, in a view like queries and in a batch like
// commands.
func BenchmarkScan(b *testing.B) {
	s := filled(b, 100_000)
	mustPut(b, s, 1<<20, "key/00077778", "new")
	view := s.View()
	defer view.Release()
	batch := view.Begin()
	for _, length := range []int{0, 1, 3, 10, 100, 5000} {
		start, end := []byte("key/00077777"), fmt.Appendf(nil, "key/%08d", 77777+length)
		if length == 0 { // an open range of which only the first key is read
			end = nil
		}
		for name, scan := range map[string]func() iter.Seq2[[]byte, []byte]{
			"view":          func() iter.Seq2[[]byte, []byte] { return view.Scan(start, end) },
			"view backward": func() iter.Seq2[[]byte, []byte] { return view.ScanBackward(start, end) },
			"batch":         func() iter.Seq2[[]byte, []byte] { return batch.Scan(storage.Data, start, end).All() },
		} {
			b.Run(fmt.Sprint(name, "/", length), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					seen := 0
					for range scan() {
						if seen++; length == 0 {
							break
						}
					}
					if seen != max(length, 1) {
						b.Fatal(seen)
					}
				}
			})
		}
	}
}
