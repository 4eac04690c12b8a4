package core

import (
	"iter"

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

// KeyChange is a key with its values before and after some writes; nil if it has none.
type KeyChange struct{ Key, Old, New []byte }
