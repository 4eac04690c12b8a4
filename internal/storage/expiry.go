package storage

import (
	"encoding/binary"

	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/calls/entry"
)

// A key of the Data space that expires has two more keys. The first tells when it expires, the
// second finds the keys that expire next:
//
//	Expiry       key                            -> log time of expiry, i64 big-endian
//	ExpiryQueue  log time, i64 big-endian, key  -> nothing
//
// Example: "hits" expires at log time 1000 (0x3e8):
//
//	65 68 69 74 73                          -> 00 00 00 00 00 00 03 e8
//	71 00 00 00 00 00 00 03 e8 68 69 74 73  -> nothing
//
// Either both are there or neither is. Keys that do not expire cost nothing: ExpiryStats tells when
// neither space has to be read.

// expiryBytes is the size of a log time in either space.
const expiryBytes = 8

// ExpiryStats describes the keys of a state that expire.
type ExpiryStats struct {
	// ExpiringKeys is the number of keys that expire.
	ExpiringKeys uint64
	// NextExpiry is a lower bound of the log time at which the next key expires; 0 if none does.
	NextExpiry logtime.Time
}

// add counts one more key.
func (e *ExpiryStats) add(end logtime.Time) {
	e.ExpiringKeys++
	if e.NextExpiry == 0 || end < e.NextExpiry {
		e.NextExpiry = end
	}
}

// remove counts one key less.
func (e *ExpiryStats) remove() {
	invariant.Must(e.ExpiringKeys > 0, "every key that expires is counted")
	if e.ExpiringKeys--; e.ExpiringKeys == 0 {
		e.NextExpiry = 0
	}
}

// ExpiryStats describes the state with the writes of the batch.
func (b *Batch) ExpiryStats() ExpiryStats { return b.expiryStats }

// Expiry returns the log time at which a key of the Data space expires; 0 if it does not expire or
// does not exist.
func (b *Batch) Expiry(key []byte) logtime.Time {
	if b.expiryStats.ExpiringKeys == 0 {
		return 0
	}
	value, _ := b.Get(Expiry, key)
	return ExpiryOf(value)
}

// SetExpiry sets the log time at which a key of the Data space expires; 0 means never.
func (b *Batch) SetExpiry(key []byte, end logtime.Time) {
	before := b.Expiry(key)
	if before == end {
		return
	}
	if before != 0 {
		b.Delete(ExpiryQueue, queueKey(before, key))
		b.expiryStats.remove()
	}
	if end == 0 {
		b.Delete(Expiry, key)
		return
	}
	b.Set(Expiry, key, binary.BigEndian.AppendUint64(nil, uint64(end)))
	b.Set(ExpiryQueue, queueKey(end, key), nil)
	b.expiryStats.add(end)
}

// expireBytesMax is the maximum size of the writes of one DeleteExpired: keys are up to 4 KiB long,
// and each is in three spaces.
const expireBytesMax = 1 << 20

// DeleteExpired deletes the keys that have expired at a log time, at most count of them, and returns
// how many.
func (b *Batch) DeleteExpired(now logtime.Time, count int) (deleted int) {
	if b.expiryStats.NextExpiry == 0 || now < b.expiryStats.NextExpiry {
		return 0
	}
	// Start at Next: Pebble would have to skip the deleted keys before it, until a compaction has
	// removed them.
	most := b.bytes + expireBytesMax
	for queued := range b.Scan(ExpiryQueue, queueKey(b.expiryStats.NextExpiry, nil), nil).All() {
		end, key := SplitQueueKey(queued)
		if b.expiryStats.NextExpiry = end; end > now || count == 0 || b.bytes > most {
			break
		}
		b.put(Data, key, nil, true).expired = true
		b.put(Expiry, key, nil, true).expired = true
		b.Delete(ExpiryQueue, queued)
		b.expired = append(binary.AppendUvarint(b.expired, uint64(len(queued))), queued...)
		b.lastExpiry = end
		b.expiryStats.remove()
		count--
		deleted++
	}
	return deleted
}

// ExpiredKeys returns the keys of the ExpiryQueue space that DeleteExpired has deleted, each after its length, and their
// newest expiry. A rollback does not change the result.
func (b *Batch) ExpiredKeys() (queued []byte, last logtime.Time) { return b.expired, b.lastExpiry }

// AnyExpiry reports whether a stored key expires after one log time, and at or before another.
func (b *Batch) AnyExpiry(after, until logtime.Time) bool {
	next := b.expiryStats.NextExpiry
	if next == 0 || until < next {
		return false
	}
	for queued := range b.Scan(ExpiryQueue, queueKey(max(next, after+1), nil), nil).All() {
		return ExpiryOf(queued) <= until
	}
	return false
}

// NextExpiry returns the log time at which the next key expires; 0 if none does.
func (v *View) NextExpiry() logtime.Time {
	if v.meta.ExpiringKeys == 0 {
		return 0
	}
	queue := v.scan(ExpiryQueue, queueKey(v.meta.NextExpiry, nil), nil, ascending)
	defer queue.close()
	first, _ := queue.next()
	return ExpiryOf(first.key)
}

// Expiry returns the log time at which a key of the Data space expires; 0 if it does not expire or
// does not exist.
func (v *View) Expiry(key []byte) logtime.Time {
	if v.meta.ExpiringKeys == 0 {
		return 0
	}
	value, _ := v.get(Expiry, key)
	return ExpiryOf(value)
}

// ExpiredKey returns the key of the Data space that has expired, if a write of an entry with a log time says so.
func ExpiredKey(w *entry.Write, now logtime.Time) (key []byte, ok bool) {
	if Space(w.Key[0]) != ExpiryQueue || !w.Deleted || len(w.Key) <= expiryBytes || ExpiryOf(w.Key[1:]) > now {
		return nil, false
	}
	return w.Key[1+expiryBytes:], true
}

// queueKey returns a key of the ExpiryQueue space.
func queueKey(end logtime.Time, key []byte) []byte {
	queued := make([]byte, 0, expiryBytes+len(key))
	return append(binary.BigEndian.AppendUint64(queued, uint64(end)), key...)
}

// SplitQueueKey returns the two parts of a key of the ExpiryQueue space.
func SplitQueueKey(queued []byte) (end logtime.Time, key []byte) {
	return ExpiryOf(queued), queued[expiryBytes:]
}

// ExpiryOf returns the log time in a value of the Expiry space, or at the start of a key of the
// ExpiryQueue space; 0 if data is empty.
func ExpiryOf(data []byte) logtime.Time {
	if len(data) < expiryBytes {
		return 0
	}
	return logtime.Time(binary.BigEndian.Uint64(data))
}
