package leaderjob

import (
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/index"
)

// rowGuard is the core.RowGuard of one step. It refuses the rows that have ended processes or have failed whole steps, and
// knows which row is to blame if its own step fails.
type rowGuard struct {
	work uint64
	// crashes may be nil.
	crashes *crashLog
	// fatal is a copy, since an abandoned step may still read it. It is nil for a step that blames no row.
	fatal fatalRows
	// slot belongs to the goroutine of the step. The guards of one comparison share it.
	slot *int
	// began is the origin of the times of current, which is the last row that was visited. It is unused without fatal.
	began   time.Time
	current visitedRow
	// currentBegan is the time.Duration after which the step has reached that row.
	currentBegan atomic.Int64
}

// visitedRow is the last visit of one step. An abandoned step visits no further row, but may still end that visit.
type visitedRow struct {
	// mu guards the fields below.
	mu   sync.Mutex
	key  []byte
	mark mark
	// took is negative while the visit runs.
	took time.Duration
}

func (r *visitedRow) set(key []byte, m mark, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.key, r.mark, r.took = key, m, took
}

func (r *visitedRow) get() (key []byte, m mark, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.key, r.mark, r.took
}

func (r *visitedRow) isRunning() bool {
	_, _, took := r.get()
	return took < 0
}

// workOf names the functions of a fill, which a comparison or a rehearsal calls too. All migrations have one name.
func workOf(fill core.Fill) uint64 { return xxhash.Sum64String(fill.Name) }

func newRowGuard(fill core.Fill, crashes *crashLog, fatal fatalRows) *rowGuard {
	return &rowGuard{work: workOf(fill), crashes: crashes, fatal: maps.Clone(fatal), slot: new(noSlot), began: time.Now()}
}

// comparisonGuards returns core.Comparison.GuardOf. Only the mark of the function that runs is in the file, so no other is blamed.
func (c *crashLog) comparisonGuards() func(index.ID) core.RowGuard {
	slot := new(noSlot)
	return func(id index.ID) core.RowGuard {
		return &rowGuard{work: workOf(core.Fill{ID: id}), crashes: c, slot: slot}
	}
}

// scheduleGuard returns the guard for one run of a schedule. An entry cannot wait for the marks of other voters, so a row may end two
// processes of each node.
func (c *crashLog) scheduleGuard(operation string) core.RowGuard {
	return &rowGuard{work: xxhash.Sum64String(operation), crashes: c, slot: new(noSlot)}
}

// Visit implements core.RowGuard.
func (g *rowGuard) Visit(rowKey, stored []byte, visit func()) error {
	m := markOf(g.work, rowKey, stored)
	if err := g.fatal.refusal(m); err != nil {
		return err
	}
	suspected, refused := g.crashes.enter(g.slot, m)
	if refused {
		return core.ErrEndsProcess
	}
	if g.fatal != nil {
		began := time.Since(g.began) // half the cost of time.Now
		g.currentBegan.Store(int64(began))
		g.current.set(rowKey, m, -1)
		defer func() { g.current.set(rowKey, m, time.Since(g.began)-began) }()
	}
	visit()
	if suspected {
		g.crashes.acquit(m)
	}
	return nil
}

// End implements core.RowGuard.
func (g *rowGuard) End() { g.crashes.leave(g.slot) }

// culprit returns the row that has failed the whole step with an error, or nil. took is the time of the step.
func (g *rowGuard) culprit(fill core.Fill, err error, took time.Duration) *visitedRow {
	row := &g.current
	key, _, rowTook := row.get()
	switch code := quorate.CodeOf(err); {
	case key == nil:
		return nil
	case code == quorate.CodeTooSlow && (rowTook < 0 || rowTook > min(took/2, slowRowMin)):
		return row
	case (code == quorate.CodeTooLarge || code == quorate.CodePanicked) && !fill.IsMigration() && fill.IsBackfill():
		return row // the next step can pass it; an index or a migration could not, and its error already names the row
	}
	return nil
}

// shortStepMax is the time of a step without callers that does not continue because no call waits: see index.IdleDoublingsMax.
const shortStepMax = 40 * time.Millisecond

// leftRowTooLittle reports whether a step has run into its time limit at a row which a shorter step would have given more time.
func (g *rowGuard) leftRowTooLittle(err error) bool {
	return quorate.CodeOf(err) == quorate.CodeTooSlow && time.Duration(g.currentBegan.Load()) > shortStepMax
}

// slowRowMin is the time from which a row is blamed for a slow step. Otherwise the storage has taken that time between two rows.
const slowRowMin = 50 * time.Millisecond

// fatalRows has the rows that have failed whole steps of one job, which ends with its term. A row that changes gets another mark,
// and is tried again. Each row in it has cost a step, and a slow row the time limit of a command, so it stays small.
type fatalRows map[mark]fatalRow

type fatalRow struct {
	*visitedRow
	err error
}

// errHangs is the refusal of a row whose visit still runs.
var errHangs = errors.New("the function took too long, and has not returned; the leader's log has its stack")

func (f fatalRows) add(row *visitedRow, err error) {
	_, m, _ := row.get()
	f[m] = fatalRow{row, err}
}

// refusal returns the error of a row, or nil. f may be nil.
func (f fatalRows) refusal(m mark) error {
	row, found := f[m]
	if found && row.isRunning() {
		return errHangs
	}
	return row.err
}

// forgetQuick lets the rows be tried again that did not hold up other writes.
func (f fatalRows) forgetQuick() {
	for m, row := range f {
		if quorate.CodeOf(row.err) != quorate.CodeTooSlow {
			delete(f, m)
		}
	}
}

// hanging returns the number of visits that still run.
func (f fatalRows) hanging() (n int) {
	for _, row := range f {
		if row.isRunning() {
			n++
		}
	}
	return n
}
