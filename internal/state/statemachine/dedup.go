package statemachine

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/state/admission"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/args"
)

// A cached reply, under its user and its call id (dedup_users.go), or under the call id alone (dedup_shared.go):
//
//	┌──────────────┬─────────────┬────────────────────┐
//	│ version u8=1 │ fingerprint │ reply              │
//	│              │ 16 bytes    │ entry.AppendReply  │
//	└──────────────┴─────────────┴────────────────────┘
//
// The fingerprint is the first half of the SHA-256 of the call without its id. The reply may be an echo of the
// arguments that the fingerprint covers, so a retry that matches the fingerprint has the missing bytes. The
// RepliesByAge space has its key under log time and revision, both big-endian, so the oldest reply comes first.

const (
	// ReplyVersion is the version of the format above.
	ReplyVersion     = 1
	fingerprintBytes = 16
	replyHeaderBytes = 1 + fingerprintBytes
	ageBytes         = 8 + 8
	// evictMin is how many replies an entry without calls evicts at most. An entry with calls
	// evicts three more keys for each of them, so eviction is faster than growth, and an hour of replies
	// that expire at once does not delay the entries after it.
	evictMin = session.DropMin
	// evictBytesMax bounds the writes of one entry for eviction.
	evictBytesMax = 1 << 20
)

// The mark that follows the age in a key of the RepliesByAge space says what the value names. The age of a reply in the Replies
// space has no mark. The marks also keep the age of a receipt apart from the age of the first call in its entry.
const (
	sessionMark     = 0
	receiptMark     = 1
	userSessionMark = 2
	userReplyMark   = 3
)

// executeOnce answers a call that carries an id. The first time it runs the call; each retry gets
// the first reply. This includes queries that share a slice with commands: run again, they would
// see later commands.
func (r *runner) executeOnce(call *quorate.Call) quorate.Reply {
	id, number := r.sessionOf(call)
	namesSession := id.name != ""
	if namesSession && bridge.Raw(call).AckedBelow > 0 {
		before := r.sessionUnits
		reply := r.executeInSession(call, id, number)
		r.admission.ChargeReply(call, r.sessionUnits-before)
		return reply
	}
	if namesSession {
		// The record has the version of the pages, in which the reply may be.
		if _, err := r.loadSession(id); err != nil {
			return quorate.Reply{Err: r.unreadable(err)}
		}
	}
	fp := r.fingerprint(call)
	if known, ok := r.lookup(call, id, number, fp); ok {
		return r.cachedReply(call, known, fp)
	}
	reply, record := r.executeFirst(call, fp)
	if record != nil {
		r.keepReply(call, record)
		r.admission.ChargeReply(call, admission.ReplyUnits(record))
	}
	r.batch.Accept()
	return reply
}

// keepReply caches the reply of a call outside a session.
func (r *runner) keepReply(call *quorate.Call, record []byte) {
	if r.idsBelongToUsers() {
		key := r.copyToBatch(r.userReplyKey(call))
		r.batch.Set(storage.UserReplies, key, record)
		r.key = append(r.ageKey(), userReplyMark)
		r.batch.Set(storage.RepliesByAge, r.key, key)
	} else {
		key := r.copyToBatch([]byte(storedID(call.ID)))
		r.batch.Set(storage.Replies, key, record)
		r.batch.Set(storage.RepliesByAge, r.ageKey(), key)
	}
	r.meta.CachedReplies++
}

// storedID returns the id under which a new reply is cached. An id is the same with and without quotes.
func storedID(id quorate.CallID) quorate.CallID { return quorate.CallID(session.Unquote(string(id))) }

// lookup returns the cached reply under the id of a call, which may also be the id of a call in a session. An
// id is the same whether or not the call acknowledges earlier ones.
func (r *runner) lookup(call *quorate.Call, id sessionID, number uint64, fp fingerprint) (record []byte, ok bool) {
	if !r.idsBelongToUsers() {
		return r.lookupShared(call.ID, id.name, number)
	}
	if r.meta.CachedReplies > 0 {
		record, ok = r.batch.Get(storage.UserReplies, r.userReplyKey(call))
	}
	if !ok && id.name != "" && r.meta.Sessions > 0 {
		record, ok = r.pagesOf(id).reply(number)
	}
	if !ok && r.mayHaveShared() {
		record, ok = r.lookupShared(call.ID, id.name, number)
		ok = ok && r.ownsShared(call, record, fp)
	}
	return record, ok
}

// executeFirst runs a call with an id for the first time. The record is the reply to cache; it is
// nil if the call was refused and left no trace.
func (r *runner) executeFirst(call *quorate.Call, fp fingerprint) (reply quorate.Reply, record []byte) {
	if err := r.admission.AdmitReply(call, r.cached()); err != nil {
		return r.refuse(err), nil
	}
	inSession := bridge.Raw(call).AckedBelow > 0
	before := r.batch.Bytes()
	if reply = r.invoke(call); r.transient {
		return reply, nil
	}
	// The size comes before the encoding: a small result may refer to one large text many times.
	size := replyHeaderBytes + entry.ReplySize(reply)
	// A larger reply than usual takes its room in the entry from the writes of its call. The limit applies to the whole
	// reply, so that a refusal does not depend on its content.
	limit := bridge.Service(r.machine.service).RowLimit()
	if size <= min(limit, quorate.RowBytesMax+callBytesMax-(r.batch.Bytes()-before)) {
		record = r.echoes.Shorten(r.wholeRecord(fp, reply), replyHeaderBytes, r.hashedArgs(call))
		return reply, r.copyToBatch(record)
	}
	op, _ := bridge.Lookup(r.machine.service, call)
	switch {
	case !op.Writes():
		// It changed nothing, so it may be answered. A retry gets an error: it must not run again
		// and see later commands.
		return reply, r.encodeReply(fp, r.refuse(quorate.Errorf(quorate.CodeTooLarge,
			"the reply was too large to keep; send the query again under another id")))
	case inSession && reply.Err != nil:
		return reply, r.encodeReply(fp, r.refuse(quorate.Errorf(quorate.CodeOf(reply.Err),
			"the call failed, and its error message was too large to keep")))
	case inSession:
		// The caller did not choose the id in order to get the reply again, so only a call whose
		// reply is lost goes without.
		return reply, r.encodeReply(fp, r.refuse(&quorate.Error{Code: quorate.CodeTooLarge, OutcomeUnknown: true,
			Message: "the call took effect, but its reply was lost and was too large to keep"}))
	}
	r.batch.Rollback()
	return r.refuse(quorate.Errorf(quorate.CodeTooLarge,
		"a reply of %d bytes is too large to keep for a call with an id", size)), nil
}

// copyToBatch copies data into memory that the batch may keep.
func (r *runner) copyToBatch(data []byte) []byte {
	return append(bridge.Handle(&r.memory).Alloc(len(data)), data...)
}

// bufBytesMax is the size up to which scratch.buf is reused.
const bufBytesMax = 64 << 10

// encodeReply returns the record of a whole reply, in memory that the batch may keep.
func (r *runner) encodeReply(fp fingerprint, reply quorate.Reply) []byte {
	return r.copyToBatch(r.wholeRecord(fp, reply))
}

// wholeRecord returns the record of a whole reply. It is valid until the next record or fingerprint is encoded.
func (r *runner) wholeRecord(fp fingerprint, reply quorate.Reply) []byte {
	if cap(r.buf) > bufBytesMax {
		r.buf = nil
	}
	r.buf = append(append(r.buf[:0], ReplyVersion), fp[:]...)
	r.buf = entry.AppendReply(r.buf, reply)
	return r.buf
}

// cachedReply decodes a record, if it belongs to a call with this fingerprint.
func (r *runner) cachedReply(call *quorate.Call, known []byte, fp fingerprint) quorate.Reply {
	if len(known) < replyHeaderBytes || known[0] != ReplyVersion {
		return quorate.Reply{Err: r.unreadable(entry.ErrNewer)}
	}
	first := fingerprint(known[1:replyHeaderBytes])
	list, matches := r.hashedArgs(call), first == fp
	if !matches {
		list, matches = r.matchWholeArgs(call, first)
	}
	// Without a match there are no arguments, so an echo fails and is never completed from another call.
	reply, err := entry.ReadStoredReply(known[replyHeaderBytes:], list)
	if !matches && (err != nil || !r.matchesFirstRelease(call, first, reply.Revision)) {
		return r.refuse(quorate.Errorf(quorate.CodeIDReused, "this call id belongs to another call"))
	}
	if err != nil {
		return quorate.Reply{Err: r.unreadable(err)}
	}
	if bridge.Raw(call).Whole && bridge.Service(r.machine.service).LacksHidden(call.Name, bridge.Call(call), reply.Value) {
		return quorate.Reply{Revision: reply.Revision, Err: errCachedWithoutHidden}
	}
	if err := reserveReply(call, &reply); err != nil {
		return quorate.Reply{Err: &quorate.Error{Code: quorate.CodeOf(err), OutcomeUnknown: true, Message: err.Error()}}
	}
	if !callreply.Hold(call, &reply) {
		return quorate.Reply{Err: callreply.ErrReplyLost}
	}
	return reply
}

var errCachedWithoutHidden = &quorate.Error{Code: quorate.CodeInternal, OutcomeUnknown: true,
	Message: "the call succeeded under an earlier release, which has not kept the hidden fields of its result: read them with a query"}

// unreadable answers a call that took effect, but whose record this release cannot decode.
func (r *runner) unreadable(err error) *quorate.Error {
	return &quorate.Error{Code: quorate.CodeInternal, OutcomeUnknown: true, Message: fmt.Sprintf("the call was answered before, but its reply cannot be decoded: %v", err)}
}

// evictReplies deletes replies that are older than the window, but no more than count.
func (r *runner) evictReplies(count int) {
	past := r.meta.Clock.Time.Add(-r.machine.limits.Window)
	if r.meta.CachedReplies+r.meta.Sessions == 0 || past <= 0 || r.oldestReply != nil && ageTime(r.oldestReply) >= past {
		return
	}
	// Start at the oldest one: deleted keys are before it, and Pebble would have to skip those
	// until a compaction removes them.
	most := r.batch.Bytes() + evictBytesMax
	for age, id := range r.batch.Scan(storage.RepliesByAge, r.oldestReply, nil).All() {
		if r.oldestReply = age; count == 0 || ageTime(age) >= past || r.batch.Bytes() > most {
			break
		}
		space := storage.Replies
		if isMarked := len(age) > ageBytes; isMarked && age[ageBytes] == userReplyMark {
			space = storage.UserReplies
		} else if isMarked {
			if count = r.evictSession(age, sessionAt(age, id), count, most); count == 0 {
				break
			}
			continue
		}
		invariant.Must(r.meta.CachedReplies > 0, "cached replies are counted")
		r.batch.Delete(storage.RepliesByAge, age)
		r.batch.Delete(space, id)
		r.meta.CachedReplies--
		count--
	}
	// The age of a session is ahead of log time, so a call that comes now will be before it.
	if r.oldestReply != nil && ageTime(r.oldestReply) > r.meta.Clock.Time {
		r.oldestReply = bytes.Clone(r.ageKey())
	}
	r.batch.Accept()
}

// ageTime returns the log time in a key of the RepliesByAge space.
func ageTime(age []byte) logtime.Time { return logtime.Time(binary.BigEndian.Uint64(age)) }

// ageKey returns the key of the running call in the RepliesByAge space. It is valid until the next
// key is encoded.
func (r *runner) ageKey() []byte { return r.ageKeyAt(r.meta.Clock.Time) }

func (r *runner) ageKeyAt(t logtime.Time) []byte {
	r.key = binary.BigEndian.AppendUint64(r.key[:0], uint64(t))
	r.key = binary.BigEndian.AppendUint64(r.key, r.revision())
	return r.key
}

// fingerprint identifies the content of a call.
type fingerprint [fingerprintBytes]byte

// fingerprint returns the fingerprint of a call.
func (r *runner) fingerprint(call *quorate.Call) fingerprint {
	return r.fingerprintWith(call, r.hashedArgs(call))
}

// hashedArgs returns the arguments that the fingerprint of a call covers.
// They leave out each empty map or slice. Stored fingerprints have this form, so it cannot change.
func (r *runner) hashedArgs(call *quorate.Call) [][]byte {
	list := bridge.Raw(call).Args
	if call.Name == args.TxnName {
		// Whether a transaction repeats its scripts depends on the size limit of its node, which may differ for a retry.
		list = args.WithoutRepeats(list, quorate.SizeLimitMax)
	}
	if !args.MayHaveEmptyCollections(list) {
		return list
	}
	var codec args.Codec
	if op, ok := bridge.Lookup(r.machine.service, call); ok {
		codec = bridge.Operation(op).Signature().Codec
	}
	if shorter, err := args.WithoutEmptyCollections(codec, list); err == nil {
		return shorter
	}
	return list
}

// fingerprintWith returns the fingerprint of a call with the given arguments.
func (r *runner) fingerprintWith(call *quorate.Call, list [][]byte) fingerprint {
	if cap(r.buf) > bufBytesMax {
		r.buf = nil
	}
	r.callBuf[0] = quorate.Call{Name: call.Name, Caller: call.Caller}
	raw := bridge.Raw(&r.callBuf[0])
	raw.Args, raw.Database = list, bridge.Raw(call).Database
	// With the user, so that no other one gets the reply; without its password, which may change.
	r.buf = append(entry.AppendCalls(r.buf[:0], r.callBuf[:]), bridge.Raw(call).Login.Caller()...)
	r.callBuf[0] = quorate.Call{}
	sum := sha256.Sum256(r.buf)
	return fingerprint(sum[:fingerprintBytes])
}
