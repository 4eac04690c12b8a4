package statemachine

import (
	"cmp"
	"strconv"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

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
	// A call that has run into its time limit mostly does so again, and its caller may retry it forever. While there
	// are other callers, it is refused for half of runawayWindow at least: so a script blocks them for less than
	// 1 % of the time. After runawaysMax different calls, the same holds for the whole operation.
	runawayWindow = 2 * time.Minute
	runawaysMax   = 3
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
	// runaways counts the calls that were too slow, for each operation of a caller, and for each first argument.
	runaways usage
	// slow is when a slow call last ended, ranAway when one that was too slow did, and caller the newest one. Another
	// one came at changed.
	slow, ranAway, changed logtime.Time
	caller                 string
}

// operation returns the name under which an operation of a caller is counted.
func operation(call *quorate.Call) string { return callerOf(call) + "\x00" + call.Name }

// repetition returns the name under which calls with the same first argument, such as a script, are counted.
func repetition(call *quorate.Call) string {
	var first uint64
	if args := internal.Raw(call).Args; len(args) > 0 {
		first = xxhash.Sum64(args[0])
	}
	return operation(call) + "\x00" + strconv.FormatUint(first, 16)
}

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
	within := func(when logtime.Time, window time.Duration) bool { return when != 0 && now < when.Add(window) }
	return within(s.changed, timeWindow) && (within(s.slow, timeWindow) || within(s.ranAway, runawayWindow))
}

// note counts a slow call.
func (s *timeShares) note(call *quorate.Call, took time.Duration, now logtime.Time) {
	if caller := callerOf(call); caller != "" {
		s.slow = now
		s.add(caller, int64(took), now)
		s.add(operation(call), int64(took), now)
	}
}

// noteRunaway counts a call that has run into its time limit.
func (s *timeShares) noteRunaway(call *quorate.Call, now logtime.Time) {
	if callerOf(call) != "" {
		s.ranAway = now
		s.runaways.add(operation(call), 1, now)
		s.runaways.add(repetition(call), 1, now)
	}
}

// refusal returns why a caller may not make a call now, or nil.
func (s *timeShares) refusal(call *quorate.Call, now logtime.Time) error {
	caller := callerOf(call)
	if caller == "" {
		return nil
	}
	if took := time.Duration(s.of(caller, now)); took >= timeWindowMax && s.of(operation(call), now) > 0 {
		return quorate.Errorf(quorate.CodeOverloaded, "slow calls of this caller have blocked others for %v of the last %v; try again later", took, timeWindow)
	}
	if n := s.runaways.of(operation(call), now); n >= runawaysMax || n > 0 && s.runaways.of(repetition(call), now) > 0 {
		return quorate.Errorf(quorate.CodeOverloaded, "such a call of this caller has blocked others until its time limit; try again in %v", runawayWindow)
	}
	return nil
}
