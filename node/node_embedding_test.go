package node_test

import (
	"flag"
	"os"
	"regexp"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// Visit counts a visitor, in a service other than kv.
type Visit struct{ Page string }

// Apply implements quorate.Command.
func (v Visit) Apply(tx *quorate.Tx) (uint64, error) {
	return uint64(visitors.Add(tx, v.Page, 1)), nil
}

var (
	visitors = quorate.NewCounters[string]("visitors")
	visits   = quorate.Define("visits", visitors, quorate.Write[Visit]("VISIT", ""))
)

func TestNode_Close_LeaksNoMemory(t *testing.T) {
	testkit.Long(t)
	const times, settled = 300, 100
	var before uint64
	for i := range times {
		// synctest fails if a goroutine outlives the test function.
		synctest.Test(t, func(t *testing.T) {
			network := memnet.New()
			n, err := node.Open(t.Context(), visits, platform.With(node.Config{
				Dir: "data", Peer: "n0:7302", Alone: true, Listen: network.Listen, Dial: network.Host("n0").Dial,
			}, platform.Platform{FS: vfs.NewMem(), SegmentBytes: 128 << 10}))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := quorate.Do(t.Context(), n, Visit{Page: "home"}); err != nil {
				t.Fatal(err)
			}
			if err := n.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
		})
		if i == settled {
			before = live()
		}
	}
	const perNodeMax = 4 << 10
	if after := live(); after > before && (after-before)/(times-settled) > perNodeMax {
		t.Errorf("each closed node leaks %d bytes", (after-before)/(times-settled))
	}
}

// live returns the number of reachable bytes.
func live() uint64 {
	runtime.GC()
	runtime.GC() // frees what a finalizer held
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

func TestNode_Close_ClosesEveryFile(t *testing.T) {
	testkit.Long(t)
	const files = "/proc/self/fd"
	if _, err := os.Stat(files); err != nil || runtime.GOOS == "windows" { // Wine lists those of its server
		t.Skip("this system does not list the open files of a process")
	}
	count := func() int {
		entries, err := os.ReadDir(files)
		if err != nil {
			t.Fatal(err)
		}
		return len(entries)
	}
	var before int
	addr := testkit.FreeAddr(t)
	for i := range 6 {
		n, err := node.Open(t.Context(), visits, node.Config{Dir: t.TempDir(), Peer: addr, Alone: true, ElectionTimeout: 50 * time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := quorate.Do(testkit.Context(t), n, Visit{Page: "home"}); err != nil {
			t.Fatal(err)
		}
		if err := n.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			before = count() // the first node opens the poller of the runtime
		}
	}
	if after := count(); after > before {
		t.Errorf("%d files are open after one node was closed, and %d after five more", before, after)
	}
}

func TestNode_AddsNoFlagToTheProgram(t *testing.T) {
	ofTests := regexp.MustCompile(`^(test\..*|rapid\..*|seed|seeds|duration)$`)
	flag.VisitAll(func(f *flag.Flag) {
		if !ofTests.MatchString(f.Name) {
			t.Errorf("the package defines the flag -%s: %s", f.Name, f.Usage)
		}
	})
}

func TestNode_SeveralServicesInOneProcess(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		network := memnet.New()
		disk := vfs.NewMem()
		open := func(service *quorate.Service, name string) *node.Node {
			n, err := node.Open(t.Context(), service, platform.With(node.Config{
				Dir: name, Peer: name + ":7302", Alone: true, Listen: network.Listen, Dial: network.Host(name).Dial,
			}, platform.Platform{FS: disk, SegmentBytes: 128 << 10}))
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
		pages, others, keys := open(visits, "pages"), open(visits, "others"), open(kv.Service, "keys")
		for range 3 {
			if _, err := quorate.Do(t.Context(), pages, Visit{Page: "home"}); err != nil {
				t.Fatal(err)
			}
		}
		if n, err := quorate.Do(t.Context(), others, Visit{Page: "home"}); err != nil || n != 1 {
			t.Errorf("a node of the same service counted %d, %v; want 1", n, err)
		}
		if _, err := quorate.Ask(t.Context(), keys, kv.Get{Key: "home"}); quorate.CodeOf(err) != quorate.CodeNotFound {
			t.Errorf("a node of another service found the page: %v", err)
		}
		if _, err := quorate.Do(t.Context(), keys, Visit{Page: "home"}); quorate.CodeOf(err) != quorate.CodeUnknownOperation {
			t.Errorf("a node ran a command of another service: %v", err)
		}
		for _, n := range []*node.Node{pages, others, keys} {
			if err := n.Close(t.Context()); err != nil {
				t.Error(err)
			}
		}
	})
}
