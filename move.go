package quorate

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate/internal/codec"
	"github.com/quorate/quorate/internal/schema"
	"github.com/quorate/quorate/internal/shape"
)

// move retires a table. Its rows go to another table, or are deleted.
//
// While rows are being moved, each is in exactly one of the two tables. A write to a row moves it first, and a
// read of one key looks into both tables. Everything else waits until the old table is gone.
type move struct {
	from, to *tableInfo // to is nil if the rows are deleted
	err      error      // what is wrong with the declaration; Define refuses it
	// forward returns the key in the state and the row, without its version, that a row has in the new table.
	forward func(view *View, rowKey, stored []byte) (newKey, row []byte)
	// back returns the key in the state that a row of the new table had, nil if it cannot have had one. back
	// itself is nil if that is not known.
	back func(view *View, newKey []byte) []byte
	// keepsKeys is true for a Rename.
	keepsKeys bool
}

// Move declares that the rows of a table move to a new table with a different key. List it in Define instead of both
// tables. The rows keep their expiry; rights and watches belong to the name of a table, and do not follow the rows.
//
// convert must depend only on its arguments, and must give each row a distinct key. oldKey maps a new key back
// to the row's old key, or returns false if no old row can have that new key. With oldKey, calls that use
// single rows continue while the leader moves the rows; ranges, indexes and watches of the new table wait. If
// oldKey is nil, calls that use single rows wait too.
//
// A move begins under the same conditions as a migration: see Migrate. The name of the old table cannot be used again.
func Move[OldKey, Old, K, V any](from Table[OldKey, Old], to Table[K, V], convert func(OldKey, Old) (K, V), oldKey func(K) (OldKey, bool)) Part {
	if from.impl == nil || to.impl == nil || convert == nil {
		return &move{err: errors.New("quorate.Move needs two tables from quorate.NewTable and a function")}
	}
	old, t := from.impl, to.impl
	m := &move{from: &old.tableInfo, to: &t.tableInfo}
	m.forward = func(view *View, rowKey, stored []byte) ([]byte, []byte) {
		defer old.explainPanic(view, rowKey)
		key, row := convert(old.readKey(view, rowKey), old.readRow(view, rowKey, stored))
		newKey := t.stateKey(view, key, noAccess)
		return newKey, t.currentRow(view, newKey, t.writeRow(view, nil, row))
	}
	if oldKey != nil {
		m.back = func(view *View, newKey []byte) []byte {
			defer t.explainPanic(view, newKey)
			if key, ok := oldKey(t.readKey(view, newKey)); ok {
				return old.stateKey(view, key, noAccess)
			}
			return nil
		}
	}
	return m
}

// Rename is like Move, for two Tables or two Counters with the same types.
func Rename(from, to Part) Part {
	m := &move{from: tableOf(from), to: tableOf(to), keepsKeys: true}
	if m.from == nil || m.to == nil {
		return &move{err: errors.New("quorate.Rename needs two tables from quorate.NewTable or quorate.NewCounters")}
	}
	old, t := m.from.shape(), m.to.shape()
	err := errors.Join(shape.CompareKeys(old.Key, t.Key), shape.CompareRows(old.Row, t.Row))
	if err == nil && !shape.Covers(t.Row, old.Row) {
		err = errors.New("its rows would lose a field")
	}
	if err != nil {
		m.err = fmt.Errorf("table %q cannot be renamed to %q: %w: use quorate.Move", m.from.name, m.to.name, err)
	}
	m.forward = func(view *View, rowKey, stored []byte) ([]byte, []byte) {
		// The new table starts a record of its own, which has no fields that an earlier release has left behind.
		row := m.from.currentRow(view, rowKey, stored)
		unknown, err := m.from.row.Unknown(new(codec.Reader), row)
		if err != nil {
			view.fault("row %.64q of table %s is damaged: %v", rowKey[len(m.from.prefix):], m.from.name, err)
		}
		return append([]byte(m.to.prefix), rowKey[len(m.from.prefix):]...), row[:len(row)-len(unknown)]
	}
	m.back = func(_ *View, newKey []byte) []byte {
		return append([]byte(m.from.prefix), newKey[len(m.to.prefix):]...)
	}
	return m
}

// tableOf returns the table that a part is, or nil.
func tableOf(part Part) *tableInfo {
	if t, ok := part.(interface{ info() *tableInfo }); ok {
		return t.info()
	}
	return nil
}

// Drop declares that the named table is deleted, with all its rows. List it in Define instead of the table.
// The deletion begins under the same conditions as a migration: see Migrate. The name cannot be used again.
func Drop(table string) Part {
	if _, err := newTableInfo(table); err != nil {
		return &move{err: fmt.Errorf("quorate.Drop(%q): %w", table, err)}
	}
	return &move{from: untypedTable(table)}
}

func (m *move) addTo(s *Service) error {
	if m.err != nil {
		return m.err
	}
	if other := s.retired[m.from.name]; other != nil && other != m {
		return fmt.Errorf("table %q is moved, renamed or dropped twice: remove one", m.from.name)
	}
	s.retired[m.from.name] = m
	if m.to == nil {
		return nil
	}
	if other := s.moves[m.to]; other != nil && other != m {
		return fmt.Errorf("the tables %q and %q are both moved to %q: copy the rows of one with a command", other.from.name, m.from.name, m.to.name)
	}
	s.moves[m.to] = m
	return m.to.addTo(s)
}

// stage returns how far the old table is retired. Without a record, only its rows can tell.
func (m *move) stage(view *View) schema.Stage {
	stage, _ := schema.StageOf(view.state, m.from.recordKey)
	if stage != schema.Unrecorded {
		return stage
	}
	if target, _ := schema.StageOf(view.state, m.to.recordKey); target != schema.Unrecorded {
		return schema.Gone
	}
	if view.at.Optimistic { // the leader may be of the older release
		return schema.Live
	}
	whole := prefixRange(m.from.prefix)
	for range view.state.Scan(whole.start, whole.end) {
		return schema.Live
	}
	return schema.Gone
}

func (m *move) await(view *View, stage schema.Stage) {
	view.await(schema.NotReady{Table: m.to.name, Begun: stage == schema.Retiring})
}

// awaitWhole ends the transaction or query unless a table has all its rows.
func (v *View) awaitWhole(t *tableInfo) {
	if !v.migrates {
		return
	}
	if m := v.service.moves[t]; m != nil {
		if stage := m.stage(v); stage != schema.Gone {
			m.await(v, stage)
		}
	}
}

// unmoved returns a row that has not arrived in its new table yet: its old key in the state, nil if there is no such row,
// and what the new table will store.
func (v *View) unmoved(t *tableInfo, newKey []byte) (oldKey, stored []byte) {
	m := v.service.moves[t]
	if m == nil {
		return nil, nil
	}
	stage := m.stage(v)
	if stage == schema.Gone {
		return nil, nil
	}
	if m.back == nil {
		m.await(v, stage)
	}
	if oldKey = m.back(v, newKey); oldKey == nil {
		return nil, nil
	}
	stored, found := v.get(oldKey)
	if !found {
		return nil, nil
	}
	key, row := m.forward(v, oldKey, stored)
	if !bytes.Equal(key, newKey) { // several new keys lead back to this row
		return nil, nil
	}
	return oldKey, t.storable(v, newKey, row)
}

// rowExpiry returns when a row of a table expires, even if the row has yet to be moved there.
func (v *View) rowExpiry(t *tableInfo, rowKey []byte) time.Time {
	if v.migrates {
		if oldKey, _ := v.unmoved(t, rowKey); oldKey != nil {
			rowKey = oldKey
		}
	}
	return v.expiry(rowKey)
}

// admitWrite is Tx.admitWrite for the new table.
func (m *move) admitWrite(tx *Tx, newKey []byte) {
	if stage := m.stage(&tx.View); stage == schema.Live {
		m.await(&tx.View, stage)
	}
	if oldKey, stored := tx.unmoved(m.to, newKey); oldKey != nil {
		m.place(tx, oldKey, newKey, stored)
	}
}

// admitReplayed ends a transaction of the older release that writes the old table, unless that has been retired and
// the write only takes a row out of it. This release could not update the indexes of that table.
func (m *move) admitReplayed(tx *Tx) {
	if stage, _ := schema.StageOf(tx.state, m.from.recordKey); stage == schema.Live {
		tx.await(schema.NotReady{Table: m.from.name})
	}
}

// moveRow moves a row of the old table, in a step of the leader. It names two rows that have the same key in
// a unique index.
func (m *move) moveRow(tx *Tx, oldKey, stored []byte) (duplicates string) {
	if tx.expired(oldKey) {
		tx.delete(oldKey)
		return ""
	}
	newKey, row := m.forward(&tx.View, oldKey, stored)
	if m.back != nil && !bytes.Equal(m.back(&tx.View, newKey), oldKey) {
		tx.fail(Errorf(CodeFailed, "row %.64q of table %q gets the key %.64q, which the second function of quorate.Move does not map back to the old key",
			oldKey[len(m.from.prefix):], m.from.name, newKey[len(m.to.prefix):]))
	}
	return m.place(tx, oldKey, newKey, m.to.storable(&tx.View, newKey, row))
}

// place replaces a row of the old table by one of the new table.
func (m *move) place(tx *Tx, oldKey, newKey, stored []byte) (duplicates string) {
	if _, taken := tx.get(newKey); taken {
		tx.fail(Errorf(CodeConflict, "row %.64q of table %q gets the key %.64q, which another row of table %q has",
			oldKey[len(m.from.prefix):], m.from.name, newKey[len(m.to.prefix):], m.to.name))
	}
	expiry := tx.state.Expiry(oldKey)
	tx.delete(oldKey)
	tx.set(newKey, stored)
	if expiry != 0 {
		tx.state.SetExpiry(newKey, expiry)
	}
	for _, x := range m.to.indexes {
		if rows := fillIndex(tx, x.Name, newKey, stored); rows != "" {
			duplicates = rows
		}
	}
	return duplicates
}
