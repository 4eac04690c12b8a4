package statemachine

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/args"
)

// Below level.UserReplies, all users share one space of ids: a reply is in the Replies space under its id alone, and no session
// has a user. This file finds such shared replies.
//
// Stored(v0.6.0): a raise of the level converts nothing, because a shared reply does not name its user. Shared replies and
// sessions stay until they are evicted, and are never written again. Meanwhile a retry finds its reply by the fingerprint.

// noSharedReplies is Machine.sharedUntil for a state without shared replies. It is before every log time.
const noSharedReplies = -1

// lookupShared returns the shared reply under the id of a call, whoever has made that call.
func (r *runner) lookupShared(id quorate.CallID, sessionName string, number uint64) (record []byte, ok bool) {
	if r.meta.CachedReplies > 0 {
		// Stored(v0.6.0): a cluster at level 1 has cached a reply under its id with the quotes.
		if record, ok = r.batch.Get(storage.Replies, []byte(id)); ok {
			return record, true
		}
		if stored := storedID(id); stored != id {
			record, ok = r.batch.Get(storage.Replies, []byte(stored))
		}
		if ok {
			return record, true
		}
	}
	if sessionName != "" && r.meta.Sessions > 0 {
		return r.pagesOf(sessionID{name: sessionName}).reply(number)
	}
	return nil, false
}

// ownsShared reports whether a shared reply counts as a reply to the user of a call. Any other shared reply is ignored.
func (r *runner) ownsShared(call *quorate.Call, record []byte, fp fingerprint) bool {
	raw := bridge.Raw(call)
	if raw.Guessed || len(record) < replyHeaderBytes || record[0] != ReplyVersion {
		return true // the call cannot be compared with the record, so it may be a retry
	}
	first := fingerprint(record[1:replyHeaderBytes])
	if _, matchesWhole := r.matchWholeArgs(call, first); first == fp || matchesWhole {
		return true
	}
	if reply, err := entry.ReadStoredReply(record[replyHeaderBytes:], nil); err == nil && r.matchesFirstRelease(call, first, reply.Revision) {
		return true
	}
	if r.mayBeEncodedAnew(call) || mayContainCaller(call.ID) {
		// The call may be a retry although its fingerprint differs. To refuse the call of another user is safe, and to run
		// a retry again is not.
		return true
	}
	// The record belongs to another user, or to another call of this user, and the fingerprint does not tell which. If the
	// cluster has no users and the call names no caller, there is no other user, and the reuse of the id is still refused.
	namesCaller := call.Caller != raw.Login.Caller()
	return !namesCaller && slices.Equal(r.users.Names(), []string{acl.Default})
}

// mayBeEncodedAnew reports whether the same request may have had other arguments when its reply was cached.
//
// Stored(v0.6.0): that release did not call every unmarshaler, and had defaults without pointers.
func (r *runner) mayBeEncodedAnew(call *quorate.Call) bool {
	op, ok := bridge.Lookup(r.machine.service, call)
	if !ok {
		return false // the call cannot run
	}
	info := bridge.Operation(op).Info()
	return info.UserCode&core.InArguments != 0 || args.MayDifferInV060(info.Signature.Codec, bridge.Raw(call).Args)
}

// mayContainCaller reports whether an id has the form of httpapi.CallID, a hash that covers its caller. The reply under such an
// id belongs to no other user.
//
// Stored(v0.6.0): its fingerprint still differs if a declared route has replaced a handler of that release.
func mayContainCaller(id quorate.CallID) bool {
	return len(id) == 2*sha256.Size && strings.Trim(string(id), "0123456789abcdef") == ""
}

// isAckedInShared reports whether a client has acknowledged a call while its session was shared. A late duplicate of that call
// has no cached reply, and must not run again. The name of a session is random, so the session is taken for the caller's.
func (r *runner) isAckedInShared(id sessionID, number uint64) bool {
	if !id.hasUser || !r.mayHaveShared() {
		return false
	}
	shared, err := r.loadSession(sessionID{name: id.name})
	return err != nil || number < shared.ackedBelow
}

// mayHaveShared reports whether a state of level.UserReplies may have shared replies that must still be found. It searches the
// state once, so that a call usually costs no lookup for them.
func (r *runner) mayHaveShared() bool {
	until := logtime.Time(r.machine.sharedUntil.Load())
	if until != 0 {
		return r.meta.Clock.Time <= until
	}
	until = noSharedReplies
	if r.hasShared() {
		// Each of them was written before now, and a session is kept a little longer than the window (renew).
		window := r.machine.limits.Window
		until = r.meta.Clock.Time.Add(window + window/renewals)
	}
	if r.batch.Err() != nil {
		return true // a state that cannot be read looks empty
	}
	r.machine.sharedUntil.Store(int64(until))
	return until != noSharedReplies
}

// hasShared reports whether the state has a shared reply, or a shared session of a client.
func (r *runner) hasShared() bool {
	for range r.batch.Keys(storage.Replies, nil, nil).All() {
		return true
	}
	for key := range r.batch.Keys(storage.Sessions, []byte{userSessionPrefix + 1}, nil).All() {
		if !bytes.HasPrefix(key[1:], []byte(session.NodePrefix)) {
			return true
		}
	}
	return false
}
