package statemachine

import (
	"bytes"
	"iter"
	"runtime"
	"sync"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/logtime"
	"github.com/quorate/quorate/internal/storage"
)

// guard is the state that the commands of one entry see. The watcher can abandon the running
// command through it: the command's next access to the state panics, and the batch belongs to the
// watcher.
type guard struct {
	recentWrites *recentWrites // the machine's
	flying       []*Execution  // as in start

	// mu guards the fields below, and the batch while a call is running. It is held for one access
	// by a command, never while its code runs.
	mu    sync.Mutex
	batch storage.DataState
	// running is the index of the running call, -1 if there is none.
	running int
	// call is the running call, or the last one.
	call      *quorate.Call
	abandoned bool
	// wroteUsers is set by a write to users or the audit trail. No further call joins that entry.
	wroteUsers bool
}

// enter marks the start of a call.
func (g *guard) enter(at int, call *quorate.Call) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running, g.call = at, call
}

// leave marks the end of a call. If that was abandoned, it also ends the goroutine: the batch is no
// longer its own.
func (g *guard) leave(m *Machine) {
	g.mu.Lock()
	abandoned := g.abandoned
	g.running = -1
	g.mu.Unlock()
	if abandoned {
		m.abandoned.Add(-1)
		runtime.Goexit()
	}
}

// current returns the running call and its index, which is -1 if there is none.
func (g *guard) current() (int, *quorate.Call) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.running, g.call
}

// abandon gives up the call at an index. It returns false if that has ended.
func (g *guard) abandon(at int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.running != at {
		return false
	}
	g.abandoned = true
	return true
}

// lock begins one access by a command; the caller unlocks mu. It panics if the call was abandoned.
func (g *guard) lock() {
	g.mu.Lock()
	if g.abandoned {
		g.mu.Unlock()
		panic(engine.ErrAbandoned)
	}
}

// Get implements engine.State.
func (g *guard) Get(key []byte) ([]byte, bool) {
	g.lock()
	defer g.mu.Unlock()
	value, found := g.batch.Get(key)
	mustBeOpen(g.batch)
	return value, found
}

// Expiry implements engine.State.
func (g *guard) Expiry(key []byte) logtime.Time {
	g.lock()
	defer g.mu.Unlock()
	if g.batch.ExpiryStats().NextExpiry == 0 {
		return 0 // nothing in the state expires
	}
	end := g.batch.Expiry(key)
	mustBeOpen(g.batch)
	return end
}

func (g *guard) noteWrite(key []byte) {
	g.wroteUsers = g.wroteUsers || bytes.HasPrefix(key, []byte(acl.Prefix))
}

// Set implements engine.State.
func (g *guard) Set(key, value []byte) {
	g.lock()
	defer g.mu.Unlock()
	g.noteWrite(key)
	g.batch.Set(key, value)
}

// Replace implements engine.State.
func (g *guard) Replace(key, value []byte) {
	g.lock()
	defer g.mu.Unlock()
	g.noteWrite(key)
	g.batch.Replace(key, value)
}

// ReplaceFrozen implements engine.FrozenWriter.
func (g *guard) ReplaceFrozen(key, value []byte) {
	g.lock()
	defer g.mu.Unlock()
	g.noteWrite(key)
	g.batch.SetFrozen(storage.Data, key, value)
}

// SetExpiry implements engine.State.
func (g *guard) SetExpiry(key []byte, end logtime.Time) {
	g.lock()
	defer g.mu.Unlock()
	g.batch.SetExpiry(key, end)
}

// Delete implements engine.State.
func (g *guard) Delete(key []byte) {
	g.lock()
	defer g.mu.Unlock()
	g.noteWrite(key)
	g.batch.Delete(key)
}

// Savepoint implements engine.State.
func (g *guard) Savepoint() (restore func()) {
	g.lock()
	defer g.mu.Unlock()
	undo := g.batch.Savepoint()
	return func() {
		g.lock()
		defer g.mu.Unlock()
		undo()
	}
}

// Squasher is storage.Batch.Squasher.
func (g *guard) Squasher() (squash func() int) {
	g.lock()
	defer g.mu.Unlock()
	inner := g.batch.Squasher()
	return func() int {
		g.lock()
		defer g.mu.Unlock()
		return inner()
	}
}

// Scan implements engine.State.
func (g *guard) Scan(start, end []byte) iter.Seq2[[]byte, []byte] {
	return g.scan((*storage.Batch).Scan, start, end)
}

// ScanBackward implements engine.State.
func (g *guard) ScanBackward(start, end []byte) iter.Seq2[[]byte, []byte] {
	return g.scan((*storage.Batch).ScanBackward, start, end)
}

// batchScan is a method of a batch that begins a scan.
type batchScan func(b *storage.Batch, space storage.Space, start, end []byte) *storage.Scan

// scan yields the keys of a scan, each in one step of the command.
func (g *guard) scan(begin batchScan, start, end []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		scan := g.begin(begin, start, end)
		defer scan.Close() // also when yield panics
		for {
			if key, value, ok := g.next(scan); !ok || !yield(key, value) {
				return
			}
		}
	}
}

func (g *guard) begin(begin batchScan, start, end []byte) *storage.Scan {
	g.lock()
	defer g.mu.Unlock()
	return begin(g.batch.Batch, storage.Data, start, end)
}

func (g *guard) next(scan *storage.Scan) (key, value []byte, ok bool) {
	g.lock()
	defer g.mu.Unlock()
	key, value, ok = scan.Next()
	mustBeOpen(g.batch)
	return key, value, ok
}
