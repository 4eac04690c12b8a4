package node_test

import (
	"context"
	"runtime"
	"runtime/metrics"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

func TestMemoryBytes_BoundsTheNode(t *testing.T) {
	testkit.Long(t)
	liveHeap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // pools keep their elements for one cycle
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	settings := func() [3]uint64 {
		samples := []metrics.Sample{{Name: "/gc/gogc:percent"}, {Name: "/gc/gomemlimit:bytes"}, {Name: "/sched/gomaxprocs:threads"}}
		metrics.Read(samples)
		return [3]uint64{samples[0].Value.Uint64(), samples[1].Value.Uint64(), samples[2].Value.Uint64()}
	}
	const budget = 32 << 20
	before, host := liveHeap(), settings()
	n, err := node.Start(kv.Service, node.Config{Dir: t.TempDir(), Peer: "127.0.0.1:0", Alone: true, MemoryBytes: budget, CallTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close(context.Background())
	value := values.Bytes(strings.Repeat("v", 128<<10))
	for i := range 512 {
		if _, err := quorate.Do(t.Context(), n, kv.Put{Key: kv.Key(strconv.Itoa(i)), Value: value}); err != nil {
			t.Fatal(err)
		}
		if _, err := quorate.Ask(t.Context(), n, kv.Get{Key: kv.Key(strconv.Itoa(i / 2))}); err != nil {
			t.Fatal(err)
		}
	}
	if grown := liveHeap() - before; grown > budget {
		t.Errorf("the node holds %d MiB", grown>>20)
	}
	if got := nodeinfo.FindMember(n).Memory; got != budget {
		t.Errorf("its servers have a budget of %d bytes", got)
	}
	if got := settings(); got != host {
		t.Errorf("the settings of the runtime have changed from %v to %v", host, got)
	}
}

func TestMemoryBytes_TooSmall(t *testing.T) {
	for _, bytes := range []int64{-1, 256, 32<<20 - 1} {
		err := node.Config{Dir: "data", Peer: addr(0), MemoryBytes: bytes}.Check()
		if err == nil || !strings.Contains(err.Error(), "32 MiB") {
			t.Errorf("%d bytes: got %v", bytes, err)
		}
	}
}
