package admission

import (
	"strconv"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
)

const (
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

// timeShares is how long the slow calls of each caller have blocked others.
type timeShares struct {
	// usage counts nanoseconds, for each caller and for each of its operations.
	usage
	// runaways counts the calls that were too slow, for each operation of a caller, and for each first argument.
	runaways usage
	// slow is the log time at which a slow call last ended. It may be set while the next call runs.
	slow atomic.Int64
	// ranAway is when a call that was too slow last ended, and caller the newest caller. Another one came at changed.
	ranAway, changed logtime.Time
	caller           string
}

// operation returns the name under which an operation of a caller is counted.
func operation(call *quorate.Call) string { return bridge.CallerOf(call) + "\x00" + call.Name }

// repetition returns the name under which calls with the same first argument, such as a script, are counted.
func repetition(call *quorate.Call) string {
	var first uint64
	if args := bridge.Raw(call).Args; len(args) > 0 {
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
		caller := bridge.CallerOf(call)
		if caller == "" || caller == s.caller {
			continue
		}
		if s.caller != "" {
			s.changed = now
		}
		s.caller = caller
	}
	within := func(when logtime.Time, window time.Duration) bool { return when != 0 && now < when.Add(window) }
	return within(s.changed, timeWindow) && (within(logtime.Time(s.slow.Load()), timeWindow) || within(s.ranAway, runawayWindow))
}

// ChargeSlow counts the time for which a slow call has blocked others. It may be called while another call of
// the entry runs.
func (e *Entry) ChargeSlow(call *quorate.Call, took time.Duration) {
	if caller := bridge.CallerOf(call); caller != "" {
		s := &e.gate.time
		s.slow.Store(int64(e.now))
		s.add(caller, int64(took), e.now)
		if isUpkeep(call) {
			took = min(took, timeWindowMax/2) // a single pause of the process must not end sessions
		}
		s.add(operation(call), int64(took), e.now)
	}
}

// ChargeRunaway counts a call that has run into its time limit.
func (e *Entry) ChargeRunaway(call *quorate.Call) {
	if bridge.CallerOf(call) != "" {
		s := &e.gate.time
		s.ranAway = e.now
		s.runaways.add(operation(call), 1, e.now)
		s.runaways.add(repetition(call), 1, e.now)
	}
}

// refusal returns why a caller may not make a call now, or nil.
func (s *timeShares) refusal(call *quorate.Call, now logtime.Time) error {
	caller := bridge.CallerOf(call)
	if caller == "" {
		return nil
	}
	// Upkeep is refused only for what its own operation has taken, and not after a single runaway.
	upkeep, own := isUpkeep(call), time.Duration(s.of(operation(call), now))
	if took := time.Duration(s.of(caller, now)); took >= timeWindowMax && (own > timeWindowMax || own > 0 && !upkeep) {
		return quorate.Errorf(quorate.CodeOverloaded, "throttled: slow calls from this caller have blocked others for %v of the last %v; try again later", took, timeWindow)
	}
	if n := s.runaways.of(operation(call), now); n >= runawaysMax || n > 0 && !upkeep && s.runaways.of(repetition(call), now) > 0 {
		return quorate.Errorf(quorate.CodeOverloaded, "throttled: a call like this from this caller recently blocked others until its time limit; try again in %v", runawayWindow)
	}
	return nil
}
