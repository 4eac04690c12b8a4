package statemachine

import (
	"bytes"
	"iter"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/schema"
)

// guard is the state that the commands of one entry see. Once the running command is abandoned, its next access
// panics, and the batch belongs to the supervisor.
type guard struct {
	recent   *recentChanges // the machine's
	inFlight []*Execution   // as in baseState

	// The lock of Run guards the fields below while a call is running.
	usercode.Run
	batch storage.DataState
	// wroteUsers is set by a write to users or the audit trail. No further call joins that entry.
	wroteUsers bool
	// backfills is shapes.backfills. Unless that is nil, written has the tables that the running call has written.
	backfills schema.Backfills
	written   core.TableSet
	// predated is shapes.predated.
	predated []string
}

// Get implements core.State.
func (g *guard) Get(key []byte) ([]byte, bool) {
	g.Lock()
	defer g.Unlock()
	value, found := g.batch.Get(key)
	mustBeOpen(g.batch)
	return value, found
}

// Expiry implements core.State.
func (g *guard) Expiry(key []byte) logtime.Time {
	g.Lock()
	defer g.Unlock()
	if g.batch.ExpiryStats().NextExpiry == 0 {
		return 0 // nothing in the state expires
	}
	end := g.batch.Expiry(key)
	mustBeOpen(g.batch)
	return end
}

func (g *guard) noteWrite(key []byte) {
	g.wroteUsers = g.wroteUsers || bytes.HasPrefix(key, []byte(acl.Prefix))
	if g.backfills != nil && len(key) > 0 && key[0] != 0 {
		g.written.Note(key)
	}
}

// Set implements core.State.
func (g *guard) Set(key, value []byte) {
	g.Lock()
	defer g.Unlock()
	g.noteWrite(key)
	g.batch.Set(key, value)
}

// Replace implements core.State.
func (g *guard) Replace(key, value []byte) {
	g.Lock()
	defer g.Unlock()
	g.noteWrite(key)
	g.batch.Replace(key, value)
}

// LogWhole implements core.PatchingState.
func (g *guard) LogWhole(key []byte) {
	g.Lock()
	defer g.Unlock()
	g.batch.LogWhole(key)
}

// SetExpiry implements core.State.
func (g *guard) SetExpiry(key []byte, end logtime.Time) {
	g.Lock()
	defer g.Unlock()
	g.noteWrite(key)
	g.batch.SetExpiry(key, end)
}

// Delete implements core.State.
func (g *guard) Delete(key []byte) {
	g.Lock()
	defer g.Unlock()
	g.noteWrite(key)
	g.batch.Delete(key)
}

// Savepoint implements core.State.
func (g *guard) Savepoint() (restore func()) {
	g.Lock()
	defer g.Unlock()
	undo, tables := g.batch.Savepoint(), len(g.written)
	return func() {
		g.Lock()
		defer g.Unlock()
		undo()
		g.written = g.written[:tables]
	}
}

// Squasher is storage.Batch.Squasher.
func (g *guard) Squasher() (squash func() int) {
	g.Lock()
	defer g.Unlock()
	inner := g.batch.Squasher()
	return func() int {
		g.Lock()
		defer g.Unlock()
		return inner()
	}
}

// Pruner implements core.PruningState.
func (g *guard) Pruner() (prune func()) {
	g.Lock()
	defer g.Unlock()
	inner := g.batch.Pruner()
	return func() {
		g.Lock()
		defer g.Unlock()
		inner()
	}
}

// Scan implements core.State.
func (g *guard) Scan(start, end []byte) iter.Seq2[[]byte, []byte] {
	return g.scan((*storage.Batch).Scan, start, end)
}

// ScanBackward implements core.State.
func (g *guard) ScanBackward(start, end []byte) iter.Seq2[[]byte, []byte] {
	return g.scan((*storage.Batch).ScanBackward, start, end)
}

// A state without ScanKeys would work, but would read every row.
var _ = []core.KeyScanner{(*guard)(nil), (*limitedView)(nil), (*recorder)(nil), (*accessRecorder)(nil)}

// ScanKeys implements core.KeyScanner.
func (g *guard) ScanKeys(start, end []byte) iter.Seq2[[]byte, []byte] {
	return g.scan((*storage.Batch).Keys, start, end)
}

var _ core.AheadScanner = (*guard)(nil)

// ScanAhead implements core.AheadScanner.
func (g *guard) ScanAhead(start, end []byte) iter.Seq2[[]byte, []byte] {
	return g.scan((*storage.Batch).ScanAhead, start, end)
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
	g.Lock()
	defer g.Unlock()
	return begin(g.batch.Batch, storage.Data, start, end)
}

func (g *guard) next(scan *storage.Scan) (key, value []byte, ok bool) {
	g.Lock()
	defer g.Unlock()
	key, value, ok = scan.Next()
	mustBeOpen(g.batch)
	return key, value, ok
}
