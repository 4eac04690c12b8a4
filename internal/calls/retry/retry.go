// Package retry decides the outcome of calls that are attempted more than once, and which of them
// may be attempted again. Clients and nodes share it.
//
// It keeps one promise: "surely not applied" and "outcome unknown" are never confused.
//
//   - An attempt whose reply was lost leaves the outcome unknown, unless the call surely never left
//     this process.
//   - The outcome of a call is that of all its attempts. That the last one was refused says nothing
//     about an earlier one that may still take effect.
//   - A call of unknown outcome is attempted again only if that cannot apply it twice: it has an
//     id, or only reads.
//   - Calls take effect in their order. None is attempted again before one that may have been
//     applied, and none after one whose outcome stays unknown.
//
// How an attempt is made, how long it may take and how long to wait before the next one is left to
// the caller:
//
//	attempts := policy.Start(calls)
//	for len(attempts.Pending()) > 0 {
//		if attempts.Record(try(attempts.Pending())) && !wait() {
//			attempts.GiveUp()
//		}
//	}
//	return attempts.Replies()
package retry

import (
	"slices"

	"github.com/quorate/quorate"
)

// Policy says which calls may be attempted again. The zero value retries what no node could serve.
type Policy struct {
	// Writes reports whether a call may write. If it is nil every call may.
	Writes func(*quorate.Call) bool
	// Nodes is how many nodes a client can ask, and 0 in a node. A client also retries what a node
	// refuses because it is overloaded or faulty: another node, or the same one later,
	// may serve the call.
	Nodes int
}

func (p *Policy) writes(call *quorate.Call) bool { return p.Writes == nil || p.Writes(call) }

// Repeatable reports whether to run a call twice has the effect of running it once.
func (p *Policy) Repeatable(call *quorate.Call) bool { return call.ID != "" || !p.writes(call) }

// Start returns the attempts at calls, none of which has been made.
func (p *Policy) Start(calls []quorate.Call) Attempts {
	return Attempts{policy: p, pending: calls}
}

// Attempts collects the replies to a slice of calls over any number of attempts.
type Attempts struct {
	policy *Policy
	// replies are final. They belong to the calls before pending.
	replies []quorate.Reply
	pending []quorate.Call
	// past is what earlier attempts at the pending calls came to; nil before the second attempt.
	past []past
	// refused are the replies of the last attempt to the first pending calls.
	refused []quorate.Reply
	count   int
}

// past is what earlier attempts at one call came to.
type past struct {
	// unknown is set once an attempt may have applied the call, or still may.
	unknown bool
	// revision is that of the last reply; 0 if it had none.
	revision uint64
}

// Pending returns the calls without a final reply. An attempt is made at the first of them, or at
// all.
func (a *Attempts) Pending() []quorate.Call { return a.pending }

// Count returns how many attempts were made since the last one that left nothing to retry.
func (a *Attempts) Count() int { return a.count }

// Replies returns the final replies, in the order of the calls.
func (a *Attempts) Replies() []quorate.Reply { return a.replies }

// Record takes the replies of an attempt at the first pending calls. It reports whether some of
// these calls are to be attempted again, after a pause.
func (a *Attempts) Record(replies []quorate.Reply) (again bool) {
	a.count++
	if a.past == nil {
		if len(replies) == len(a.pending) && a.final(replies) == len(replies) {
			a.replies, a.pending = replies, nil // nearly always
			return false
		}
		a.past = make([]past, len(a.pending))
		a.replies = make([]quorate.Reply, 0, len(a.pending))
	}
	a.correct(replies)
	final := a.final(replies)
	a.replies = append(a.replies, replies[:final]...)
	a.pending, a.past, a.refused = a.pending[final:], a.past[final:], replies[final:]
	for i, r := range a.refused {
		a.past[i].revision = r.Revision
	}
	if slices.ContainsFunc(replies[:final], func(r quorate.Reply) bool { return OutcomeUnknown(r.Err) }) {
		// That call may still take effect, and those after it must not overtake it.
		a.refused = nil
		a.abandon("it is not known whether the call before it was applied")
		return false
	}
	if len(a.refused) == 0 {
		a.count = 0
	}
	return len(a.refused) > 0
}

// GiveUp makes the replies of the last attempt final. Calls that it did not include are answered as
// not tried.
func (a *Attempts) GiveUp() {
	a.replies = append(a.replies, a.refused...)
	a.pending, a.past = a.pending[len(a.refused):], a.past[len(a.refused):]
	a.abandon("the calls before it were not answered")
}

// abandon answers the pending calls without another attempt.
func (a *Attempts) abandon(why string) {
	for _, p := range a.past {
		err := quorate.Errorf(quorate.CodeUnavailable, "not tried: %s", why)
		if p.unknown {
			err = quorate.Errorf(quorate.CodeUnavailable, "it is not known whether the call was applied, and it was not tried again: %s", why)
			err.OutcomeUnknown = true
		}
		a.replies = append(a.replies, quorate.Reply{Err: err})
	}
	a.pending, a.past = nil, nil
}

// correct notes which calls the attempt may have applied, and corrects the outcome of those that an
// earlier attempt may have applied.
func (a *Attempts) correct(replies []quorate.Reply) {
	for i, r := range replies {
		switch {
		case OutcomeUnknown(r.Err):
			a.past[i].unknown = a.past[i].unknown || a.policy.writes(&a.pending[i])
		case a.past[i].unknown && !Decided(r):
			replies[i].Err = Uncertain(r.Err)
		}
	}
}

// final returns how many of the first replies are final. All calls after them may be attempted
// again: a call before one that was applied may not, as that would change their order.
func (a *Attempts) final(replies []quorate.Reply) int {
	n := len(replies)
	for n > 0 && a.retryable(n-1, replies[n-1]) {
		n--
	}
	return n
}

// retryable reports whether another attempt at a pending call is safe and may come to a better
// reply. One with a revision came from the log, and is the same each time.
func (a *Attempts) retryable(i int, r quorate.Reply) bool {
	unknown := OutcomeUnknown(r.Err)
	if unknown && !a.policy.Repeatable(&a.pending[i]) {
		return false
	}
	client := a.policy.Nodes > 0
	switch quorate.CodeOf(r.Err) {
	case quorate.CodeUnavailable, quorate.CodeTooStale: // a stale read must last as long as a linearizable one
		return r.Revision == 0
	case quorate.CodeInternal:
		return r.Revision == 0 && client && unknown
	case quorate.CodeOverloaded:
		// The log refuses a call when too many replies are cached, at a new revision each time. The
		// reply of a command that uses this code is cached, and keeps its revision.
		return IsThrottled(r) || client && (r.Revision == 0 || a.past == nil || r.Revision != a.past[i].revision)
	}
	return false
}
