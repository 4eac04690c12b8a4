package bridge

import "github.com/quorate/quorate"

// UpkeepBytesMax bounds the arguments of upkeep. A larger call is ordinary load.
const UpkeepBytesMax = 30 << 10

// Upkeep marks an Operation or a Trigger as upkeep: work that keeps or gives back what a caller already has, such as
// the renewal, release and expiry of a lock. Package admission refuses upkeep last.
func Upkeep(part quorate.Part) quorate.Part { return hooks.MarkUpkeep(part).(quorate.Part) }

// IsUpkeep reports whether a call is upkeep. The operation decides, so callers need not mark their calls, and cannot.
// A TXN never is upkeep; a call that waits may be. The service finds the operation of a call that has only a name, in
// upper case, and may be nil otherwise.
func IsUpkeep(s *quorate.Service, call *quorate.Call) bool {
	if !hooks.IsUpkeep(s, call) {
		return false
	}
	size := 0
	for _, arg := range Raw(call).Args {
		size += len(arg)
	}
	return size <= UpkeepBytesMax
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

// IsUpkeepName is IsUpkeep for a server that has not read the arguments yet.
func IsUpkeepName(s *quorate.Service, name string) bool { return hooks.IsUpkeepName(s, name) }
