package core

import (
	"bytes"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/values"
)

// One run of a schedule's trigger takes the due entries in order, and calls the function for each row in a savepoint. It ends when it has
// done enough, or at the first entry that is not due, until whose time it then sleeps. It has read only the entries up to that one. So
// later rows cost nothing, and only the write of an earlier time wakes it.

const (
	// A run ends after runRowsMax calls, after runTimeMax, or once it has written runBytesMax. So callers wait little for it, and each
	// row has nearly the limits of a whole command. Without callers, the first two limits grow: each run begins with a scan, which
	// sorts all that was written since the last one.
	runRowsMax  = 256
	runTimeMax  = 4 * time.Millisecond
	runBytesMax = 256 << 10
	// runSkipsMax bounds the failed rows that one run skips: under a millisecond.
	runSkipsMax = 2 * restartSkipsMax
	// schedulePoll is how long a schedule sleeps if no write may wake it.
	schedulePoll = time.Second
	// scheduleSleepMax keeps the time of a sleep within the range of a time.Duration.
	scheduleSleepMax = 365 * 24 * time.Hour
)

var errStillDue = errors.New("the row is still due at the same time: the function of a schedule must delete it, or give it a new time")

// errNotDue is the result for a fetched entry that is gone. An earlier function has deleted its row or given it another time, or the
// write of the entry was undone.
var errNotDue = errors.New("the row is no longer due")

// scheduleRun is one run. Only its own goroutine uses it.
type scheduleRun struct {
	*Schedule
	memory *ScheduleMemory
	tx     *Handle
	guard  RowGuard
	// entries is the state that records what wakes the trigger. Meanwhile tx has the state that does not.
	entries ReadState
	// now is Tx.Now, and began the real time. The entries with the time now have the prefix atNow, and the due ones are before dueEnd.
	now, began    time.Time
	atNow, dueEnd []byte
	// from is the key at which the run continues. fetched has the first entries from there on, or none if they must be read.
	from    []byte
	fetched []KeyValue
	// rowKey is the row whose function is running. continued is its new entry, if it has got the time now.
	rowKey, continued []byte
	// blamed is as in ScheduleMemory. The run and its entry end there, or each further slow row would undo the rows before it again.
	blamed []byte
	// rowsMax and timeMax are the limits of this run.
	rowsMax int
	timeMax time.Duration
	// calls counts the rows that were tried, done those that have succeeded, and skips those that have to wait.
	calls, done, skips int
	// returned is set when the goroutine has left the run, which may be long after it was abandoned.
	returned atomic.Bool
}

// runOnce is the function of the trigger.
func (m *ScheduleMemory) runOnce(tx *Handle) (values.Value, error) {
	r := &scheduleRun{Schedule: m.schedule, memory: m, tx: tx, now: tx.Now(), began: time.Now()}
	defer r.returned.Store(true)
	r.atNow = r.entriesAt(r.now)
	r.dueEnd = prefixEnd(r.atNow)
	r.from = m.begin(r)
	defer r.guard.End()
	ready := false
	tx.use(func() {
		ready = r.isReady(tx) // recorded, so that the end of a fill wakes the trigger
		r.entries, tx.state, tx.scheduled = tx.state, tx.unrecordedState(), r
	})
	if !ready {
		return values.Value{}, r.await()
	}
	return values.Value{}, r.runDue()
}

// runDue runs the rows, and returns when the trigger must run next.
func (r *scheduleRun) runDue() error {
	for !r.isFull() {
		entry, found := r.nextEntry()
		switch {
		case !found:
			return r.sleep(r.memory.complete(r, 0))
		case bytes.Compare(entry.Key, r.dueEnd) >= 0:
			return r.sleep(r.memory.complete(r, r.timeUntil(entry.Key)))
		}
		r.from, r.fetched = successor(entry.Key), r.fetched[1:]
		if index.Awaited(r.visit(entry)) { // the later rows wait too, or they would overtake this one
			return r.await()
		}
	}
	r.memory.interrupt(r)
	if r.done > 0 && r.blamed == nil {
		return nil // the run has deleted an entry that it has read, which wakes the trigger
	}
	return r.sleep(time.Nanosecond)
}

func (r *scheduleRun) isFull() (full bool) {
	if r.calls == r.rowsMax || r.skips == runSkipsMax || r.calls > 0 && time.Since(r.began) >= r.timeMax {
		return true
	}
	if r.blamed != nil && bytes.Compare(r.from, r.blamed) > 0 {
		return true
	}
	r.tx.use(func() { full = r.tx.writtenBytes >= runBytesMax })
	return full
}

// sleep returns the error with which a trigger commits its writes and sleeps, for a time or, if that is 0, until a write wakes it.
func (r *scheduleRun) sleep(d time.Duration) error {
	blocked := &Blocked{Err: errScheduleSleeps(), OnlySleeps: true}
	if d > 0 {
		blocked.Until = r.now.Add(d)
	}
	return blocked
}

var errScheduleSleeps = sharedError(CodeConflict, "no row is due")

// await is sleep for a run that needs an index or a migration.
func (r *scheduleRun) await() error {
	r.memory.update(r, func() { r.memory.report.Waits = true })
	return r.sleep(schedulePoll)
}

// nextEntry returns the first entry from r.from on.
func (r *scheduleRun) nextEntry() (entry KeyValue, found bool) {
	if len(r.fetched) == 0 {
		r.tx.use(r.fetch)
	}
	if len(r.fetched) == 0 {
		return entry, false
	}
	return r.fetched[0], true
}

// fetch reads some entries, but none after the first that is not due.
func (r *scheduleRun) fetch() {
	for key, value := range r.tx.unexpired(r.entries.Scan(r.from, prefixEnd([]byte(r.index.prefix)))) {
		r.fetched = append(r.fetched, KeyValue{Key: key, Value: value})
		if len(r.fetched) == r.rowsMax || bytes.Compare(key, r.dueEnd) >= 0 {
			return
		}
	}
}

// noteWrite is called before a function writes a key. value is nil for a deletion.
func (r *scheduleRun) noteWrite(key, value []byte) {
	prefix := r.index.prefix
	if value == nil || len(key) < len(prefix) || string(key[:len(prefix)]) != prefix {
		return
	}
	// A later scan finds an entry after the fetched ones, and the next run one before r.from. If a savepoint undoes the write, runRow
	// finds no row for the entry.
	at, found := slices.BinarySearchFunc(r.fetched, key, func(entry KeyValue, key []byte) int { return bytes.Compare(entry.Key, key) })
	if !found && at < len(r.fetched) && bytes.Compare(key, r.from) >= 0 {
		r.fetched = slices.Insert(r.fetched, at, KeyValue{Key: key, Value: value})
	}
	if tableKey, isNow := bytes.CutPrefix(key, r.atNow); isNow && bytes.Equal(tableKey, r.rowKey[len(r.index.table.prefix):]) {
		r.continued = key
	}
}

// timeUntil returns when an entry is due.
func (r *scheduleRun) timeUntil(entry []byte) (left time.Duration) {
	r.tx.use(func() {
		keys, _ := r.index.decodeEntry(r.tx, entry)
		left = min(keys.Row.(*time.Time).Sub(r.now), scheduleSleepMax)
		keys.Release()
	})
	return left
}

// visit runs the row of a due entry unless it has to wait, and returns its error.
func (r *scheduleRun) visit(entry KeyValue) error {
	r.tx.use(func() { r.rowKey, r.continued = r.index.rowKey(r.tx, entry.Key, entry.Value), nil })
	row := dueRow{entry: entry.Key, rowKey: r.rowKey, began: time.Now()}
	if !r.memory.take(r, row) {
		r.skips++
		return nil
	}
	r.calls++
	err := r.tx.Isolate(func() error { return r.runRow(entry.Key) })
	isLogged := false
	r.memory.update(r, func() {
		r.memory.running = false
		switch {
		case err == nil:
			r.done++
			r.memory.succeed(row, r.continued)
		case err == errNotDue, index.Awaited(err): // neither has written anything
		case err == errStillDue && bytes.HasPrefix(entry.Key, r.atNow):
			// The function may have given the row the time Tx.Now, which it had already. The next instant tells.
			r.memory.postpone(entry.Key)
		default:
			isLogged = r.memory.fail(row, err, nil)
		}
	})
	if isLogged && !errors.Is(err, ErrReported) {
		r.tx.use(func() { _ = r.tx.report(r.tx.at.Operation, err) }) // logs the stack of a panic
	}
	return err
}

// runRow calls the function for r.rowKey, and fails unless that has removed the entry.
func (r *scheduleRun) runRow(entry []byte) error {
	tx, x := r.tx, r.index
	var (
		row    *Slot
		stored []byte
		err    error
	)
	tx.use(func() {
		stored, _ = tx.get(r.rowKey)
		if row = x.withEntry(tx, entry, r.rowKey, stored, nil); row == nil && r.isStored(entry) {
			tx.failDiffers(x, r.rowKey)
		}
	})
	if row == nil {
		return errNotDue
	}
	defer row.Release()
	if refusal := r.guard.Visit(r.rowKey, stored, func() { err = r.call(tx, row, entry) }); refusal != nil {
		return refusal
	}
	tx.use(func() {
		if err == nil && r.isStored(entry) {
			err = errStillDue
		}
	})
	return err
}

func (r *scheduleRun) isStored(entry []byte) bool {
	_, found := r.tx.get(entry)
	return found
}
