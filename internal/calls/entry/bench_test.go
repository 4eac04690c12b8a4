package entry_test

import (
	"fmt"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
)

var sizes = map[string]int{"1": 1, "64": 64}

// increments returns the log entry of n increments of a counter.
func increments(n int) logEntry {
	e := logEntry{header: entry.Header{Term: 4, Base: 1 << 20, Chain: 1 << 60, Count: uint64(n), Time: 1 << 50}}
	for i := range n {
		e.writes = append(e.writes, entry.Write{Key: fmt.Appendf(nil, "dcounter/%010d", i*7919), Value: make([]byte, 10)})
	}
	return e
}

func BenchmarkAppend(b *testing.B) {
	for name, n := range sizes {
		b.Run(name, func(b *testing.B) {
			e := increments(n)
			var data []byte
			b.ReportAllocs()
			for b.Loop() {
				data = e.append(data[:0])
			}
			b.SetBytes(int64(len(data)))
		})
	}
}

// BenchmarkRead decodes an entry without copying it, as Merge does.
func BenchmarkRead(b *testing.B) {
	for name, n := range sizes {
		b.Run(name, func(b *testing.B) {
			e := increments(n)
			data := e.append(nil)
			b.SetBytes(int64(len(data)))
			b.ReportAllocs()
			var keys []byte
			for b.Loop() {
				_, writes, err := entry.Read(data)
				if err != nil {
					b.Fatal(err)
				}
				decoder := entry.NewWriteDecoder(writes, keys)
				for _, ok := decoder.Next(); ok; _, ok = decoder.Next() {
				}
				keys = decoder.Keys
			}
		})
	}
}

func BenchmarkCalls(b *testing.B) {
	for name, n := range sizes {
		b.Run(name, func(b *testing.B) {
			calls := make([]quorate.Call, n)
			for i := range calls {
				calls[i] = bridge.Wire{Name: "INC", Args: [][]byte{[]byte("counter/0123456789"), []byte("1")}}.Call()
			}
			var data []byte
			b.ReportAllocs()
			for b.Loop() {
				data = entry.AppendCalls(data[:0], calls)
				if _, _, err := entry.ReadCalls(data); err != nil {
					b.Fatal(err)
				}
			}
			b.SetBytes(int64(len(data)))
		})
	}
}
