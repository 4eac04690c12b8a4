package core

import (
	"iter"
	"reflect"
	"sync"

	"github.com/quorate/quorate/internal/types/codec"
)

// Scan is the rows of a range, as a part of a handle. The zero Scan, of a handle that had ended, has none.
type Scan struct {
	view *Handle
	// pager is nil unless the rows are those of a page.
	pager *Pager
	// run passes the rows to a loop. It is called with the lock of the handle, and is nil for an empty range.
	run func(*loop)
}

// Each calls yield with each row, until that returns false. yield runs without the lock, and must not keep the slot.
func (s Scan) Each(yield func(*Slot) bool) {
	if s.view == nil {
		return
	}
	l := &loop{view: s.view, body: yield, page: pageLoop{Pager: s.pager}}
	defer func() {
		if !l.inBody { // a panic of the body is not one of the handle
			l.hold()
			s.view.unlock(recover())
		}
	}()
	if l.lock() && s.run != nil && (s.pager == nil || s.pager.err == nil) {
		s.run(l)
	}
}

// batchScanOf returns the scan of the state that a loop needs for a range. pager may be nil.
func batchScanOf(within keyRange, backward bool, pager *Pager) BatchScan {
	scan := BatchScan{Start: within.start, End: within.end, Backward: backward, Borrowed: true}
	if pager != nil {
		scan.Expected = pager.rowsMax + 1 // one more tells whether the page is the last
	}
	return scan
}

// loop is one run of a scan. Tables, indexes and totals pass their rows to it, and it calls the body of the user's loop.
//
// A batch is read from the state with the lock of the handle. Its rows are then decoded one by one, as the body asks for them, so a
// row that the body never gets cannot fail to decode. The first row is decoded before the lock is released, and a transaction has no
// others: see BatchState. For each later row, the loop only checks that the call is still running. It takes the lock again to
// convert a row of an older version, to fail, and to read the next batch.
type loop struct {
	view *Handle
	body func(*Slot) bool
	page pageLoop
	// internal is set if the body is code of this package, which needs the lock. The loop then never releases it.
	internal bool
	// locked is set while the loop has the lock of the handle, and inBody while the body runs.
	locked, inBody bool
}

// internalLoop returns a loop for a use of the handle that has the lock already.
func (h *Handle) internalLoop(body func(*Slot) bool) *loop {
	return &loop{view: h, body: body, internal: true, locked: true}
}

// lock takes the lock of the handle unless the loop has it, and reports whether the call is still running.
func (l *loop) lock() bool {
	if l.locked {
		return !l.view.ended.Load()
	}
	l.locked = true // before enter, which may panic with the lock
	return l.view.enter()
}

// hold is lock for a loop that is ending, which is no use of the handle.
func (l *loop) hold() {
	if !l.locked {
		l.view.mu.Lock()
		l.locked = true
	}
}

func (l *loop) unlock() {
	if l.locked && !l.internal {
		l.locked = false
		l.view.mu.Unlock()
	}
}

// running reports whether the call is still running, and needs the lock only to report that it is not.
func (l *loop) running() bool { return !l.view.ended.Load() || l.lock() }

// visitBatch visits the rows of a batch, and reports whether the scan continues. It is called and returns with the lock. decode puts
// a row into a slot that has none, and returns false if the call has ended.
func (l *loop) visitBatch(count int, slots *sync.Pool, decode func(i int, into *Slot) bool) bool {
	state, readsAhead := l.view.state.(BatchState)
	row := slots.Get().(*Slot)
	// The strings of a page share the memory of its batches, which hold little else. Other loops may keep one row of many.
	row.reader.InPlace = l.page.Pager != nil
	row.reader.Borrowed = l.page.Pager == nil && readsAhead
	if l.page.Pager != nil {
		l.page.fetched += count
	}
	more := true
	for i := 0; i < count && more; i++ {
		if i > 0 {
			if more = l.running(); !more {
				break
			}
			state.Pulse()
			row.clear()
		}
		more = decode(i, row) && (row.isRepeat || l.visit(row))
	}
	row.Release()
	return l.resume(more)
}

// visitSlots visits rows that are decoded one by one with the lock, and releases them.
func (l *loop) visitSlots(rows iter.Seq[*Slot]) {
	for row := range rows {
		more := l.visit(row)
		row.Release()
		if !l.resume(more) {
			return
		}
	}
}

// resume takes the lock back after some visits, and reports whether the scan continues.
func (l *loop) resume(more bool) bool {
	if !more {
		l.hold()
		return false
	}
	return l.lock()
}

// visit passes a row to the body, unless a page leaves it out. It reports whether the scan continues.
func (l *loop) visit(row *Slot) bool {
	if l.page.Pager != nil {
		if onPage, more := l.admit(row); !onPage {
			return more
		}
	}
	l.unlock()
	l.inBody = true
	more := l.body(row)
	l.inBody = false
	return more
}

// readKey decodes the key of a row of a table. It returns false if the call has ended.
func (l *loop) readKey(t *Table, rowKey []byte, into *Slot) bool {
	if t.readKey(rowKey, into) {
		return true
	}
	if l.lock() {
		t.failKey(l.view, rowKey)
	}
	return false
}

// readRow is readKey for the key and the row.
func (l *loop) readRow(t *Table, row KeyValue, into *Slot) bool {
	if l.locked { // only a transaction has inputs
		l.view.noteInput(row.Key, row.Value)
	}
	if !l.readKey(t, row.Key, into) {
		return false
	}
	into.position, into.storedBytes = row.Key, len(row.Key)+len(row.Value)
	stored := row.Value
	if t.version > 1 {
		var version int
		if version, stored = codec.SplitVersion(stored); version != t.version {
			if !l.lock() {
				return false
			}
			stored = t.currentRow(l.view, row.Key, row.Value)
		}
	}
	err := t.row.Read(&into.reader, stored, into.row)
	if err != nil && l.lock() {
		t.mustRead(l.view, row.Key, err)
	}
	return err == nil
}

// ScanState returns a range of the state, with keys and rows of type []byte.
func (h *Handle) ScanState(start, end []byte) (rows Scan) {
	h.use(func() { rows = h.scanBytes(h.state.Scan(start, end), 0) })
	return rows
}

var bytesSlots = newSlotPool(reflect.TypeFor[[]byte](), reflect.TypeFor[[]byte]())

// scanBytes returns a scan of the state as it is stored, without the first bytes of each key.
func (h *Handle) scanBytes(stored iter.Seq2[[]byte, []byte], prefixBytes int) Scan {
	rows := func(yield func(*Slot) bool) {
		stored(func(key, value []byte) bool {
			s := bytesSlots.Get().(*Slot)
			*s.Key.(*[]byte), *s.Row.(*[]byte) = key[prefixBytes:], value
			return yield(s)
		})
	}
	return Scan{view: h, run: func(l *loop) { l.visitSlots(rows) }}
}
