package statemachine

import (
	"cmp"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal"
	"github.com/quorate/quorate/internal/logtime"
	"github.com/quorate/quorate/internal/share"
)

// The leader shares out what all calls need, so that the caller with the most is refused first: cached
// replies, and the time in which it executes one call after the other. What it counts for that is no
// part of the state. A new leader begins at zero.

const (
	// callersMax bounds the callers that are counted one by one. All others share a count.
	callersMax = 10_000
	// replyBytesUsual is how much disk a small cached reply takes.
	replyBytesUsual = 200
	// timeWindow is the time over which slow calls are counted. A caller whose slow calls have taken a
	// tenth of it may make no more of them while there are other callers.
	timeWindow    = 10 * time.Second
	timeWindowMax = timeWindow / 10
)

// callerOf returns who has a share: the user who has logged in, or else the address from which a call came,
// or else the caller in this process. Clients choose the caller that they name, so one that names many must
// not get many shares, or use up those of others. It is "" for other calls of this process, which have no limit.
func callerOf(call *quorate.Call) string {
	raw := internal.Raw(call)
	return cmp.Or(raw.Login.Caller(), raw.Address, call.Caller)
}

// usage counts something for each name within about a window.
type usage struct {
	window time.Duration

	// mu guards the fields below.
	mu sync.Mutex
	// recent holds the counts since a log time, and before those of the half window that ended then.
	recent, before map[string]int64
	since          logtime.Time
}

// add counts n more for a name, or fewer.
func (u *usage) add(name string, n int64, now logtime.Time) {
	if name == "" || n == 0 {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.advance(now)
	u.recent[u.known(name)] += n
}

// of returns the count of a name.
func (u *usage) of(name string, now logtime.Time) int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.advance(now)
	name = u.known(name)
	return u.recent[name] + u.before[name]
}

// known returns the name under which one is counted. The mutex must be held.
func (u *usage) known(name string) string {
	if _, known := u.recent[name]; !known && len(u.recent) >= callersMax {
		return ""
	}
	return name
}

// advance forgets what is too old. The mutex must be held.
func (u *usage) advance(now logtime.Time) {
	half := u.window / 2
	if u.recent != nil && now < u.since.Add(half) {
		return
	}
	if u.before = u.recent; now >= u.since.Add(2*half) {
		u.before = nil
	}
	u.recent, u.since = make(map[string]int64), now
}

// allowsReply reports whether a caller may have another reply cached when there is room for so many.
func (u *usage) allowsReply(caller string, free int64, now logtime.Time) bool {
	if caller == "" {
		return free > 0
	}
	return share.Fair(u.of(caller, now)+1, free-1)
}

// timeShares is how long the slow calls of each caller have blocked others.
type timeShares struct {
	// usage counts nanoseconds, for each caller and for each of its operations.
	usage
	// slow is when a slow call last ended, and caller the newest one. Another one came at changed.
	slow, changed logtime.Time
	caller        string
}

// operation returns the name under which an operation of a caller is counted.
func operation(call *quorate.Call) string { return callerOf(call) + "\x00" + call.Name }

// begin notes who has calls in an entry. It returns true if slow calls may have to be refused.
func (s *timeShares) begin(calls []quorate.Call, now logtime.Time) bool {
	if len(calls) == 0 {
		return false
	}
	for _, call := range []*quorate.Call{&calls[0], &calls[len(calls)-1]} {
		caller := callerOf(call)
		if caller == "" || caller == s.caller {
			continue
		}
		if s.caller != "" {
			s.changed = now
		}
		s.caller = caller
	}
	return s.slow != 0 && now < s.slow.Add(timeWindow) && s.changed != 0 && now < s.changed.Add(timeWindow)
}

// note counts a slow call.
func (s *timeShares) note(call *quorate.Call, took time.Duration, now logtime.Time) {
	if caller := callerOf(call); caller != "" {
		s.slow = now
		s.add(caller, int64(took), now)
		s.add(operation(call), int64(took), now)
	}
}

// refuses returns how long the slow calls of a caller have taken if it may not make another one.
func (s *timeShares) refuses(call *quorate.Call, now logtime.Time) (took time.Duration, refused bool) {
	caller := callerOf(call)
	if caller == "" {
		return 0, false
	}
	took = time.Duration(s.of(caller, now))
	return took, took >= timeWindowMax && s.of(operation(call), now) > 0
}
