package core

import (
	"iter"
	"reflect"
)

// Scan is the rows of a range, as a part of a handle. The zero Scan, of a handle that had ended, has none.
type Scan struct {
	view *Handle
	// rows yields slots, which its loop releases. It runs while the handle is locked, and is nil for an empty range.
	rows iter.Seq[*Slot]
}

// Each calls yield with each row, until that returns false. yield runs without the lock, and must not keep the slot.
func (s Scan) Each(yield func(*Slot) bool) {
	if s.view == nil {
		return
	}
	locked := true
	defer func() {
		if locked {
			s.view.unlock(recover())
		}
	}()
	if !s.view.enter() || s.rows == nil {
		return
	}
	s.rows(func(row *Slot) bool {
		locked = false
		s.view.mu.Unlock()
		more := yield(row)
		row.Release()
		locked = true
		if !more {
			s.view.mu.Lock()
			return false
		}
		return s.view.enter()
	})
}

// ScanState returns a range of the state, with keys and rows of type []byte.
func (h *Handle) ScanState(start, end []byte) (rows Scan) {
	h.use(func() { rows = h.scanBytes(h.state.Scan(start, end), 0) })
	return rows
}

var bytesSlots = newSlotPool(reflect.TypeFor[[]byte](), reflect.TypeFor[[]byte]())

// scanBytes returns a scan of the state as it is stored, without the first bytes of each key.
func (h *Handle) scanBytes(stored iter.Seq2[[]byte, []byte], prefixBytes int) Scan {
	return Scan{h, func(yield func(*Slot) bool) {
		stored(func(key, value []byte) bool {
			s := bytesSlots.Get().(*Slot)
			*s.Key.(*[]byte), *s.Row.(*[]byte) = key[prefixBytes:], value
			return yield(s)
		})
	}}
}
