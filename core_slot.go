package quorate

import (
	"reflect"
	"sync"

	"github.com/quorate/quorate/internal/types/codec"
)

// Slot is reusable memory for one key and one row. Typed code sets and reads the two variables directly, and the plans of
// package codec work on them in place. So a row is neither boxed nor allocated between its user and its bytes.
//
// A function that takes a slot from its caller releases it, unless it panics or returns the slot.
type coreSlot struct {
	// Key and Row point to the variables, which are zero in a new slot. Both are nil in a slot of the zero table.
	Key, Row any

	key, row reflect.Value // the same variables
	buf      []byte
	reader   codec.Reader
	pool     *sync.Pool
}

// slotBytesMax bounds the buffer that a slot keeps. Most rows fit.
const slotBytesMax = 16 << 10

func newSlot(pool *sync.Pool, keyType, rowType reflect.Type) *coreSlot {
	key, row := reflect.New(keyType), reflect.New(rowType)
	return &coreSlot{Key: key.Interface(), Row: row.Interface(), key: key.Elem(), row: row.Elem(), pool: pool}
}

// Slot returns a slot for the types of the table, which may be nil.
func (t *coreTable) Slot() *coreSlot {
	if t == nil {
		return new(coreSlot)
	}
	return t.slots.Get().(*coreSlot)
}

// Release clears the slot for its next user.
func (s *coreSlot) Release() {
	s.key.SetZero()
	s.row.SetZero()
	s.reader = codec.Reader{}
	if cap(s.buf) <= slotBytesMax {
		s.pool.Put(s)
	}
}

// stateKey returns the key in a slot as a key of the state, and checks the rights for it.
func (t *coreTable) stateKey(view *coreHandle, s *coreSlot, to access) []byte {
	s.buf = t.key.Append(append(s.buf[:0], t.prefix...), s.key)
	rowKey := append(view.alloc(len(s.buf)), s.buf...)
	view.checkRow(t, rowKey, to)
	return rowKey
}

// takeKey is stateKey, and releases the slot.
func (t *coreTable) takeKey(view *coreHandle, s *coreSlot, to access) []byte {
	rowKey := t.stateKey(view, s, to)
	s.Release()
	return rowKey
}

// takeRow returns the row in a slot as it is stored under rowKey, and releases the slot. It keeps the fields of the
// existing row that only a newer release knows, unless rowKey is nil.
func (t *coreTable) takeRow(view *coreHandle, rowKey []byte, s *coreSlot) []byte {
	var err error
	s.buf, err = t.row.Append(codec.AppendVersion(s.buf[:0], t.version), s.row, t.unknownFields(view, rowKey, &s.reader))
	if err != nil {
		view.fail(coreErrorf(coreCodeInvalid, "a row of table %s cannot be stored: %w", t.name, err))
	}
	stored := append(view.alloc(len(s.buf)), s.buf...)
	s.Release()
	return stored
}

// decodeKey returns a slot with the key of a row.
func (t *coreTable) decodeKey(view *coreHandle, rowKey []byte) *coreSlot {
	s := t.Slot()
	if rest, ok := t.key.Read(s.key, rowKey[len(t.prefix):]); !ok || len(rest) > 0 {
		view.fault("key %s of table %s is not a %s: it is damaged, or the table had a different key type", t.keyText(rowKey), t.name, t.keyType)
	}
	return s
}

// decode returns a slot with a key and its row.
func (t *coreTable) decode(view *coreHandle, rowKey, stored []byte) *coreSlot {
	s := t.decodeKey(view, rowKey)
	t.readRow(view, rowKey, stored, s)
	return s
}

// readRow decodes a row into a slot that has none.
func (t *coreTable) readRow(view *coreHandle, rowKey, stored []byte, into *coreSlot) {
	if t.version > 1 {
		stored = t.currentRow(view, rowKey, stored)
	}
	t.mustRead(view, rowKey, t.row.Read(&into.reader, stored, into.row))
}

// unknownFields returns the encoded fields of the row under rowKey that the type of its rows does not have.
func (t *coreTable) unknownFields(view *coreHandle, rowKey []byte, r *codec.Reader) []byte {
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
func (t *coreTable) mustRead(view *coreHandle, rowKey []byte, err error) {
	if err != nil {
		view.fault("row %s of table %s is not a %s: %w; a newer release wrote it, or it is damaged",
			t.keyText(rowKey), t.name, t.rowType, err)
	}
}
