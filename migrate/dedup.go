package migrate

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/storage"
)

// Whether a call with an id took effect depended on which replies release v0.1.0 had at that moment, and on how many.
// So the replay keeps and evicts them by the rules of that release (internal/machine/once.go and session.go in it).

const (
	window = time.Hour
	// repliesMax is the number of replies and keys of sessions from which a new id was refused.
	repliesMax = 1 << 20
	// evictMin is how many keys one step evicts at most, besides two for each call of an entry.
	evictMin = 1 << 10
	// ackStep is by how much a session must acknowledge before its replies are deleted, unless it is due for one of
	// its renewals in a window.
	ackStep, renewals = 32, 16
)

// once replays a call with an id, whose arguments have their old form.
func (r *replayer) once(call *quorate.Call) error {
	id, acked := []byte(call.ID), bridge.Raw(call).AckedBelow
	name, number, numbered := session.ParseID(string(id))
	record, known := r.batch.Get(storage.Replies, id)
	if !known && numbered {
		record, known = r.batch.Get(storage.Sessions, sessionKey(name, number))
	}
	inSession := numbered && acked > 0
	if inSession {
		s := r.loadSession(name)
		if number < s.acked {
			return nil
		}
		if known || s.age != nil || !r.isFull() {
			r.acknowledge(s, acked)
		}
	}
	if known {
		r.answerBytes += len(record)
		return nil
	}
	if r.isFull() {
		return nil
	}
	record, err := r.first(call)
	switch {
	case err != nil || record == nil:
	case inSession:
		r.batch.Set(storage.Sessions, sessionKey(name, number), record)
		r.meta.Sessions++
	default:
		r.batch.Set(storage.Replies, id, record)
		r.batch.Set(storage.RepliesByAge, r.age(), id)
		r.meta.CachedReplies++
	}
	return err
}

func (r *replayer) isFull() bool { return r.meta.CachedReplies+r.meta.Sessions >= repliesMax }

// first runs a call with a new id, and returns the record of its reply; nil if the call was refused.
func (r *replayer) first(call *quorate.Call) ([]byte, error) {
	result, err := r.run(call)
	if err != nil || result.refused {
		return nil, err
	}
	sum := sha256.Sum256(entry.AppendCalls(nil, []quorate.Call{bridge.NewCall(call.Name, bridge.Raw(call).Args)}))
	head := append([]byte{replyVersion}, sum[:fingerprintBytes]...)
	record := entry.AppendReply(slices.Clone(head), result.Reply)
	switch {
	case len(record) <= quorate.RowBytesMax:
		return record, nil
	case result.writes:
		r.batch.Rollback()
		return nil, nil
	}
	tooLarge := quorate.Errorf(quorate.CodeTooLarge, "the reply was too large to keep; send the query again under another id")
	return entry.AppendReply(head, quorate.Reply{Revision: r.index, Err: tooLarge}), nil
}

// sessionRecord is what the state keeps of a session.
type sessionRecord struct {
	name  string
	acked uint64
	age   []byte // nil for a new session
}

func (r *replayer) loadSession(name string) sessionRecord {
	record, found := r.batch.Get(storage.Sessions, sessionKey(name, 0))
	if !found {
		return sessionRecord{name: name}
	}
	return sessionRecord{name, binary.LittleEndian.Uint64(record[1:]), record[sessionHeadBytes:]}
}

// acknowledge deletes the replies of a session below a number and renews its age, from time to time.
func (r *replayer) acknowledge(s sessionRecord, below uint64) {
	if s.age != nil && timeOf(s.age) > r.meta.Clock.Time.Add(-window/renewals) && below < s.acked+ackStep {
		return
	}
	before := r.batch.Bytes()
	if below > s.acked {
		s.acked, _ = r.deleteReplies(s.name, max(s.acked, 1), below, evictMin)
	}
	if s.age == nil {
		r.meta.Sessions++
	} else {
		r.batch.Delete(storage.RepliesByAge, s.age)
	}
	age := append(r.age(), 0)
	r.batch.Set(storage.Sessions, sessionKey(s.name, 0), append(binary.LittleEndian.AppendUint64([]byte{sessionVersion}, s.acked), age...))
	r.batch.Set(storage.RepliesByAge, age, []byte(s.name))
	r.batch.Accept()
	r.uncountedBytes += r.batch.Bytes() - before
}

// deleteReplies deletes up to most replies of a session, from one number up to another. It returns the number of the
// first reply that is left, or end, and how many it has deleted.
func (r *replayer) deleteReplies(name string, first, end uint64, most int) (left uint64, deleted int) {
	for key := range r.batch.Scan(storage.Sessions, sessionKey(name, first), sessionKey(name, end)).All() {
		if deleted == most {
			return binary.BigEndian.Uint64(key[len(key)-8:]), deleted
		}
		r.batch.Delete(storage.Sessions, key)
		r.meta.Sessions--
		deleted++
	}
	return end, deleted
}

// evict deletes up to count replies and keys of sessions that are older than the window.
func (r *replayer) evict(count int) {
	past := r.meta.Clock.Time.Add(-window)
	if r.oldest != nil && timeOf(r.oldest) >= past {
		return
	}
	for age, id := range r.batch.Scan(storage.RepliesByAge, r.oldest, nil).All() {
		r.oldest = age
		if count == 0 || timeOf(age) >= past {
			return
		}
		if len(age) == ageBytes {
			r.batch.Delete(storage.Replies, id)
			r.meta.CachedReplies--
		} else {
			const end = 1<<64 - 1
			left, deleted := r.deleteReplies(string(id), 1, end, count-1)
			if left != end {
				return
			}
			r.batch.Delete(storage.Sessions, sessionKey(string(id), 0))
			r.meta.Sessions--
			count -= deleted
		}
		r.batch.Delete(storage.RepliesByAge, age)
		count--
	}
}

// age returns the age of the running call.
func (r *replayer) age() []byte { return ageOf(r.meta.Clock.Time, revisionOf(r.index, r.position)) }

func ageOf(t logtime.Time, revision uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(t)), revision)
}

func timeOf(age []byte) logtime.Time { return logtime.Time(binary.BigEndian.Uint64(age)) }
