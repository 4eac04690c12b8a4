package node_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// memoryWriter measures the memory in use after each sampleBytes.
type memoryWriter struct{ written, sampled, peak uint64 }

const sampleBytes = 8 << 20

// Write implements io.Writer.
func (m *memoryWriter) Write(p []byte) (int, error) {
	if m.written += uint64(len(p)); m.written-m.sampled > sampleBytes {
		m.sampled, m.peak = m.written, max(m.peak, memoryInUse())
	}
	return len(p), nil
}

func memoryInUse() uint64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc
}

// A backup takes a small part of the memory that the state would.
func TestNode_Backup_Memory(t *testing.T) {
	testkit.Long(t)
	n, err := node.Open(t.Context(), kv.Service, node.Config{Dir: t.TempDir(), Peer: testkit.FreeAddr(t), Alone: true, CallTimeout: testkit.Timeout})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close(context.Background())
	const keys = 48
	random := rand.NewChaCha8([32]byte{})
	for i := range keys {
		value := make([]byte, 1<<20-1<<10)
		_, _ = random.Read(value) // it never fails
		if _, err := quorate.Do(testkit.Context(t), n, kv.Put{Key: kv.Key(fmt.Sprint(i)), Value: values.Bytes(string(value))}); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := inner.Of(n).ContentHash(testkit.Context(t)); err != nil { // fills the cache
		t.Fatal(err)
	}
	before := memoryInUse()
	var sent memoryWriter
	if err := n.Backup(testkit.Context(t), &sent); err != nil {
		t.Fatal(err)
	}
	if more := int64(sent.peak) - int64(before); sent.written < keys<<20*9/10 || more > 32<<20 {
		t.Errorf("a backup of %d MiB takes %d MiB of memory", sent.written>>20, more>>20)
	}
}
