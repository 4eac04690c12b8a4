package admission

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/retry"
)

// The leader executes one call at a time, so a slow call blocks all other callers. A caller whose slow calls have blocked
// others for timeWindowMax gets a pause, in which its slow operations are refused. Clients and nodes retry that refusal,
// so the caller becomes slower before it fails. Its count then begins at zero.
//
// A refused call is retried within half a second after the pause. The caller's other calls may have earned the next pause
// by then. So a caller with more slow work outstanding than its share can still reach a deadline over several pauses.

const (
	// timeWindow is the time over which slow calls are counted, and for which a caller competes after its last call.
	timeWindow    = 6 * time.Second
	timeWindowMax = timeWindow / 10
	// pauseTime is the shortest pause, and the only one under the default time limit. It leaves two seconds of the default
	// timeout for the retry. Short calls then take a sixth of the leader's time.
	pauseTime = 3 * time.Second
	// tooSlowFactor gives calls that run into their time limit a quarter of the leader's time.
	tooSlowFactor = 3
)

// pauseAfter returns the length of the pause that begins after a call. It grows with the call, or a raised time limit
// would let one caller take nearly all of the leader's time.
func pauseAfter(took time.Duration, tooSlow bool) time.Duration {
	if tooSlow {
		return max(pauseTime, tooSlowFactor*took)
	}
	// The others get half of the time. A longer pause could outlast the default timeout of a node, which is the time
	// limit plus four seconds, and fail a caller whose calls all succeed.
	return max(pauseTime, took)
}

// slowOperationWindow returns how long an operation counts as slow: for half of it at least, which outlasts the longest pause.
func slowOperationWindow(callTimeout time.Duration) time.Duration {
	return 2 * (pauseAfter(callTimeout, true) + 2*time.Second)
}

// timeShares is how long the slow calls of each caller have blocked others.
type timeShares struct {
	// blocked counts nanoseconds for each account, and slowOperations the slow calls for each operation of a caller.
	blocked, slowOperations usage

	// mu guards the fields below. A slow call is charged while the next call runs.
	mu sync.Mutex
	// pauses has the end of the pause of each account. Each pause takes timeWindowMax to earn, so there are few.
	pauses map[string]logtime.Time
	// recent is the last two different callers of ordinary calls, the newer one first.
	recent [2]visit
}

// visit is when a caller last had a call in an entry.
type visit struct {
	caller string
	at     logtime.Time
}

// operation returns the name under which an operation of a caller is counted.
func operation(call *quorate.Call) string { return bridge.CallerOf(call) + "\x00" + call.Name }

// account returns the name under which the time of a call is counted. Each operation of upkeep has its own account, so
// that other slow calls of its caller end no session.
func account(call *quorate.Call) string {
	if isUpkeep(call) {
		return operation(call)
	}
	return bridge.CallerOf(call)
}

// begin notes who has calls in an entry. It returns true if slow calls may have to be refused.
func (s *timeShares) begin(calls []quorate.Call, now logtime.Time) bool {
	if len(calls) == 0 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, call := range []*quorate.Call{&calls[0], &calls[len(calls)-1]} {
		caller := bridge.CallerOf(call)
		if caller == "" || isUpkeep(call) {
			continue // a session that is only renewed has no next call that would wait
		}
		if caller != s.recent[0].caller {
			s.recent[1] = s.recent[0]
		}
		s.recent[0] = visit{caller, now}
	}
	maps.DeleteFunc(s.pauses, func(_ string, end logtime.Time) bool { return end <= now })
	return len(s.pauses) > 0
}

// ChargeSlow counts the time of a slow call, if it has blocked another caller. tooSlow is true if the call has ended with
// quorate.CodeTooSlow. ChargeSlow may be called while another call of the entry runs.
func (e *Entry) ChargeSlow(call *quorate.Call, took time.Duration, tooSlow bool) {
	s, caller, end := &e.gate.time, bridge.CallerOf(call), e.now.Add(took)
	s.mu.Lock()
	defer s.mu.Unlock()
	if caller == "" || !e.hasCompetitor(caller) {
		return
	}
	if isUpkeep(call) {
		took = min(took, timeWindowMax/3) // a single pause of the process must not end sessions
	}
	name := account(call)
	s.slowOperations.add(operation(call), 1, end)
	s.blocked.add(name, int64(took), end)
	// A pause is never extended, or a refusal could outlast the retries.
	if _, paused := s.pauses[name]; !paused && s.blocked.of(name, end) >= int64(timeWindowMax) {
		s.pauses[name] = end.Add(pauseAfter(took, tooSlow))
		s.blocked.forget(name)
	}
}

// hasCompetitor reports whether the calls of a caller block another caller. The mutex of timeShares must be held.
func (e *Entry) hasCompetitor(caller string) bool {
	isRecent := func(v visit) bool { return v.caller != "" && v.caller != caller && e.now < v.at.Add(timeWindow) }
	if slices.ContainsFunc(e.gate.time.recent[:], isRecent) {
		return true
	}
	// Upkeep counts while it waits. Otherwise a backlog of slow calls could hold up a renewal until its session expires.
	for i := range e.calls {
		if other := bridge.CallerOf(&e.calls[i]); other != "" && other != caller {
			return true
		}
	}
	return false
}

// refusal returns why a caller may not make a call now, or nil.
func (s *timeShares) refusal(call *quorate.Call, now logtime.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if end := s.pauses[account(call)]; now < end && s.slowOperations.of(operation(call), now) > 0 {
		return retry.Throttled(time.Duration(end - now))
	}
	return nil
}
