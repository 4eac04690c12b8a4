package quorate

import (
	"fmt"
	"iter"
	"time"

	"github.com/quorate/quorate/internal/engine"
)

// memory is shared by the handles of consecutive calls. Only the handle of the running call uses it.
type memory struct {
	// block is the unused part of the newest block for alloc, which had blockBytes.
	block      []byte
	blockBytes int
	// readKey is for the key of GetEncoded.
	readKey []byte
}

func (v *View) ownMemory() *memory {
	if v.memory == nil {
		v.memory = new(memory)
	}
	return v.memory
}

// blockBytesMax is the largest block of memory for alloc. All of it stays in memory as long as one
// slice in it does.
const blockBytesMax = 2 << 10

// alloc returns an empty slice with room for a key or value of size bytes. It is cheaper than make,
// because several share one block of memory.
func (v *View) alloc(size int) []byte {
	m := v.ownMemory()
	if size > len(m.block) {
		if size > blockBytesMax/8 {
			return make([]byte, 0, size)
		}
		// Twice as large each time: many views need only one key.
		m.blockBytes = min(max(2*m.blockBytes, size), blockBytesMax)
		m.block = make([]byte, m.blockBytes)
	}
	room := m.block[:0:size]
	m.block = m.block[size:]
	return room
}

// get returns the value under a key of the state. It must not be modified.
func (v *View) get(key []byte) (value []byte, found bool) {
	value, found = v.state.Get(key)
	if found && v.hidden(key, value) {
		return nil, false
	}
	return value, found
}

// expiry returns when a key of the state expires. It is the zero time if it never does or does not
// exist.
func (v *View) expiry(key []byte) time.Time {
	expires := v.state.Expiry(key)
	if expires <= v.at.Time { // also if there is none
		return time.Time{}
	}
	return expires.Date(v.at.Offset)
}

// expired reports whether a key has expired: log time has reached its expiry. The state machine
// deletes expired keys, a part with each entry; until then they must not be visible. This depends
// on no clock: a key that was expired for one reader must be expired for every later leader.
func (v *View) expired(key []byte) bool {
	if v.at.NextExpiry == 0 || v.at.Time < v.at.NextExpiry {
		return false
	}
	end := v.state.Expiry(key)
	return end != 0 && end <= v.at.Time
}

// hidden reports whether a stored key no longer exists for callers: it has expired, or a migration drops it.
func (v *View) hidden(key, value []byte) bool {
	return v.expired(key) || v.migrates && v.dropped(key, value)
}

// unexpired yields the rows of a scan that are not hidden.
func (v *View) unexpired(scan iter.Seq2[[]byte, []byte]) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		for key, value := range scan {
			if !v.hidden(key, value) && !yield(key, value) {
				return
			}
		}
	}
}

// set stores a value under a key of the state. It keeps both slices.
func (t *Tx) set(key, value []byte) {
	t.checkWrite(key, value)
	t.state.Set(key, value)
}

// replace is set, but keeps the expiry of the key.
func (t *Tx) replace(key, value []byte) {
	t.checkWrite(key, value)
	if t.expired(key) {
		t.state.Set(key, value)
		return
	}
	t.state.Replace(key, value)
}

// setWithExpiry is set with an expiry. It deletes the key if that has passed.
func (t *Tx) setWithExpiry(key, value []byte, expiry time.Time) {
	if expiry.IsZero() {
		t.set(key, value)
		return
	}
	left := expiry.Sub(t.Now())
	if left <= 0 {
		t.delete(key)
		return
	}
	expires := t.at.Time.Add(left)
	if t.state.Expiry(key) == expires {
		t.replace(key, value) // setting it again would take more of the log
		return
	}
	t.set(key, value)
	t.state.SetExpiry(key, expires)
	if t.at.NextExpiry == 0 || expires < t.at.NextExpiry {
		t.at.NextExpiry = expires
	}
}

// delete deletes a key of the state, if it exists. It keeps the slice.
func (t *Tx) delete(key []byte) {
	t.checkWrite(key, nil)
	t.state.Delete(key)
}

// checkWrite ends the transaction if a write is over a limit.
func (t *Tx) checkWrite(key, value []byte) {
	t.writtenBytes += len(key) + len(value)
	if len(value) > RowBytesMax {
		t.checkRowSize(fmt.Sprintf("a row of %d bytes is", len(value)), len(value))
	}
	switch {
	case len(key) > KeyBytesMax && engine.CountedKeyBytes(key) > KeyBytesMax:
		t.fail(Errorf(CodeTooLarge, "a key of %d bytes is over the limit of %d", len(key), KeyBytesMax))
	case t.writtenBytes > TxBytesMax:
		t.fail(Errorf(CodeTooLarge, "one command writes more than %d bytes", TxBytesMax))
	}
}
