package bridge

import (
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
)

// Waits reports whether some calls are one that waits while its operation is blocked. Such a call is always alone.
func Waits(calls []quorate.Call) bool { return len(calls) == 1 && Raw(&calls[0]).Wait != nil }

// RefuseWaitsAmong refuses the calls that would wait among others. It does not modify its argument. Each Executor applies it.
func RefuseWaitsAmong(calls []quorate.Call) []quorate.Call {
	cloned := false
	for i := range calls {
		if len(calls) == 1 || Raw(&calls[i]).Wait == nil {
			continue
		}
		if !cloned {
			calls = slices.Clone(calls)
			cloned = true
		}
		Raw(&calls[i]).Wait = nil
		Raw(&calls[i]).Refusal = quorate.Errorf(quorate.CodeInvalid, "a call with quorate.Wait must be the only call of an Execute")
	}
	return calls
}

// TriggerName returns the name of the trigger that a call from Triggers runs, and "" for any other call.
func TriggerName(call *quorate.Call) string {
	if op := Call(call).Op; op != nil {
		return op.Info().Trigger
	}
	return ""
}

// ScheduleOf returns the memory of the schedule that a call from Triggers runs, and nil for any other call.
func ScheduleOf(call *quorate.Call) *core.ScheduleMemory {
	if op := Call(call).Op; op != nil {
		return op.Info().Schedule
	}
	return nil
}

// IsWatch reports whether some calls are the step of a watch, which is always alone.
func IsWatch(s *quorate.Service, calls []quorate.Call) bool {
	if len(calls) != 1 {
		return false
	}
	op, ok := Lookup(s, &calls[0])
	return ok && Operation(op).Info().WatchedTable != ""
}

// OnlyReads reports whether a call is a query of a service, or a TXN that has only its queries.
func OnlyReads(s *quorate.Service, call *quorate.Call) bool {
	return len(Service(s).PossibleCommands(call.Name, Call(call))) == 0
}

// RunsUserCode reports whether a call may run code of the user. The service may be nil.
func RunsUserCode(s *quorate.Service, call *quorate.Call) bool {
	if s == nil {
		return true
	}
	op, known := Lookup(s, call)
	return !known || Operation(op).Info().UserCode != 0
}

// UpkeepBytesMax bounds the arguments of upkeep. A larger call is ordinary load.
const UpkeepBytesMax = 30 << 10

// IsUpkeep reports whether a call is upkeep. The operation decides, so callers need not mark their calls, and cannot.
// A TXN never is upkeep; a call that waits may be. The service finds the operation of a call that has only a name, in
// upper case, and may be nil otherwise.
func IsUpkeep(s *quorate.Service, call *quorate.Call) bool {
	return Service(s).IsUpkeep(call.Name, Call(call).Op) && Raw(call).ArgsBytes() <= UpkeepBytesMax
}

// AllUpkeep reports whether there are calls, and each of them is upkeep.
func AllUpkeep(s *quorate.Service, calls []quorate.Call) bool {
	for i := range calls {
		if !IsUpkeep(s, &calls[i]) {
			return false
		}
	}
	return len(calls) > 0
}

// StaleMax returns the age that all of the calls tolerate. It is 0 if any call needs a linearizable read, or there is none.
func StaleMax(calls []quorate.Call) time.Duration {
	if len(calls) == 0 {
		return 0
	}
	least := calls[0].StaleMax
	for i := range calls {
		least = min(least, calls[i].StaleMax)
	}
	return max(least, 0)
}
