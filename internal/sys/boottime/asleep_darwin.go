package boottime

import (
	"time"

	"golang.org/x/sys/unix"
)

// asleep returns how long the machine has slept since it was started. It first reads the clock that
// includes sleep, mach_continuous_time, then mach_absolute_time, which Go uses: an interruption in
// between makes the difference smaller.
func asleep() time.Duration {
	all := read(unix.CLOCK_MONOTONIC_RAW)
	return all - read(unix.CLOCK_UPTIME_RAW)
}

func read(clock int32) time.Duration {
	var t unix.Timespec
	if unix.ClockGettime(clock, &t) != nil {
		return 0 // both clocks exist since macOS 10.12
	}
	return time.Duration(t.Nano())
}
