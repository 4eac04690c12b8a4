package statemachine

import (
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
	// A caller at its share of cached replies gets one in extraShare of the free ones within extraWindow: with the
	// default limit 70 a second, and in an hour less than a quarter of what was free. A connection that asks
	// for more than one in connectionShare of these gets none.
	extraWindow     = time.Minute
	extraShare      = 500
	connectionShare = 4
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

// replyShares is how many cached replies each caller has, in units of replyBytesUsual.
//
// A caller at its share would have to wait an hour for room, and one address may be many programs.
// So its connections that ask for few replies still get some, slowly enough that most of what is free
// remains for other callers.
type replyShares struct {
	usage
	// asked counts the new ids of each connection of callers that hold much, and extra those that each caller has
	// got beyond its share.
	asked, extra usage
	// beyond is set if the last call that was allowed is beyond the share of its caller.
	beyond bool
}

func (s *replyShares) setWindow(window time.Duration) {
	s.window, s.asked.window, s.extra.window = window, extraWindow, extraWindow
}

// replyUnits returns how much a cached reply counts.
func replyUnits(record []byte) int64 { return 1 + int64(len(record)/replyBytesUsual) }

// charge counts what a call has added to the cached replies, less what it has freed.
func (s *replyShares) charge(call *quorate.Call, units int64, now logtime.Time) {
	s.add(internal.CallerOf(call), units, now)
	if s.beyond && units > 0 {
		s.extra.add(internal.CallerOf(call), units, now)
	}
}

// allows reports whether a call may have its reply cached when there is room for so many.
func (s *replyShares) allows(call *quorate.Call, free int64, now logtime.Time) bool {
	s.beyond = false
	caller := internal.CallerOf(call)
	if caller == "" || free <= 0 {
		return free > 0
	}
	held := s.of(caller, now)
	if held < free {
		return true
	}
	raw := internal.Raw(call)
	connection := caller + "\x00" + raw.Address + ":" + strconv.Itoa(int(raw.Port))
	s.asked.add(connection, 1, now)
	if share.Fair(held+1, free-1) {
		return true
	}
	extraMax := free / extraShare
	s.beyond = s.extra.of(caller, now) < extraMax && s.asked.of(connection, now) <= extraMax/connectionShare
	return s.beyond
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
func operation(call *quorate.Call) string { return internal.CallerOf(call) + "\x00" + call.Name }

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
		caller := internal.CallerOf(call)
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
	if caller := internal.CallerOf(call); caller != "" {
		s.slow = now
		s.add(caller, int64(took), now)
		s.add(operation(call), int64(took), now)
	}
}

// noteRunaway counts a call that has run into its time limit.
func (s *timeShares) noteRunaway(call *quorate.Call, now logtime.Time) {
	if internal.CallerOf(call) != "" {
		s.ranAway = now
		s.runaways.add(operation(call), 1, now)
		s.runaways.add(repetition(call), 1, now)
	}
}

// refusal returns why a caller may not make a call now, or nil.
func (s *timeShares) refusal(call *quorate.Call, now logtime.Time) error {
	caller := internal.CallerOf(call)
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
