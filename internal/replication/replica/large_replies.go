package replica

import (
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/types/packed"
)

const (
	// largeReplyBytes is the size from which a reply may be too large for the cache in the state.
	largeReplyBytes = quorate.ArgsBytesMax
	// largeReplyTime is for how long such a reply is kept. The longest attempt of a client takes as long.
	largeReplyTime = time.Minute
)

// largeReplies keeps, in the memory of the leader, the committed replies to calls of sessions that the state cannot cache. Clients
// and followers retry an attempt that is merely slow, and the state can tell the retry only that the reply is lost.
type largeReplies struct {
	// bytesMax bounds the replies, except that the newest is always kept.
	bytesMax int

	// mu guards the fields below.
	mu    sync.Mutex
	kept  []*largeReply // the oldest first
	bytes int
}

// largeReply is the first reply to the call with an id.
type largeReply struct {
	id    quorate.CallID
	reply quorate.Reply
	bytes int
	// expiry is set while the reply is kept.
	expiry *time.Timer
}

// largeAmong returns the large replies to the first calls.
func largeAmong(calls []quorate.Call, replies []quorate.Reply) (large []*largeReply) {
	for i := range replies {
		if bridge.Raw(&calls[i]).AckedBelow == 0 {
			continue
		}
		if bytes := packed.Memory(replies[i].Value); bytes >= largeReplyBytes {
			large = append(large, &largeReply{id: calls[i].ID, reply: replies[i], bytes: bytes})
		}
	}
	return large
}

// keep adds a reply whose entry is committed.
func (l *largeReplies) keep(r *largeReply) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.kept) > 0 && l.bytes+r.bytes > l.bytesMax {
		l.drop(l.kept[0])
	}
	l.kept = append(l.kept, r)
	l.bytes += r.bytes
	r.expiry = time.AfterFunc(largeReplyTime, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.drop(r)
	})
}

// drop forgets a reply, if it is kept. The caller holds mu.
func (l *largeReplies) drop(r *largeReply) {
	if at := slices.Index(l.kept, r); at >= 0 {
		r.expiry.Stop()
		l.kept = slices.Delete(l.kept, at, at+1)
		l.bytes -= r.bytes
		r.reply = quorate.Reply{} // a stopped timer may refer to r for a while
	}
}

// restore replaces each error that the state has cached instead of a reply by that reply, if it is kept and fits the message to
// the caller. Such an error has the revision of the reply, and the state has checked that the call is the same.
func (l *largeReplies) restore(calls []quorate.Call, replies []quorate.Reply) {
	for i := range replies {
		if quorate.CodeOf(replies[i].Err) != quorate.CodeTooLarge {
			continue
		}
		first, ok := l.find(calls[i].ID, replies[i].Revision)
		budget := bridge.Raw(&calls[i]).Budget
		switch {
		case !ok, budget != nil && !budget.Take(entry.ReplySize(first)):
		case callreply.Hold(&calls[i], &first):
			replies[i] = first
		default:
			replies[i] = quorate.Reply{Err: callreply.ErrReplyLost} // which a client retries
		}
	}
}

// errReplyOnLeader makes a client of any release retry.
var errReplyOnLeader = &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true,
	Message: "the call took effect, but its large reply has not arrived from the leader"}

// leaderMayRestore reports whether the state of this node has cached only that the reply to a call is lost, while another attempt
// may get that reply from the leader. failure is the error of this attempt.
func leaderMayRestore(call *quorate.Call, failure, cached error) bool {
	return bridge.Raw(call).AckedBelow > 0 && quorate.Retryable(failure, true) &&
		quorate.CodeOf(cached) == quorate.CodeTooLarge && quorate.OutcomeUnknown(cached)
}

func (l *largeReplies) find(id quorate.CallID, revision uint64) (quorate.Reply, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.kept {
		if r.id == id && r.reply.Revision == revision {
			return r.reply, true
		}
	}
	return quorate.Reply{}, false
}
