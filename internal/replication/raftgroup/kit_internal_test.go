package raftgroup

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/quorate/quorate/internal/storage/wal"
)

func mustWAL(t testing.TB, fs vfs.FS) *wal.Log {
	t.Helper()
	l, err := wal.Open(wal.Options{FS: fs, Dir: "wal", Group: 1, SegmentBytes: 16 << 10})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil && l.Err() == nil {
			t.Error(err)
		}
	})
	return l
}

func mustSucceed(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// crasher records what a disk may hold after a crash right before each write.
type crasher struct {
	disk   *vfs.MemFS
	rng    *rand.Rand
	armed  bool
	mu     sync.Mutex
	clones []*vfs.MemFS
}

func (c *crasher) fs() vfs.FS { return errorfs.Wrap(c.disk, errorfs.InjectorFunc(c.before)) }

func (c *crasher) before(op errorfs.Op) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.armed && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
		c.clones = append(c.clones, c.clone())
	}
	return nil
}

func (c *crasher) clone() *vfs.MemFS {
	return c.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: c.rng})
}

// during runs f and returns what the disk may hold after a crash at any point of it, and right
// after it.
func (c *crasher) during(f func()) []*vfs.MemFS {
	c.mu.Lock()
	c.armed = true
	c.mu.Unlock()
	f()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.armed = false
	clones := append(c.clones, c.clone())
	c.clones = nil
	return clones
}

func newCrasher(seed uint64) *crasher {
	return &crasher{disk: vfs.NewCrashableMem(), rng: rand.New(rand.NewPCG(seed, 9))}
}

// syncPause blocks syncs.
type syncPause struct{ held atomic.Pointer[chan struct{}] }

func (p *syncPause) String() string { return "syncPause" }

// MaybeError implements errorfs.Injector.
func (p *syncPause) MaybeError(op errorfs.Op) error {
	if held := p.held.Load(); held != nil && op.Kind == errorfs.OpFileSyncData {
		<-*held
	}
	return nil
}

func (p *syncPause) block() (release func()) {
	held := make(chan struct{})
	p.held.Store(&held)
	return func() {
		p.held.Store(nil)
		close(held)
	}
}
