package quorate

import (
	"fmt"
	"time"
)

// open fails unless the service of a view may use the table, which may be nil. A service that lists any table must list it.
func (t *tableInfo) open(view *View) *tableInfo {
	if t == nil {
		view.fault(zeroTable)
	}
	if view.lastTable != t {
		view.checkListed(t)
	}
	return t
}

// get reads the row under the key in a slot. It returns that slot, or nil if there is no row.
func (t *tableInfo) get(view *View, s *slot) *slot {
	defer view.leave()
	if !view.enter() {
		return nil
	}
	rowKey := t.open(view).stateKey(view, s, toRead)
	stored, found := view.get(rowKey)
	if !found && view.migrates {
		_, stored = view.unmoved(t, rowKey)
		found = stored != nil
	}
	if !found {
		s.release()
		return nil
	}
	t.readRow(view, rowKey, stored, s)
	return s
}

// put stores the row in a slot, with an expiry unless that is zero. It keeps the fields that only a newer release knows.
func (t *tableInfo) put(tx *Tx, s *slot, expiry time.Time) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	rowKey := t.open(&tx.View).stateKey(&tx.View, s, toWrite)
	old := tx.beforeWrite(t, rowKey)
	tx.setWithExpiry(rowKey, t.takeRow(&tx.View, rowKey, s), expiry)
	tx.afterWrite(old)
}

// overwrite is put, but discards the fields that only a newer release knows.
func (t *tableInfo) overwrite(tx *Tx, s *slot, expiry time.Time) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	rowKey := t.open(&tx.View).stateKey(&tx.View, s, toWrite)
	old := tx.beforeWrite(t, rowKey)
	tx.setWithExpiry(rowKey, t.takeRow(&tx.View, nil, s), expiry)
	tx.afterWrite(old)
}

// replace is put, but keeps the expiry of the existing row.
func (t *tableInfo) replace(tx *Tx, s *slot) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	rowKey := t.open(&tx.View).stateKey(&tx.View, s, toWrite)
	old := tx.beforeWrite(t, rowKey)
	tx.replace(rowKey, t.takeRow(&tx.View, rowKey, s))
	tx.afterWrite(old)
}

// add adds n to the counter under the key in a slot, and returns the sum. The rows of the table are of type int64.
func (t *tableInfo) add(tx *Tx, s *slot, n int64) int64 {
	defer tx.leave()
	if !tx.enter() {
		return 0
	}
	rowKey := t.open(&tx.View).stateKey(&tx.View, s, toRead|toWrite)
	tx.unmoved(t, rowKey) // fails for a row that cannot be converted, which beforeWrite would discard
	old := tx.beforeWrite(t, rowKey)
	if stored, found := tx.get(rowKey); found {
		t.readRow(&tx.View, rowKey, stored, s)
	}
	counter := s.Row.(*int64)
	sum := *counter + n
	if (sum > *counter) != (n > 0) {
		tx.fail(Errorf(CodeOverflow, "counter %.64s of %s is %d: adding %d does not fit 64 bits", fmt.Sprint(s.key.Interface()), t.name, *counter, n))
	}
	*counter = sum
	tx.replace(rowKey, t.takeRow(&tx.View, rowKey, s))
	tx.afterWrite(old)
	return sum
}

// expiry returns when the row under the key in a slot expires; zero if it never does, or does not exist.
func (t *tableInfo) expiry(view *View, s *slot) time.Time {
	defer view.leave()
	if !view.enter() {
		return time.Time{}
	}
	return view.rowExpiry(t, t.open(view).takeKey(view, s, toRead))
}

// delete deletes the row under the key in a slot, if it exists.
func (t *tableInfo) delete(tx *Tx, s *slot) {
	defer tx.leave()
	if !tx.enter() {
		return
	}
	if !tx.isRetired(t) || tx.mayHaveMoved(t, t.stateKey(&tx.View, s, toWrite)) {
		t.open(&tx.View)
	}
	tx.deleteRow(t, t.takeKey(&tx.View, s, toWrite))
}

// scanRows returns the keys and rows within all bounds.
func (t *tableInfo) scanRows(view *View, bounds []bound, backward bool) scan {
	return t.scan(view, bounds, backward, (*tableInfo).decode)
}

// scanKeys returns the keys within all bounds, in ascending order. It decodes no row.
func (t *tableInfo) scanKeys(view *View, bounds []bound) scan {
	return t.scan(view, bounds, false, func(t *tableInfo, view *View, rowKey, _ []byte) *slot { return t.decodeKey(view, rowKey) })
}

func (t *tableInfo) scan(view *View, bounds []bound, backward bool, decode func(t *tableInfo, view *View, rowKey, stored []byte) *slot) scan {
	defer view.leave()
	if !view.enter() {
		return scan{}
	}
	within := t.open(view).keyRange(view, bounds)
	if within.empty() {
		return scan{}
	}
	stored := view.scan(t, within, backward)
	return scan{view, func(yield func(*slot) bool) {
		stored(func(rowKey, row []byte) bool { return view.hidden(rowKey, row) || yield(decode(t, view, rowKey, row)) })
	}}
}

// keyRange returns the keys of the state that are within all bounds.
func (t *tableInfo) keyRange(view *View, bounds []bound) keyRange {
	within := prefixRange(t.prefix)
	for _, b := range bounds {
		within.intersect(b.kind, b.encode(view, t.name, t.prefix, t.key))
	}
	return within
}

// checkListed fails if the service lists tables, but not this one.
func (v *View) checkListed(t *tableInfo) {
	if v.service != nil && v.service.listsTables() {
		switch listed := v.service.tables[t.name]; listed {
		case t:
		case nil:
			v.fail(Errorf(CodeInternal, "table %q is not part of service %q: list it in quorate.Define(%[2]q, …)", t.name, v.service.name))
		default:
			v.fail(Errorf(CodeInternal, "table %q was made twice with quorate.NewTable, and service %q lists the other one: use one variable", t.name, v.service.name))
		}
	}
	if t.version > 1 && v.service != nil && !v.service.listsTables() {
		v.fail(Errorf(CodeInternal, "table %q has a version, so service %q must list its tables in quorate.Define", t.name, v.service.name))
	}
	if v.legacyReplay != nil {
		v.noteReplayed(t)
	}
	v.lastTable = t
}
