package memdisk

import (
	"math/rand/v2"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// Crasher records what a disk may hold after a crash right before each write.
type Crasher struct {
	Disk   *vfs.MemFS
	RNG    *rand.Rand
	armed  bool
	mu     sync.Mutex
	clones []*vfs.MemFS
}

// FS returns the disk whose writes are recorded.
func (c *Crasher) FS() vfs.FS { return errorfs.Wrap(c.Disk, errorfs.InjectorFunc(c.before)) }

func (c *Crasher) before(op errorfs.Op) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.armed && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
		c.clones = append(c.clones, c.clone())
	}
	return nil
}

func (c *Crasher) clone() *vfs.MemFS {
	return c.Disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: c.RNG})
}

// During runs f and returns what the disk may hold after a crash at any point of it, and right
// after it.
func (c *Crasher) During(f func()) []*vfs.MemFS {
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

// NewCrasher returns a Crasher with an empty disk.
func NewCrasher(seed uint64) *Crasher {
	return &Crasher{Disk: vfs.NewCrashableMem(), RNG: rand.New(rand.NewPCG(seed, 9))}
}
