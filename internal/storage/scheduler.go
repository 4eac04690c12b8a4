package storage

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// delayedScheduler runs one compaction at a time, but none while pebble.Open runs. If Open flushes, starts
// a compaction and then fails, it frees the caches that the compaction uses, which then panics on a
// goroutine of its own: a disk that breaks at that moment would end the process.
//
// Unlike Pebble's scheduler it has no goroutine, which a failed Open would leak.
type delayedScheduler struct {
	db pebble.DBForCompaction
	// granting counts the calls of db that are running.
	granting sync.WaitGroup

	// mu guards the fields below. It is not held during calls of db.
	mu sync.Mutex
	// busy is set until start, and while a compaction runs or the next one is looked for.
	busy bool
	// refused is set if a compaction may be waiting that db was not asked for yet.
	refused      bool
	unregistered bool
}

func newDelayedScheduler() *delayedScheduler {
	return &delayedScheduler{busy: true}
}

// start allows compactions, once pebble.Open has succeeded.
func (g *delayedScheduler) start() { g.Done() }

// Register implements pebble.CompactionScheduler.
func (g *delayedScheduler) Register(_ int, db pebble.DBForCompaction) { g.db = db }

// Unregister implements pebble.CompactionScheduler.
func (g *delayedScheduler) Unregister() {
	g.mu.Lock()
	g.unregistered = true
	g.mu.Unlock()
	g.granting.Wait()
}

// TrySchedule implements pebble.CompactionScheduler.
func (g *delayedScheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.busy || g.unregistered {
		g.refused = true
		return false, nil
	}
	g.busy = true
	return true, g
}

// Done implements pebble.CompactionGrantHandle. It starts the next compaction, if one is waiting.
func (g *delayedScheduler) Done() {
	for first := true; g.beginGrant(first); first = false {
		if g.grant() {
			return
		}
	}
}

// beginGrant reports whether db has to be asked for a waiting compaction. Otherwise the scheduler is idle.
func (g *delayedScheduler) beginGrant(first bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.busy = (first || g.refused) && !g.unregistered
	g.refused = false
	if g.busy {
		g.granting.Add(1)
	}
	return g.busy
}

// grant starts a waiting compaction, and reports whether there was one.
func (g *delayedScheduler) grant() bool {
	defer g.granting.Done()
	waiting, _ := g.db.GetWaitingCompaction()
	return waiting && g.db.Schedule(g)
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler.
func (*delayedScheduler) UpdateGetAllowedWithoutPermission() {}

// Started implements pebble.CompactionGrantHandle.
func (*delayedScheduler) Started() {}

// MeasureCPU implements pebble.CompactionGrantHandle.
func (*delayedScheduler) MeasureCPU(pebble.CompactionGoroutineKind) {}

// CumulativeStats implements pebble.CompactionGrantHandle.
func (*delayedScheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}
