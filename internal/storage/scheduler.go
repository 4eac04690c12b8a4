package storage

import (
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// pollInterval is how often the scheduler asks whether a postponed compaction may start.
const pollInterval = 100 * time.Millisecond

// delayedScheduler runs one compaction at a time, but none while pebble.Open runs. If Open flushes, starts
// a compaction and then fails, it frees the caches that the compaction uses, which then panics on a
// goroutine of its own: a disk that breaks at that moment would end the process.
//
// It also postpones compactions: see deletion_burst.go.
//
// Unlike Pebble's scheduler it has no goroutine, which a failed Open would leak.
type delayedScheduler struct {
	db pebble.DBForCompaction
	// postpones reports whether compactions must wait.
	postpones func() bool
	// granting counts the calls of db that are running.
	granting sync.WaitGroup

	// mu guards the fields below. It is not held during calls of db.
	mu sync.Mutex
	// busy is set until start, while a compaction runs or the next one is looked for, and while poll is pending.
	busy bool
	// refused is set if a compaction may be waiting that db was not asked for yet.
	refused      bool
	unregistered bool
	// poll is nil until it is needed.
	poll *time.Timer
}

func newDelayedScheduler(postpones func() bool) *delayedScheduler {
	return &delayedScheduler{postpones: postpones, busy: true}
}

// start allows compactions, once pebble.Open has succeeded.
func (g *delayedScheduler) start() { g.Done() }

// Register implements pebble.CompactionScheduler.
func (g *delayedScheduler) Register(_ int, db pebble.DBForCompaction) { g.db = db }

// Unregister implements pebble.CompactionScheduler.
func (g *delayedScheduler) Unregister() {
	g.mu.Lock()
	g.unregistered = true
	if g.poll != nil {
		g.poll.Stop()
	}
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
	if g.postpones() {
		g.pollLater()
		return false, nil
	}
	return true, g
}

// pollLater looks for a waiting compaction later. The caller holds mu, and the scheduler is busy.
func (g *delayedScheduler) pollLater() {
	if !g.unregistered {
		g.poll = time.AfterFunc(pollInterval, g.Done)
	}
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

// grant starts or postpones a waiting compaction, and reports whether there was one.
func (g *delayedScheduler) grant() bool {
	defer g.granting.Done()
	waiting, _ := g.db.GetWaitingCompaction()
	if waiting && g.postpones() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.pollLater()
		return true
	}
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
