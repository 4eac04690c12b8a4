package core

import (
	"fmt"
	"iter"
	"time"

	"github.com/quorate/quorate/internal/base/logtime"
)

// ReadState is the ordered key space that a query reads. Returned slices must not be modified and
// stay valid.
type ReadState interface {
	// Get returns the value of a key, and whether it exists.
	Get(key []byte) (value []byte, found bool)
	// Scan yields keys and values in order from start (inclusive) to end (exclusive). A nil end
	// means no upper bound.
	Scan(start, end []byte) iter.Seq2[[]byte, []byte]
	// ScanBackward yields the same in descending order.
	ScanBackward(start, end []byte) iter.Seq2[[]byte, []byte]
	// Expiry returns the log time at which a key expires, 0 if it does not exist or has no
	// expiry.
	Expiry(key []byte) logtime.Time
}

// KeyScanner is a ReadState that can scan its keys without reading their values.
type KeyScanner interface {
	// ScanKeys yields the keys of Scan. The values beside them mean nothing.
	ScanKeys(start, end []byte) iter.Seq2[[]byte, []byte]
}

// ScanKeys calls KeyScanner.ScanKeys if a state has it, and otherwise Scan.
func ScanKeys(state ReadState, start, end []byte) iter.Seq2[[]byte, []byte] {
	if keys, ok := state.(KeyScanner); ok {
		return keys.ScanKeys(start, end)
	}
	return state.Scan(start, end)
}

// AheadScanner is a State that can read the keys of a long scan on another processor.
type AheadScanner interface {
	// ScanAhead yields the same as Scan.
	ScanAhead(start, end []byte) iter.Seq2[[]byte, []byte]
}

// State is an ordered key space that a command can write. It retains the slices passed to Set.
//
// A scan shows the newest value of a key that is written during the scan. It does not show keys
// that are added during the scan, even if they existed and were deleted before.
type State interface {
	ReadState
	// Set stores a value without an expiry.
	Set(key, value []byte)
	// Replace stores a value and keeps the expiry.
	Replace(key, value []byte)
	// SetExpiry sets the log time at which an existing key expires; 0 removes the expiry.
	SetExpiry(key []byte, end logtime.Time)
	// Delete deletes a key and its expiry.
	Delete(key []byte)
	// Savepoint returns a function that undoes all later writes. If several savepoints are
	// open, only the newest one may be restored.
	Savepoint() (restore func())
}

// RecordingState is the State of a waiter, or of a transaction on a follower, which must run again if what it has read changes.
type RecordingState interface {
	// Unrecorded returns the same state for reads that cause no such run.
	Unrecorded() ReadState
}

func (h *Handle) unrecordedState() ReadState {
	if recording, ok := h.state.(RecordingState); ok {
		return recording.Unrecorded()
	}
	return h.state
}

// checkedState returns the state in which to check a row that is being written. The leader validates such a read of a follower.
// A trigger has not asked for the row, so its own write must not wake it.
func (h *Handle) checkedState() ReadState {
	if h.at.Optimistic {
		return h.state
	}
	return h.unrecordedState()
}

// KeyChange is a key with its values before and after some writes; nil if it has none.
type KeyChange struct{ Key, Old, New []byte }

// memory is shared by the handles of consecutive calls. Only the handle of the running call uses it.
type memory struct {
	// block is the unused part of the newest block for alloc, which had blockBytes.
	block      []byte
	blockBytes int
	// readKey is for the key of GetEncoded.
	readKey []byte
	// attached is nil until a service with package lease writes a row.
	attached *attachedTables
	// spareRow is nil, or the first of the rows that earlier writes have finished with: see recycle.
	spareRow *indexedRow
	// foundReady has the indexes whose ready marks the writes of the running transaction have found, so that each costs one lookup.
	// The handles of nested calls share it. Undoing a savepoint can only bring a mark back.
	foundReady []*Index
}

func (h *Handle) ownMemory() *memory {
	if h.memory == nil {
		h.memory = new(memory)
	}
	return h.memory
}

// blockBytesMax is the largest block of memory for alloc. All of it stays in memory as long as one
// slice in it does.
const blockBytesMax = 2 << 10

// alloc returns an empty slice with room for a key or value of size bytes. It is cheaper than make,
// because several share one block of memory.
func (h *Handle) alloc(size int) []byte {
	m := h.ownMemory()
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
func (h *Handle) get(key []byte) (value []byte, found bool) {
	value, found = h.state.Get(key)
	if found && h.hidden(key, value) {
		return nil, false
	}
	return value, found
}

// expiry returns when a key of the state expires, by the wall clocks. It is the zero time if it never does or does not
// exist.
func (h *Handle) expiry(key []byte) time.Time {
	expires := h.state.Expiry(key)
	if expires <= h.at.Time { // also if there is none
		return time.Time{}
	}
	return h.wallDate(expires)
}

// expired reports whether a key has expired: log time has reached its expiry. The state machine
// deletes expired keys, a part with each entry; until then they must not be visible. This depends
// on no clock: a key that was expired for one reader must be expired for every later leader.
func (h *Handle) expired(key []byte) bool {
	if h.at.NextExpiry == 0 || h.at.Time < h.at.NextExpiry {
		return false
	}
	end := h.state.Expiry(key)
	return end != 0 && end <= h.at.Time
}

// hidden reports whether a stored key no longer exists for callers: it has expired, or a migration drops it.
func (h *Handle) hidden(key, value []byte) bool {
	return h.expired(key) || h.migrates && h.dropped(key, value)
}

// unexpired yields the rows of a scan that are not hidden.
func (h *Handle) unexpired(scan iter.Seq2[[]byte, []byte]) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		for key, value := range scan {
			if !h.hidden(key, value) && !yield(key, value) {
				return
			}
		}
	}
}

// set stores a value under a key of the state. It keeps both slices.
func (h *Handle) set(key, value []byte) {
	h.checkWrite(key, value)
	h.writable.Set(key, value)
	h.noteOutput(key, value)
}

// replace is set, but keeps the expiry of the key.
func (h *Handle) replace(key, value []byte) {
	h.checkWrite(key, value)
	if h.expired(key) {
		h.writable.Set(key, value)
	} else {
		h.writable.Replace(key, value)
	}
	h.noteOutput(key, value)
}

// setWithExpiry is set with an expiry by the wall clocks. It deletes the key if that has passed.
func (h *Handle) setWithExpiry(key, value []byte, expiry time.Time) {
	if expiry.IsZero() {
		h.set(key, value)
		return
	}
	left := expiry.Sub(h.wallNow())
	if left <= 0 {
		h.delete(key)
		return
	}
	expires := h.at.Time.Add(left)
	if h.state.Expiry(key) == expires {
		h.replace(key, value) // setting it again would take more of the log
		return
	}
	h.set(key, value)
	h.writable.SetExpiry(key, expires)
	if h.at.NextExpiry == 0 || expires < h.at.NextExpiry {
		h.at.NextExpiry = expires
	}
}

// delete deletes a key of the state, if it exists. It keeps the slice.
func (h *Handle) delete(key []byte) {
	h.checkWrite(key, nil)
	h.writable.Delete(key)
}

// checkWrite precedes each write, and ends the transaction if that is over a limit.
func (h *Handle) checkWrite(key, value []byte) {
	h.writtenBytes += len(key) + len(value)
	if h.scheduled != nil {
		h.scheduled.noteWrite(key, value)
	}
	if len(value) > RowBytesMax {
		h.checkRowSize(fmt.Sprintf("a row of %d bytes is", len(value)), len(value))
	}
	switch {
	case len(key) > KeyBytesMax && CountedKeyBytes(key) > KeyBytesMax:
		h.fail(Errorf(CodeTooLarge, "a key of %d bytes is over the limit of %d", len(key), KeyBytesMax))
	case h.writtenBytes > TxBytesMax:
		h.fail(Errorf(CodeTooLarge, "one command writes more than %d bytes", TxBytesMax))
	}
}

// Alloc is alloc for code that users may call with a handle that has ended. Its memory then belongs to the next call.
func (h *Handle) Alloc(size int) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ended.Load() {
		return make([]byte, 0, size)
	}
	return h.alloc(size)
}
