package core

import (
	"cmp"
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/sorting"
)

// A row that fails keeps its entry at the beginning of the index. The leader remembers it in memory, and the next runs skip it until its
// pause is over. That memory can only delay a row. So it need not be replicated, and need not be undone with a run that is not committed.
//
// A pass goes from the first entry to the first that is not due, and usually is one run. A run that has done enough before that abandons
// its pass, so that the next run finds rows that have got an earlier time meanwhile. But that would take quadratic time if many rows fail.
// So a pass that has met more than restartSkipsMax of them continues in the next run, until it has run more rows than it
// would have to skip again.

const (
	restartSkipsMax = 1000
	// failedRowsMax bounds the remembered rows, of some 150 bytes each. Further rows are retried in each pass.
	failedRowsMax = 500_000
	// retryShare is the inverse of the share of time that retries take, during which they block all commands.
	retryShare = 60
)

// ScheduleMemory is what one node remembers of a schedule. It is safe for concurrent use, because an abandoned run may continue
// beside the next one.
type ScheduleMemory struct {
	schedule *Schedule

	// mu guards the fields below.
	mu sync.Mutex
	// guard, factor and entryTime are for the next run: see Prepare. They may be zero.
	guard     RowGuard
	factor    int
	entryTime time.Duration
	// run is the run that may change them, or nil. term, now and date are its term, its log time and its Tx.Now.
	term uint64
	run  *scheduleRun
	now  logtime.Time
	date time.Time
	// last is the newest row that the run has taken. running is true until the function has returned for it.
	last    dueRow
	running bool
	// blamed is nil unless the previous run was undone because of the row with this entry.
	blamed []byte
	// waiting has the rows that are skipped, by the hash of their entries. Two rows with one hash would only share their pauses. It outlives
	// a term: a leader whose functions hang hands over, and would start them again each time that it returns.
	// failed is the number of those that have failed, and cost the sum of their durations.
	waiting map[uint64]waitingRow
	failed  uint64
	cost    time.Duration
	pass    schedulePass
	report  ScheduleReport
}

// dueRow is a row that a run has taken, at the real time began.
type dueRow struct {
	entry, rowKey []byte
	began         time.Time
}

// waitingRow is a due row that must not run before retryAt. It has no failures if it only waits for the next instant.
type waitingRow struct {
	retryAt logtime.Time
	// pass is the number of the last pass that has met the row.
	pass     uint64
	failures int
	since    time.Time
	// took is the duration of the last attempt. text is its error, or "" if the row was not named then.
	took time.Duration
	text string
	// returned is nil unless that attempt was abandoned. The row is not retried while its function is still running.
	returned *atomic.Bool
}

// schedulePass is the progress of a pass.
type schedulePass struct {
	number uint64
	// resume is where the next run continues, or nil if it begins a new pass. isResumed is set once that has happened.
	resume    []byte
	isResumed bool
	// done counts the rows that have run.
	done int
	// met counts the waiting rows so far. retryAt is the earliest of their times, or 0, and named has the first that have failed.
	met     int
	retryAt logtime.Time
	named   []FailedRow
}

// ScheduleReport describes a schedule after a run.
type ScheduleReport struct {
	// Waits is true if it needs an index or a migration.
	Waits bool
	// Backlog is true if it runs again immediately. Done counts the rows that have run since it last had no backlog.
	Backlog bool
	Done    uint64
	// Blames is true if the run has failed because of one row, which the next run skips.
	Blames bool
	Failed FailedRows
}

func hashOf(entry []byte) uint64 { return maphash.Bytes(entrySeed, entry) }

// Prepare sets the guard of the next run, which may be nil. That run may be longer than usual by a factor, within the time of an entry.
func (m *ScheduleMemory) Prepare(guard RowGuard, factor int, entryTime time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.guard, m.factor, m.entryTime = guard, factor, entryTime
}

// begin begins a run, and returns its first key.
func (m *ScheduleMemory) begin(r *scheduleRun) (from []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if term := r.tx.at.Term; term != m.term { // the last run may not have been committed
		m.term, m.pass.resume, m.report = term, nil, ScheduleReport{}
	}
	m.run, m.now, m.date = r, r.tx.at.Time, r.now
	r.guard, r.blamed = orUnguarded(m.guard), m.blamed
	m.guard, m.blamed = nil, nil
	r.rowsMax = runRowsMax * max(m.factor, 1)
	r.timeMax = max(runTimeMax, min(runTimeMax*time.Duration(m.factor), m.entryTime))
	if !m.report.Backlog {
		m.report.Done = 0
	}
	m.report.Backlog = false
	if from, m.pass.resume = m.pass.resume, nil; from != nil {
		m.pass.isResumed = true
		return from
	}
	m.pass = schedulePass{number: m.pass.number + 1}
	return []byte(m.schedule.index.prefix)
}

// update calls fn with the lock, unless a run was abandoned. Such a run ends with its next access to the state.
func (m *ScheduleMemory) update(r *scheduleRun, fn func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.run == r {
		fn()
	}
}

// take reports whether a due row may run now, and notes that it does.
func (m *ScheduleMemory) take(r *scheduleRun, row dueRow) (taken bool) {
	m.update(r, func() {
		hash := hashOf(row.entry)
		w, waits := m.waiting[hash]
		if waits && w.retryAt <= m.now && w.returned != nil && !w.returned.Load() {
			w.retryAt = m.now.Add(RowRetries.Max)
		}
		if waits && w.retryAt > m.now {
			m.meet(hash, w, row.rowKey)
			return
		}
		m.last, m.running, taken = row, true, true
	})
	return taken
}

// The methods from here to forget need the lock.

// meet stores a waiting row, and adds it to the pass. rowKey is needed only if the row has failed.
func (m *ScheduleMemory) meet(hash uint64, w waitingRow, rowKey []byte) {
	p := &m.pass
	isMet := w.pass == p.number
	w.pass = p.number
	m.forget(hash)
	if len(m.waiting) < failedRowsMax {
		m.waiting[hash] = w
		m.failed += uint64(min(w.failures, 1))
		m.cost += w.took
	}
	if p.retryAt == 0 || w.retryAt < p.retryAt {
		p.retryAt = w.retryAt
	}
	if isMet {
		return
	}
	p.met++
	if w.failures > 0 && len(p.named) < NamedRowsMax {
		text := cmp.Or(w.text, "its next attempt will show the error")
		p.named = append(p.named, FailedRow{Key: m.schedule.index.table.keyText(rowKey), Error: text, Failures: w.failures, Since: w.since})
	}
}

// succeed notes that a row has run. continued is nil unless the row has got the current time, and is then its new entry.
func (m *ScheduleMemory) succeed(row dueRow, continued []byte) {
	m.report.Done++
	m.pass.done++
	m.forget(hashOf(row.entry))
	if continued != nil { // at this instant, its function could not give it another new time
		m.postpone(continued)
	}
}

// postpone lets a row wait for the next instant.
func (m *ScheduleMemory) postpone(entry []byte) {
	m.meet(hashOf(entry), waitingRow{retryAt: m.now + 1}, nil)
}

// fail begins the pause of a row, and reports whether the row is named. returned is as in waitingRow.
func (m *ScheduleMemory) fail(row dueRow, err error, returned *atomic.Bool) (named bool) {
	hash := hashOf(row.entry)
	before := m.waiting[hash]
	m.forget(hash)
	w := waitingRow{failures: before.failures + 1, since: cmp.Or(before.since, m.date), took: time.Since(row.began), returned: returned}
	if named = len(m.pass.named) < NamedRowsMax; named {
		w.text = RowError(err)
	}
	// A round of all retries takes m.cost. A quick row need not wait for a slow one, so it counts as if all rows were like itself.
	round := min(m.cost+w.took, w.took*time.Duration(m.failed+1))
	if returned != nil && w.failures == 1 { // the row may only have been running while a disk stalled
		round = 0
	}
	w.retryAt = m.now.Add(max(RowRetries.After(w.failures), retryShare*round))
	if m.failed > NamedRowsMax { // many rows share their passes
		w.retryAt += logtime.Time(schedulePoll) - w.retryAt%logtime.Time(schedulePoll)
	}
	m.report.Failed.Attempts++
	m.meet(hash, w, row.rowKey)
	return named
}

func (m *ScheduleMemory) forget(hash uint64) {
	if w, found := m.waiting[hash]; found {
		delete(m.waiting, hash)
		m.failed -= uint64(min(w.failures, 1))
		m.cost -= w.took
	}
}

// interrupt is called by a run that has done enough before the end of its pass.
func (m *ScheduleMemory) interrupt(r *scheduleRun) {
	m.update(r, func() {
		m.report.Backlog = true
		if m.pass.met > max(restartSkipsMax, m.pass.done) {
			m.pass.resume = r.from
		}
	})
}

// complete ends a pass, and returns how long the trigger may sleep. next is the time until the next entry. In both, 0 means forever.
func (m *ScheduleMemory) complete(r *scheduleRun, next time.Duration) (sleep time.Duration) {
	sleep = next
	m.update(r, func() {
		p := &m.pass
		if len(m.waiting) > p.met {
			for hash, w := range m.waiting {
				if w.pass != p.number { // its row was deleted, or has got another time
					m.forget(hash)
				}
			}
		}
		m.report.Failed.Named = nil
		switch retry := max(p.retryAt.Sub(m.now), time.Nanosecond); {
		case p.isResumed: // this run has not read the first entries, so no write among them wakes the trigger
			sleep = min(cmp.Or(next, schedulePoll), schedulePoll, retry)
		case p.retryAt != 0:
			sleep = min(cmp.Or(next, retry), retry)
		}
		m.report.Backlog = p.retryAt == m.now+1
	})
	return sleep
}

// End ends the current run, which has succeeded unless there is an error, and describes the schedule.
func (m *ScheduleMemory) End(err error) ScheduleReport {
	m.mu.Lock()
	defer m.mu.Unlock()
	// Only the last row can have made the run too large, because the run was not full before it.
	blames := err != nil && (m.running || m.last.entry != nil && CodeOf(err) == CodeTooLarge)
	if blames {
		m.fail(m.last, err, &m.run.returned)
		m.blamed = m.last.entry
	}
	if err != nil { // the rows of the run are due again
		m.pass.resume, m.report.Backlog = nil, false
	}
	if len(m.pass.named) > 0 { // otherwise the run has ended before them, and those of the previous pass remain
		m.report.Failed.Named = slices.Clone(m.pass.named)
		sorting.Stable(m.report.Failed.Named, func(a, b FailedRow) int { return a.Since.Compare(b.Since) })
	}
	if m.failed == 0 {
		m.report.Failed.Named = nil
	}
	report := m.report
	report.Blames, report.Failed.Table = blames, m.schedule.index.Table
	if len(report.Failed.Named) > 0 {
		report.Failed.Count = m.failed
	}
	m.run, m.last, m.running = nil, dueRow{}, false
	m.report.Waits, m.report.Failed.Attempts = false, 0
	return report
}
