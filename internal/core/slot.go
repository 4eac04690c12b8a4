package core

import (
	"reflect"
	"sync"

	"github.com/quorate/quorate/internal/types/codec"
)

// Slot is reusable memory for one key and one row. Typed code sets and reads the two variables directly, and the plans of
// package codec work on them in place. So a row is neither boxed nor allocated between its user and its bytes.
//
// An exported method that takes a slot releases it, unless it returns the slot. After a failure it is left to the garbage collector.
type Slot struct {
	// Key and Row point to the variables, which are zero in a new slot. Both are nil in a slot of the zero table.
	Key, Row any

	key, row reflect.Value // the same variables
	buf      []byte
	reader   codec.Reader
	pool     *sync.Pool
	// position is the key of the state at which a scan has found the row, and storedBytes the size of the row there.
	position    []byte
	storedBytes int
	// isRepeat means that the scan has yielded the row at an earlier position, and that the slot may be empty: see repeats.
	isRepeat bool
}

// slotBytesMax bounds the buffer that a slot keeps. Nearly all rows fit. A larger row is copied dozens of times while a new
// buffer grows to its size.
const slotBytesMax = 128 << 10

// newSlotPool returns a pool of *Slot.
func newSlotPool(keyType, rowType reflect.Type) *sync.Pool {
	pool := new(sync.Pool)
	pool.New = func() any {
		key, row := reflect.New(keyType), reflect.New(rowType)
		return &Slot{Key: key.Interface(), Row: row.Interface(), key: key.Elem(), row: row.Elem(), pool: pool}
	}
	return pool
}

// Slot returns a slot for the types of the table, which may be nil.
func (t *Table) Slot() *Slot {
	if t == nil {
		return new(Slot)
	}
	return t.slots.Get().(*Slot)
}

// Release clears the slot for its next user.
func (s *Slot) Release() {
	s.clear()
	s.reader, s.position, s.isRepeat = codec.Reader{}, nil, false
	if cap(s.buf) <= slotBytesMax {
		s.pool.Put(s)
	}
}

// clear makes the key and the row zero.
func (s *Slot) clear() {
	s.key.SetZero()
	s.row.SetZero()
}

// stateKey returns the key in a slot as a key of the state, and checks the rights for it.
func (t *Table) stateKey(view *Handle, s *Slot, to access) []byte {
	s.buf = t.key.Append(append(s.buf[:0], t.prefix...), s.key)
	rowKey := append(view.alloc(len(s.buf)), s.buf...)
	view.checkRow(t, rowKey, to)
	return rowKey
}

// takeKey is stateKey, and releases the slot.
func (t *Table) takeKey(view *Handle, s *Slot, to access) []byte {
	rowKey := t.stateKey(view, s, to)
	s.Release()
	return rowKey
}

// takeRow returns the row in a slot as it is stored under rowKey, and releases the slot. It keeps the fields of the
// existing row that only a newer release knows, unless rowKey is nil.
func (t *Table) takeRow(view *Handle, rowKey []byte, s *Slot) []byte {
	var err error
	s.buf, err = t.row.Append(codec.AppendVersion(s.buf[:0], t.version), s.row, t.unknownFields(view, rowKey, &s.reader))
	if err == nil && t.hasDates {
		err = t.checkDates(view, s)
	}
	if err != nil {
		view.fail(Errorf(CodeInvalid, "a row of table %s cannot be stored: %w", t.name, err))
	}
	stored := append(view.alloc(len(s.buf)), s.buf...)
	s.Release()
	return stored
}

// decodeKey returns a slot with the key of a row.
func (t *Table) decodeKey(view *Handle, rowKey []byte) *Slot {
	s := t.Slot()
	if !t.readKey(rowKey, s) {
		t.failKey(view, rowKey)
	}
	return s
}

// readKey decodes the key of a row into a slot, and reports whether it is valid.
func (t *Table) readKey(rowKey []byte, into *Slot) bool {
	rest, ok := t.key.Read(into.key, rowKey[len(t.prefix):])
	return ok && len(rest) == 0
}

func (t *Table) failKey(view *Handle, rowKey []byte) {
	view.fault("key %s of table %s is not a %s: it is damaged, or the table had a different key type", t.keyText(rowKey), t.name, t.keyType)
}

// decode returns a slot with a key and its row.
func (t *Table) decode(view *Handle, rowKey, stored []byte) *Slot {
	s := t.decodeKey(view, rowKey)
	t.readRow(view, rowKey, stored, s)
	s.position = rowKey
	s.storedBytes = len(rowKey) + len(stored)
	return s
}

// decodeInPlace is decode for a row that only the functions of indexes see. Its strings share the memory of stored.
func (t *Table) decodeInPlace(view *Handle, rowKey, stored []byte) *Slot {
	s := t.decodeKey(view, rowKey)
	s.reader.InPlace = true
	t.readRow(view, rowKey, stored, s)
	return s
}

// readRow decodes a row into a slot that has none.
func (t *Table) readRow(view *Handle, rowKey, stored []byte, into *Slot) {
	if t.version > 1 {
		stored = t.currentRow(view, rowKey, stored)
	}
	t.mustRead(view, rowKey, t.row.Read(&into.reader, stored, into.row))
}

// unknownFields returns the encoded fields of the row under rowKey that the type of its rows does not have.
func (t *Table) unknownFields(view *Handle, rowKey []byte, r *codec.Reader) []byte {
	if !t.row.Grows() || rowKey == nil {
		return nil
	}
	stored, found := view.get(rowKey)
	if !found {
		return nil
	}
	if t.version > 1 {
		var version int
		if version, stored = codec.SplitVersion(stored); version < t.version {
			return nil
		}
	}
	unknown, err := t.row.Unknown(r, stored)
	t.mustRead(view, rowKey, err)
	return unknown
}

// mustRead fails if the row under rowKey could not be read.
func (t *Table) mustRead(view *Handle, rowKey []byte, err error) {
	if err != nil {
		view.fault("row %s of table %s is not a %s: %w; a newer release wrote it, or it is damaged",
			t.keyText(rowKey), t.name, t.rowType, err)
	}
}
