package migrate

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"

	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/storage"
)

// The cached replies and sessions of the new state have the formats of cluster level 1 (internal/state/statemachine). They
// differ from the old ones in four ways:
//
//   - An old error has one more text after its message, the address of the leader.
//   - An old age is time, index u64 and position u32. Today index and position are one revision.
//   - The record of a session has version 2, and such an age.
//   - An old session has a key for each reply. These stay during the replay, and then become replies under their ids.
//
// Fingerprints stay as they are: see internal/state/statemachine/stored_fingerprints.go.

const (
	replyVersion, sessionVersion = 1, 2
	fingerprintBytes             = 16
	oldAgeBytes, ageBytes        = 20, 16
	// sessionHeadBytes is the version and the acknowledged number, before the age.
	sessionHeadBytes = 1 + 8
	// positionBits is the width of the position of a call in its revision.
	positionBits = 16
)

// revisionOf returns the revision of a call in the old log.
func revisionOf(index uint64, position int) uint64 { return index<<positionBits + uint64(position) }

// convertReply converts the record of a reply, and reports whether it is valid.
func convertReply(record []byte) ([]byte, bool) {
	const kindAt, kindError = 1 + fingerprintBytes, 1
	if len(record) <= kindAt || record[0] != replyVersion {
		return nil, false
	}
	if record[kindAt] != kindError {
		return record, true
	}
	_, size := binary.Uvarint(record[kindAt+1:]) // the index
	var from int
	end := kindAt + 1 + size
	for range 3 { // code, message and leader
		if size <= 0 {
			return nil, false
		}
		var length uint64
		from = end
		length, size = binary.Uvarint(record[from:])
		if size <= 0 || length > uint64(len(record)-from-size) {
			return nil, false
		}
		end = from + size + int(length)
	}
	return slices.Concat(record[:from], record[end:]), true
}

// convertAge converts the age of a reply, or that of a session, which has one more byte.
func convertAge(age []byte) ([]byte, bool) {
	if len(age) < oldAgeBytes {
		return nil, false
	}
	revision := revisionOf(binary.BigEndian.Uint64(age[8:]), int(binary.BigEndian.Uint32(age[16:])))
	return slices.Concat(age[:8], binary.BigEndian.AppendUint64(nil, revision), age[oldAgeBytes:]), true
}

// convertSession converts the record of a session.
func convertSession(record []byte) ([]byte, bool) {
	if len(record) != sessionHeadBytes+oldAgeBytes+1 || record[0] != 1 {
		return nil, false
	}
	age, ok := convertAge(record[sessionHeadBytes:])
	return slices.Concat([]byte{sessionVersion}, record[1:sessionHeadBytes], age), ok
}

// sessionKey returns the key of a reply in a session. Number 0 is the session itself.
func sessionKey(name string, number uint64) []byte {
	return binary.BigEndian.AppendUint64(append([]byte{byte(len(name))}, name...), number)
}

// convertSessions moves the replies of sessions under their ids, where a retry looks first. They are kept for one
// more window.
func convertSessions(ctx context.Context, store *storage.Store) error {
	w := newWriter(store)
	defer w.release()
	for from, more := []byte(nil), true; more; {
		more = false
		for key, record := range w.batch.Scan(storage.Sessions, from, nil).All() {
			if w.batch.Bytes() >= batchBytesMax {
				from, more = bytes.Clone(key), true
				break
			}
			name, number := key[1:len(key)-8], binary.BigEndian.Uint64(key[len(key)-8:])
			if number == 0 {
				continue
			}
			id := []byte(session.ID(string(name), number))
			w.meta.Revision++ // makes the age unique
			w.batch.Delete(storage.Sessions, key)
			w.batch.Set(storage.Replies, id, record)
			w.batch.Set(storage.RepliesByAge, ageOf(w.meta.Clock.Time, w.meta.Revision), id)
			w.meta.Sessions--
			w.meta.CachedReplies++
		}
		if err := w.commit(); err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}
